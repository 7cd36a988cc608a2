// Documents that several people edit at the same time. To start it: deno run -A main.ts

import { createNode } from "@ursula/server";
import { Ursula } from "@ursula/client";

const { URSULA_URL, HOST = "127.0.0.1", PORT = "8001" } = Deno.env.toObject();

async function startServer(): Promise<string> {
  const dataDir = "./ursula-data/document";
  const node = await createNode({ dataDir, listen: "127.0.0.1:0", logLevel: "warn" });
  return (await node.listen()).url;
}
const server = URSULA_URL ?? await startServer();

// The server keeps the text of each document, so nobody needs the edits before it.
const documents = new Ursula(server).bucket("documents");
await documents.create();
await documents.fold.set("yjs", { trim: true });

const cwd = import.meta.dirname;
const html = await Deno.readTextFile(`${cwd}/index.html`);
const args = ["bundle", "--quiet", "--platform=browser", "page.ts"];
const script = await new Deno.Command(Deno.execPath(), { args, cwd, stderr: "inherit" }).output();

Deno.serve({ hostname: HOST, port: Number(PORT) }, (request) => {
  const { pathname, search } = new URL(request.url);
  if (pathname === "/") return new Response(html, { headers: { "content-type": "text/html" } });
  if (pathname === "/page.js") {
    return new Response(script.stdout, { headers: { "content-type": "text/javascript" } });
  }
  // The page reaches the server through here, so this is the place to check who may do what.
  const answer = fetch(new URL(`.${pathname}${search}`, server), request);
  return answer.catch(() => new Response(null, { status: 502 }));
});
