/** Tests recipes in situations that their own examples don't show. */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { longTest } from "../long.ts";
import { runExamples } from "./examples.ts";

/** Runs a program with files of a page, and checks what it prints. */
async function check(
  page: string,
  files: readonly string[],
  program: string,
  prints: string,
): Promise<void> {
  const markdown = await readProjectFile(page.startsWith("tests/") ? page : `docs/${page}`);
  const blocks = files.map((file) => {
    const start = markdown.indexOf(`\`\`\`ts ${file}\n`);
    assert.ok(start >= 0, `${page} has ${file}`);
    return markdown.slice(start, markdown.indexOf("\n```\n", start) + 5);
  });
  blocks.push(`\`\`\`ts run\n${program}\n\`\`\``, `\`\`\`text\n${prints}\n\`\`\``);
  assert.equal(await runExamples(blocks.join("\n"), page), files.length + 1);
}

Deno.test("the server of the chat through the proxy answers in a chat with any name", async () => {
  const program = `
import "./server.ts";
import { Ursula } from "@ursula/client";
const chat = new Ursula("http://127.0.0.1:4437").stream<{ id: string }>("chats/a b#?%");
await chat.create();
const messages = [{ id: "q 1", role: "user", parts: [{ type: "text", text: "Hello" }] }];
const asked = { method: "POST", body: JSON.stringify({ id: "a b#?%", messages }) };
const response = await fetch("http://127.0.0.1:8000/api/chat", asked);
const { value } = await response.body!.pipeThrough(new TextDecoderStream()).getReader().read();
console.log(value!.slice(0, 15), (await chat.last(1)).messages[0]!.id);
Deno.exit();`;
  await check(
    "tests/examples/proxy_chat.md",
    ["model.ts", "server.ts"],
    program,
    'data: {"type":" q 1',
  );
});

Deno.test("the webhook worker of the documentation reads streams with any name", async () => {
  const program = `
import { Ursula } from "@ursula/client";
import "./worker.ts";
const ursula = new Ursula("http://127.0.0.1:4437");
const printer = ursula.subscription("printer");
await printer.create({ pattern: "orders/*", webhook: "http://127.0.0.1:8000/" });
await ursula.stream("orders/1").create();
await ursula.stream("orders/1").append({ item: "tea" });
const log = console.log;
const names = ["1#a", "1?b", "100%", "a b"].map((name) => "orders/" + name);
const seen = new Set<string>();
const all = Promise.withResolvers<void>();
console.log = (name: string, item: string) => {
  if (names.includes(name) && item === "cups") seen.add(name);
  if (seen.size === names.length) all.resolve();
};
for (const name of names) {
  await ursula.stream(name).create();
  await ursula.stream(name).append({ item: "cups" });
}
await all.promise;
log("all");
Deno.exit();`;
  await check("subscriptions.md", ["worker.ts"], program, "all");
});

Deno.test("a client of the MCP recipe gets a result after its connection was closed", async () => {
  const program = `
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StreamableHTTPClientTransport } from "@modelcontextprotocol/sdk/client/streamableHttp.js";
import "./mcp.ts";
const client = new Client({ name: "guest", version: "1.0.0" });
const transport = new StreamableHTTPClientTransport(new URL("http://127.0.0.1:8000"));
await client.connect(transport);
console.log((await client.callTool({ name: "make_tea" })).content[0].text);
await transport.terminateSession();
Deno.exit();`;
  await check("recipes/mcp.md", ["mcp.ts"], program, "Your tea is ready");
});

