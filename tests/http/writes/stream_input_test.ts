import assert from "node:assert/strict";
import { offset, serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const api = serve();
const [FIRST, SECOND] = [`${offset(5)}~a.1`, `${offset(9)}~a.1`];

/** Appends an answer to the events of an input. */
function answer(path: string, input: string, text?: string, headers?: Record<string, string>) {
  const type = text === undefined ? undefined : "text/plain";
  return api.post(path, type, text, { "stream-input": input, ...headers });
}

async function position(path: string, input: string): Promise<string | null> {
  return (await api.head(`${path}?input=${encodeURIComponent(input)}`)).headers.get("stream-input");
}

Deno.test("an answer is stored once, together with the position of its events", async () => {
  const path = await api.create("text/plain");
  assert.equal(await position(path, "chats/1"), "-1");
  assertStatus(await answer(path, `chats/1 -1 ${FIRST}`, "a"), 204);
  assertStatus(await answer(path, `chats/1 -1 ${FIRST}`, "a"), 204);
  assert.equal((await api.get(path)).text, "a");
  assert.equal(await position(path, "chats/1"), FIRST);
  const late = await answer(path, `chats/1 -1 ${SECOND}`, "b");
  assertError(late, "input_mismatch");
  assert.equal(late.headers.get("stream-input"), FIRST);
  // A handler without an answer.
  assertStatus(await answer(path, `chats/1 ${FIRST} ${SECOND}`), 204);
  assert.equal(await position(path, "chats/1"), SECOND);
  assert.equal((await api.get(path)).text, "a");
});

Deno.test("the path of an input can have several forms, and any characters", async () => {
  const path = await api.create("text/plain");
  assertStatus(await answer(path, `/v1/stream/chats/%C3%A9/%25 -1 5~a.1`, "a"), 204);
  assert.equal(await position(path, "chats/%C3%A9/%25"), FIRST);
  assert.equal(await position(path, "/chats/%C3%A9%2F%25"), FIRST);
  assert.equal(await position(path, "chats"), "-1");
  assert.equal((await api.head(path)).headers.get("stream-input"), null);
  assert.equal((await api.head(`${path}?input=`)).status, 400);
});

Deno.test("Stream-Input returns 400 if it isn't valid, or not possible", async () => {
  const path = await api.create("text/plain");
  const inputs = [
    "",
    "chats/1",
    `chats/1 ${FIRST}`,
    `chats/1 -1 ${offset(5)}`,
    `chats/1 now ${FIRST}`,
    "chats/1 -1 -1",
    `chats/1 ${SECOND} ${FIRST}`,
    `chats/1 ${FIRST} ${FIRST}`,
    `chats/1 -1 ${FIRST} x`,
    `../1 -1 ${FIRST}`,
  ];
  for (const input of inputs) assertError(await answer(path, input, "a"), "invalid_input", input);
  const producer = { "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" };
  const valid = `chats/1 -1 ${FIRST}`;
  assertError(await answer(path, valid, "a", producer), "invalid_input");
  const headers = { "stream-input": valid, "content-type": "text/plain" };
  const create = await api.send("PUT", `${path}-new`, { headers });
  assertError(create, "invalid_input");
  const batch = await api.send("POST", path.replace("stream", "append-batch"), {
    headers,
    body: "\0\0\0\x01a",
  });
  assertError(batch, "batch_header_not_allowed");
  assert.equal((await api.get(path)).text, "");
});

Deno.test("a position can only go back if it leaves its recovery", async () => {
  const path = await api.create("text/plain"), back = `chats/1 ${SECOND} ${FIRST}`;
  const move = (step: string, ids: string) =>
    answer(path, step, "a", { "stream-input-recovery": ids });
  for (const ids of ["", "a", "a b c", "a  b", "- A", "- a~b", `- ${"a".repeat(17)}`]) {
    assertError(await move(`chats/1 -1 ${SECOND}`, ids), "invalid_input", ids);
  }
  assertStatus(await move(`chats/1 -1 ${SECOND}`, "- a"), 204);
  for (const ids of ["a a", "- -"]) assertError(await move(back, ids), "invalid_input", ids);
  assertError(await move(back, "c b"), "input_mismatch");
  assertStatus(await move(back, "a b"), 204);
  const { headers } = await api.head(`${path}?input=chats/1`);
  assert.deepEqual(
    [headers.get("stream-input"), headers.get("stream-input-recovery")],
    [FIRST, "b"],
  );
});
