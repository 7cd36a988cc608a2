// Agents that answer in many chats at the same time. To start them: deno run -A main.ts

import { createNode } from "@ursula/server";
import { Ursula } from "@ursula/client";
import { answer } from "./agent.ts";
import { answerTo, type Question } from "./question.ts";

const { URSULA_URL, HOST = "127.0.0.1", PORT = "8004" } = Deno.env.toObject();

async function startServer(): Promise<string> {
  const dataDir = "./ursula-data/support";
  const node = await createNode({ dataDir, listen: "127.0.0.1:0", logLevel: "warn" });
  return (await node.listen()).url;
}
const server = URSULA_URL ?? await startServer();
const ursula = new Ursula(server, { retryMs: Infinity });
for (const name of ["chats", "answers"]) await ursula.bucket(name).create();

const agents = ursula.subscription("agents");
await agents.create({
  pattern: "chats/*",
  wakeStream: "support/wakes",
  // If this program dies, another one gets its chats after this time.
  leaseMs: 5_000,
  concurrency: 100,
  // What fails five times is noted here, so that a person can answer.
  deadLetterStream: "support/unanswered",
});

agents.work<Question>(async ({ stream, messages, write }) => {
  for (const question of messages) {
    // The page shows each word at once. After a crash, the answer begins again.
    await write(answerTo(stream, question), ({ signal }) => answer(question.text, signal));
  }
}, { concurrency: 100, onError: (error) => console.log(`${error}`) });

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
  // The page reads and writes chats through here, so this is the place to check who may do what.
  const answer = fetch(new URL(`.${pathname}${search}`, server), request);
  return answer.catch(() => new Response(null, { status: 502 }));
});