Deno.test("the recipe for a repeated job survives changes of its interval", async () => {
  const page = await readProjectFile("docs/later.md");
  const [, recipe = ""] = /## Recurring jobs[^`]*```ts\n([^]*?)```/.exec(page) ?? [];
  const program = `
import assert from "node:assert/strict";
import { Ursula } from "@ursula/client";
const runs = new Ursula("http://127.0.0.1:4437").stream<{ at: number }>("jobs/report");
await runs.create();
const times = async () => (await runs.last(1000)).messages.map(({ at }) => at);
const waiting = () => Array.fromAsync(runs.waiting(), ({ deliverAt }) => +deliverAt);
let copies = 0;
async function deploy(intervalMs: number, isDone: () => Promise<boolean>) {
  const stop = new AbortController();
  Object.assign(globalThis, { stopJob: stop });
  const source = ${JSON.stringify(recipe)}.replace("3_600_000", String(intervalMs))
    .replace(/console.log[^]*/, "}, stopJob);");
  const workers = [copies++, copies++].map(async (copy) => {
    await Deno.writeTextFile("job" + copy + ".ts", source);
    await import("./job" + copy + ".ts");
  });
  while (!await isDone()) await new Promise((resolve) => setTimeout(resolve, 20));
  stop.abort();
  await Promise.all(workers);
}
const RARELY = 4e12;
await deploy(RARELY, async () => (await waiting()).includes(RARELY));
await deploy(100, async () => (await times()).length >= 5);
await deploy(RARELY, async () => (await waiting()).includes(RARELY));
assert.deepEqual(await times(), [...new Set(await times())].sort());
console.log((await waiting()).length);`;
  await check("later.md", [], program, "1");
});

/** Sends itself a signal after a certain step of the outbox recipe. */
const INTERRUPTED = `
import pg from "pg";
import { Ursula } from "@ursula/client";
const [signal, last] = Deno.args as [Deno.Signal, string];
function watched(run: (...args: any[]) => any, step?: string) {
  return async function (this: unknown, ...args: any[]) {
    const result = await run.apply(this, args);
    if (last !== (step ?? args[0].split(" ")[0])) return result;
    console.log("interrupted");
    Deno.kill(Deno.pid, signal);
    return result;
  };
}
pg.Client.prototype.query = watched(pg.Client.prototype.query);
const streams = Object.getPrototypeOf(new Ursula("http://127.0.0.1:4437").stream("jobs/any"));
streams.create = watched(streams.create, "PUT");
await import("./outbox.ts");`;

longTest("the outbox recipe stores each job once, whatever happens to its program", async () => {
  const program = `
import assert from "node:assert/strict";
import pg from "pg";
import { Ursula } from "@ursula/client";
await Deno.writeTextFile("interrupted.ts", ${JSON.stringify(INTERRUPTED)});
const db = new pg.Client("postgres://postgres@127.0.0.1:5432/postgres");
await db.connect();
await db.query("CREATE TABLE outbox (id uuid PRIMARY KEY, job jsonb NOT NULL)");
const start = (...args: string[]) =>
  new Deno.Command("deno", { args: ["run", "-A", ...args], stdout: "piped" }).spawn();
const ursula = new Ursula("http://127.0.0.1:4437");

// Later rows have lower ids.
let id = 1000;
async function commit(count: number) {
  for (const end = id - count; id > end; id--) {
    const uuid = "00000000-0000-4000-8000-" + String(id).padStart(12, "0");
    await db.query("INSERT INTO outbox VALUES ($1, $2)", [uuid, JSON.stringify([id])]);
  }
}
async function left() {
  return Number((await db.query("SELECT count(*) FROM outbox")).rows[0].count);
}
async function moved() {
  while (await left() > 0) await new Promise((resolve) => setTimeout(resolve, 20));
}

const rows: number[] = [];
for (const step of ["SELECT", "PUT", "DELETE"]) {
  await commit(3);
  await start("interrupted.ts", "SIGKILL", step).output();
  rows.push(await left());
}
console.log(rows.join());

// This one has read the rows, and goes on after others have moved them.
await commit(3);
const slow = start("interrupted.ts", "SIGSTOP", "SELECT");
const interruptions = slow.stdout.getReader();
await interruptions.read();
const others = [start("outbox.ts"), start("outbox.ts")];
await moved();
slow.kill("SIGCONT");
await interruptions.read();
await commit(50);
await moved();
for (const child of [slow, ...others]) child.kill("SIGKILL");

const stored: number[][] = [];
for await (const { name } of ursula.bucket("jobs").streams()) {
  stored.push(...await Array.fromAsync(ursula.stream<number[]>(name).open({ live: false })));
}
assert.deepEqual(stored, Array.from({ length: 1000 - id }, (_, n) => [id + n + 1]));
console.log(stored.length);
Deno.exit();`;
  await check("recipes/outbox.md", ["outbox.ts"], program, "3,6,0\n62");
});
