// Counters that many writers add to. To start it: deno run -A main.ts

import { createNode } from "@ursula/server";
import { Ursula } from "@ursula/client";

const { URSULA_URL, HOST = "127.0.0.1", PORT = "8003" } = Deno.env.toObject();

async function startServer(): Promise<string> {
  const dataDir = "./ursula-data/dashboard";
  const node = await createNode({ dataDir, listen: "127.0.0.1:0", logLevel: "warn" });
  return (await node.listen()).url;
}
const server = URSULA_URL ?? await startServer();
const ursula = new Ursula(server, { retryMs: Infinity });

// The server adds up all events with a WebAssembly module, and then deletes them.
const cwd = import.meta.dirname;
const events = ursula.stream<Record<string, number>>("shop/events");
await events.create();
await events.fold.set(await Deno.readFile(`${cwd}/totals.wasm`), { trim: true });
await events.append({ Orders: 0, Revenue: 0 });

/** A shop that sells something every few seconds. Replace it with what you want to count. */
async function sell(city: string): Promise<never> {
  const sales = ursula.stream<Record<string, number>>("shop/events");
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, Math.random() * 5_000));
    const price = Math.ceil(Math.random() * 50);
    await sales.append({ Orders: 1, Revenue: price, [`Orders in ${city}`]: 1 });
  }
}
for (const city of ["Lima", "Nairobi", "Osaka", "Oslo"]) sell(city);

const html = await Deno.readTextFile(`${cwd}/index.html`);
const args = ["bundle", "--quiet", "--platform=browser", "page.ts"];
const script = await new Deno.Command(Deno.execPath(), { args, cwd, stderr: "inherit" }).output();

Deno.serve({ hostname: HOST, port: Number(PORT) }, (request) => {
  const { pathname, search } = new URL(request.url);
  if (pathname === "/") return new Response(html, { headers: { "content-type": "text/html" } });
  if (pathname === "/page.js") {
    return new Response(script.stdout, { headers: { "content-type": "text/javascript" } });
  }
  // The page and other writers reach the server through here: check here who may do what.
  const answer = fetch(new URL(`.${pathname}${search}`, server), request);
  return answer.catch(() => new Response(null, { status: 502 }));
});
