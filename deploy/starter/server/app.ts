import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { getRequestListener } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Ursula } from "@ursula/client";
import { Hono } from "hono";
import { csrf } from "hono/csrf";
import { type ChatOptions, createChats } from "./chats.ts";
import { createLogin } from "./login.ts";
import { loadKeys } from "./tokens.ts";
import { limitStorage, startUrsula, useUrsula } from "./ursula.ts";

/** A little less than the 30 seconds after which many platforms kill a process. */
export const GRACE_MS = 25_000;

export interface AppOptions extends ChatOptions {
  /** 0 chooses a free one. */
  readonly port: number;
  readonly dataDir: string;
  readonly password: string;
  /** The URLs of your Ursula's nodes, or a port on which to run one in this process. */
  readonly ursula: readonly string[] | number;
  /** How long `close()` waits for running answers. */
  readonly graceMs?: number;
  /** Whether Vite serves the page, and updates it when a file changes. */
  readonly isDev?: boolean;
}

export interface App {
  /** The address of the page. */
  readonly url: string;
  /** Frees the port at once, and lets running answers finish. */
  close(options?: { graceMs?: number }): Promise<void>;
}

/** Starts Ursula and the web server. */
export async function startApp(options: AppOptions): Promise<App> {
  const keys = await loadKeys(options.dataDir);
  const node = typeof options.ursula === "number"
    ? await startUrsula(options.ursula, options.dataDir, keys)
    : useUrsula(options.ursula, keys);
  const ursula = new Ursula(node.urls, { token: keys.backendToken });
  const login = createLogin(ursula, node.urls, keys, options.password);
  const chats = createChats(ursula, login.userOf, options);
  const web = new Hono().use(csrf()).route("/api", login.routes).route("/api", chats.routes);
  if (existsSync("dist")) {
    // Vite names these files after their content.
    web.use("/assets/*", async (c, next) => {
      await next();
      if (c.res.ok) c.header("cache-control", "max-age=31536000, immutable");
    });
    web.use(serveStatic({ root: "dist" }));
  }

  const respond = getRequestListener(web.fetch, { overrideGlobalObjects: false });
  const server = createServer((request, response) => {
    // During a deploy, a connection that stays open would keep its page from the new process.
    if (!server.listening) response.setHeader("connection", "close");
    if (vite && !request.url?.startsWith("/api/")) {
      vite.middlewares(request, response);
    } else respond(request, response);
  });
  const vite = options.isDev && await (await import("vite"))
    .createServer({ server: { middlewareMode: true, hmr: { server } } });
  await once(server.listen(options.port, "127.0.0.1"), "listening");
  const closing = new AbortController();
  limitStorage(node.urls, keys, closing.signal);

  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async close({ graceMs = options.graceMs ?? GRACE_MS } = {}) {
      closing.abort();
      server.close();
      await chats.close({ graceMs });
      server.closeAllConnections();
      if (vite) await vite.close();
      await node.close();
    },
  };
}
