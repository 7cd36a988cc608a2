/** JSON that must not change. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

const EXACT = [
  "1.0",
  "12345678901234567890",
  "1e400",
  `{"b":[1,[2,{}],"],\\"}"],"a":"\\\\"}`,
  `"\\u00e9 é 😀, [\\\\\\""`,
  "[[],[1,2]]",
  "{}",
  `""`,
  "null",
];

Deno.test("json: text doesn't change messages", async () => {
  const stream = ursula.stream<string>("exact/messages", { json: "text" });
  await stream.create();
  await Promise.all(EXACT.map((text) => stream.append(text)));
  await stream.appendBatch(EXACT);
  const all = [...EXACT, ...EXACT];
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), all);
  const { messages, offsets, offset } = await stream.last(100);
  assert.deepEqual(messages, all);
  const [batch] = await Array.fromAsync(stream.open({ live: false }).batches());
  const { incarnation } = await stream.info() ?? {};
  const end = { truncatedOffset: undefined, upToDate: true, closed: false };
  assert.deepEqual(batch, { messages, offsets, offset, incarnation, ...end });
  const later = stream.open({ from: offsets[4], live: false }).batches();
  assert.deepEqual((await later.next()).value?.offsets, offsets.slice(4));
});

Deno.test("json: text rejects everything except a single JSON value", async () => {
  const stream = ursula.stream<string>("exact/invalid", { json: "text" });
  await stream.create();
  for (const text of ["1,2", "1],[2", "", "{", "'a'"]) {
    await assert.rejects(stream.append(text), SyntaxError);
    await assert.rejects(stream.appendBatch(["1", text]), SyntaxError);
  }
  await stream.append(" [1, 2.0]\n");
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), ["[1,2.0]"]);
});

Deno.test("json: text doesn't change snapshots and states", async () => {
  const stream = ursula.stream<string, string>("exact/states", { json: "text" });
  await stream.create();
  const { offset } = await stream.append("1.0");
  await stream.append("2.0");
  await stream.publishSnapshot(`{"sum": 1.0}`, offset);
  const seen: string[] = [];
  const onSnapshot = (state: string) => void seen.push(state);
  for await (const text of stream.open({ live: false, onSnapshot })) seen.push(text);
  assert.deepEqual(seen, [`{"sum": 1.0}`, "2.0"]);

  const prices = ursula.stream<string, string>("exact/prices", { json: "text" });
  await prices.create();
  await prices.fold.set("latest-by-key");
  await prices.append(`{"key":"tea","value":3.50}`);
  assert.match((await prices.state()).state, /3.50/);
});

Deno.test("json: text has no effect on other streams", async () => {
  const stream = ursula.stream<Uint8Array>("exact/text", { json: "text" });
  await stream.create({ contentType: "text/plain" });
  await stream.append("{");
  await stream.appendBatch(["a", "b"]);
  const [batch] = await Array.fromAsync(stream.open({ live: false }).batches());
  assert.deepEqual(batch?.messages, [new TextEncoder().encode("{ab")]);
  assert.deepEqual(batch?.offsets, ["0".repeat(20)]);
});

Deno.test("json: text has the right offsets of messages after a recovery", async () => {
  const raised = `${2 ** 40 + 2}`.padStart(20, "0");
  const parts = ["1", "2"].map((text, at) =>
    `\r\n--x\r\nContent-Type: application/json\r\n` +
    `Stream-First-Offset: ${at ? raised : "0".repeat(20)}\r\n\r\n${text}`
  );
  const after = { "stream-next-offset": `${2 ** 40 + 4}`, "stream-up-to-date": "true" };
  const answer = (target: RequestInfo | URL): Promise<Response> => {
    const isSplit = `${target}`.includes("last=");
    const type = isSplit ? "multipart/mixed; boundary=x" : "application/json";
    const body = isSplit ? `${parts.join("")}\r\n--x--\r\n` : "[1,2]";
    return Promise.resolve(new Response(body, { headers: { ...after, "content-type": type } }));
  };
  const recovered = new Ursula(server.url, { fetch: answer }).stream("a/b", { json: "text" });
  const [batch] = await Array.fromAsync(recovered.open({ live: false }).batches());
  assert.deepEqual(batch?.messages, ["1", "2"]);
  assert.deepEqual(batch?.offsets, ["0".repeat(20), raised]);
});
