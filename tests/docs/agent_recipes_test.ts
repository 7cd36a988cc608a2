/** Runs the recipes for TanStack AI and AG-UI with their libraries. */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { runExamples } from "./examples.ts";

const block = (kind: string, text: string) => `\n\`\`\`${kind}\n${text}\n\`\`\`\n`;

Deno.test("a chat of TanStack AI is the same in another tab, and after a reload", async () => {
  const page = "docs/recipes/tanstack-ai.md";
  const program = `
import { ChatClient } from "@tanstack/ai-client";
import { connectTo } from "./chat.ts";
import "./server.ts";
async function open() {
  const client = new ChatClient({ connection: await connectTo("tea"), threadId: "tea" });
  client.subscribe();
  return client;
}
const shown = (client) => client.getMessages().map(({ parts }) => parts[0]?.content).join(" ");
async function print(client) {
  while (!shown(client).includes("bear")) await new Promise((resolve) => setTimeout(resolve, 20));
  console.log(shown(client));
}
const [one, other] = [await open(), await open()];
await one.sendMessage("What is an ursula?");
for (const client of [one, other, await open()]) await print(client);
Deno.exit();`;
  const prints = Array(3).fill("What is an ursula? A small bear.").join("\n");
  const markdown = await readProjectFile(page) + block("ts run", program) + block("text", prints);
  assert.equal(await runExamples(markdown, page), 3);
});

Deno.test("a run of AG-UI continues on another device, and stops when it is aborted", async () => {
  const page = "docs/recipes/ag-ui.md";
  const start = "ursula --listen 127.0.0.1:5437 --admin-listen 127.0.0.1:5438 --core-count 1 " +
    "--data-dir data --proxy-allow http://127.0.0.1:8000/agent &\n" +
    "curl -s --retry 60 --retry-all-errors --retry-delay 1 -f http://127.0.0.1:5437/readyz";
  const program = `
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { createAgent } from "./agent.ts";
let asked = Promise.withResolvers(), count = 0;
createServer(async (request, response) => {
  const { threadId, runId } = await json(request);
  const send = (event) => response.write("data: " + JSON.stringify({ threadId, runId, ...event }) + "\\n\\n");
  response.writeHead(200, { "content-type": "text/event-stream" });
  send({ type: "RUN_STARTED" });
  count++;
  asked.resolve({ send, response });
}).listen({ host: "127.0.0.1", port: 8000 });

const runId = crypto.randomUUID(), agents = [createAgent("tea"), createAgent("tea")];
const first = agents[0].runAgent({ runId });
const { send, response } = await asked.promise;
send({ type: "TEXT_MESSAGE_CHUNK", messageId: "1", delta: "A small " });
const second = agents[1].runAgent({ runId });
send({ type: "TEXT_MESSAGE_CHUNK", messageId: "1", delta: "bear." });
send({ type: "TOOL_CALL_CHUNK", toolCallId: "call", toolCallName: "look", delta: "{}" });
send({ type: "TOOL_CALL_RESULT", toolCallId: "call", messageId: "2", content: "brown" });
send({ type: "RUN_FINISHED" });
response.end();
await Promise.all([first, second]);
console.log(agents.map(({ messages }) => messages[0].content).join(" "), count);
// This request has the run's tool result.
await agents[0].runAgent({ runId });

asked = Promise.withResolvers();
const next = { runId: crypto.randomUUID() }, own = agents[0].runAgent(next);
const { send: say, response: aborted } = await asked.promise;
const seen = Promise.withResolvers();
const other = agents[1].runAgent(next, { onTextMessageContentEvent: () => seen.resolve() });
say({ type: "TEXT_MESSAGE_CHUNK", messageId: "3", delta: "A large " });
await seen.promise;
console.error = () => {};
agents[0].abortRun();
const outcomeOf = (run) => run.then(() => "ended", ({ code }) => code);
const closed = new Promise((resolve) => aborted.on("close", resolve));
console.log(...await Promise.all([own, other].map(outcomeOf)));
await closed;
console.log(await outcomeOf(createAgent("tea").runAgent(next)), count);
Deno.exit();`;
  const recipe = (await readProjectFile(page)).replaceAll(":4437", ":5437");
  const markdown = recipe + block("sh", start) + block("ts run", program) +
    block("text", "A small bear. A small bear. 1\nended response_stopped\nresponse_stopped 2");
  assert.equal(await runExamples(markdown, page), 3);
});
