// What the example apps have in common: an Ursula inside, and a web server in front of it.

import { readFile } from "node:fs/promises";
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

/** Serves the page of an app, and passes all other requests on to Ursula. */
export async function servePage(app: string, port: number, ursula: string): Promise<void> {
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
      return forward(request, new URL(`.${pathname}${search}`, ursula));
    },
  });
}

async function forward(request: Request, to: URL): Promise<Response> {
  const { method, signal } = request;
  const headers = new Headers(request.headers);
  // Node would unpack a compressed response, and still say that it is compressed.
  headers.set("accept-encoding", "identity");
  const body = method === "GET" || method === "HEAD" ? null : await request.arrayBuffer();
  return await fetch(to, { method, headers, body, signal })
    .catch(() => new Response(null, { status: 502 }));
}
