// What the example apps have in common: an Ursula inside, and a web server in front of it.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import http from "node:http";
import https from "node:https";
import process from "node:process";
import { createNode } from "@ursula/server";
import { serve } from "srvx";

const { URSULA_URL, HOST = "127.0.0.1", PORT } = process.env;

/** Starts a server for an app, unless URSULA_URL names one. Returns its URL. */
export async function startUrsula(app: string): Promise<string> {
  if (URSULA_URL) return URSULA_URL;
  const dataDir = `./ursula-data/${app}`;
  const node = await createNode({ dataDir, listen: "127.0.0.1:0", logLevel: "warn" });
  return (await node.listen()).url;
}

/** Serves the page of an app and its `api` at `/api/`, and passes all other requests on to Ursula. */
export async function servePage(
  app: string,
  port: number,
  ursula: string,
  api?: (request: Request) => Promise<Response>,
): Promise<void> {
  const read = (file: string) => readFile(new URL(`${app}/${file}`, import.meta.url), "utf8");
  const files = new Map([
    ["/", { type: "text/html", text: await read("index.html") }],
    ["/page.js", { type: "text/javascript", text: await read("page.js") }],
  ]);
  serve({
    hostname: HOST,
    port: PORT ?? port,
    gracefulShutdown: false, // Live readers never finish.
    fetch(request) {
      const { pathname, search } = new URL(request.url);
      const file = files.get(pathname);
      if (file) return new Response(file.text, { headers: { "content-type": file.type } });
      // This is the place to check who may do what.
      if (api && pathname.startsWith("/api/")) return api(request);
      return forward(request, new URL(`.${pathname}${search}`, ursula));
    },
  });
}

// Unlike `fetch()`, this leaves compressed responses as they are.
async function forward(request: Request, to: URL): Promise<Response> {
  const { method, signal } = request;
  const headers = { ...Object.fromEntries(request.headers), host: to.host };
  const body = await request.bytes();
  const sent = (to.protocol === "https:" ? https : http).request(to, { method, headers, signal });
  sent.on("error", () => {}); // After the response has begun, its body reports the error.
  const [answer] = await once(sent.end(body), "response").catch(() => []);
  if (!answer) return new Response(null, { status: 502 });
  const init = { status: answer.statusCode, headers: answer.headers };
  if (method !== "HEAD" && ![204, 304].includes(init.status)) {
    return new Response(ReadableStream.from(answer), init);
  }
  answer.resume();
  return new Response(null, init);
}
