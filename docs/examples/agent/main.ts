// An agent whose runs survive reloads, lost connections and restarts. To start it: deno run -A main.ts

import { createNode } from "@ursula/server";
import { Ursula } from "@ursula/client";
import { type AgentEvent, runAgent } from "./agent.ts";

const { URSULA_URL, HOST = "127.0.0.1", PORT = "8002" } = Deno.env.toObject();

async function startServer(): Promise<string> {
  const dataDir = "./ursula-data/agent";
  const node = await createNode({ dataDir, listen: "127.0.0.1:0", logLevel: "warn" });
  return (await node.listen()).url;
}
const server = URSULA_URL ?? await startServer();
const ursula = new Ursula(server, { retryMs: Infinity });

/** Each run is a stream of events. This adds those that are missing, and closes it. */
async function work(name: string): Promise<void> {
  const run = ursula.stream<AgentEvent>(name);
  const batches = await Array.fromAsync(run.open({ live: false }).batches());
  const events = batches.flatMap(({ messages }) => messages);
  let end = batches.at(-1)?.offset;
  for await (const event of runAgent(events)) {
    // This fails if another process has continued the run, so no event is there twice.
    ({ offset: end } = await run.append(event, { ifMatch: end }));
  }
  await run.close();
}

async function start(question: string): Promise<string> {
  const id = crypto.randomUUID();
  const run = ursula.stream<AgentEvent>(`runs/${id}`);
  await run.create();
  await run.append({ question });
  work(run.name).catch(console.error);
  return id;
}

// Continue the runs that a restart has interrupted.
const runs = ursula.bucket("runs");
await runs.create();
for await (const { name, closed } of runs.streams()) {
  if (!closed) work(name).catch(console.error);
}

const cwd = import.meta.dirname;
const html = await Deno.readTextFile(`${cwd}/index.html`);
const args = ["bundle", "--quiet", "--platform=browser", "page.ts"];
const script = await new Deno.Command(Deno.execPath(), { args, cwd, stderr: "inherit" }).output();

Deno.serve({ hostname: HOST, port: Number(PORT) }, async (request) => {
  const { pathname, search } = new URL(request.url);
  if (pathname === "/") return new Response(html, { headers: { "content-type": "text/html" } });
  if (pathname === "/page.js") {
    return new Response(script.stdout, { headers: { "content-type": "text/javascript" } });
  }
  if (pathname === "/start" && request.method === "POST") {
    return new Response(await start(await request.text()));
  }
  // The page reads the run through here, so this is the place to check who may do what.
  const answer = fetch(new URL(`.${pathname}${search}`, server), request);
  return answer.catch(() => new Response(null, { status: 502 }));
});
