/** What a worker decides after a failure. */

import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const PATH = "/v1/stream/__ds/subscriptions/one";
const LETTERS = { dead_letter_stream: "failures", max_attempts: 2 };

/** A subscription with the events 1 and 2. */
async function given(more: object) {
  const send = () => Promise.resolve({ status: 200, body: undefined });
  const webhooks = { client: { send }, check: () => Promise.resolve(undefined) };
  const { ask, clock, close } = await givenPlane({}, {}, undefined, undefined, undefined, webhooks);
  const json = async (method: string, path: string, body?: unknown, token = "") => {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    return JSON.parse(await (await ask(method, path, JSON.stringify(body), headers)).text() || "0");
  };
  await json("PUT", "/v1/stream/wakes");
  const settings = { type: "pull-wake", pattern: "orders", wake_stream: "wakes", concurrency: 2 };
  await json("PUT", PATH, { ...settings, ...more });
  await json("PUT", "/v1/stream/orders", [1, 2]);

  /** Gets the next event after a while, if there is one. Without `failed`, processes all. */
  async function attempt(afterMs: number, failed?: object) {
    await clock.run(afterMs);
    const claim = await json("POST", `${PATH}/claim`, { worker: "w" });
    if (claim.error) return undefined;
    const { wake_id, generation, token, streams: [{ attempt, acked_offset, tail_offset }] } = claim;
    const acks = failed ? [] : [{ stream: "orders", offset: tail_offset }];
    const ack = { wake_id, generation, done: true, acks, failed };
    const response = await json("POST", `${PATH}/ack`, ack, token);
    return { attempt, from: Number(acked_offset), response };
  }
  return { json, attempt, [Symbol.asyncDispose]: close };
}

Deno.test("an event comes again when its worker says, and only counted attempts give it up", async () => {
  await using node = await given(LETTERS);
  const later = { error: "429", retry_after_ms: 5_000, counts: false };
  for (let count = 0; count < 3; count++) {
    assert.equal((await node.attempt(700, later))?.attempt, 1);
    assert.equal(await node.attempt(4_700), undefined);
  }
  assert.equal((await node.attempt(700, { retry_after_ms: 0 }))?.attempt, 1);
  const last = await node.attempt(400, { retry_after_ms: 60_000 });
  assert.deepEqual([last?.attempt, last?.response.given_up], [2, true]);
  assert.equal((await node.attempt(500))?.from, 2);
});

for (const more of [LETTERS, {}]) {
  const hasLetters = more === LETTERS;
  Deno.test(`a worker gives an event up at once, ${hasLetters ? "with" : "without"} a dead-letter stream`, async () => {
    await using node = await given(more);
    const first = await node.attempt(0, { error: "no such item", give_up: true });
    assert.equal(first?.response.given_up, true);
    const next = await node.attempt(500);
    assert.deepEqual([next?.from, next?.attempt], [2, 1]);
    assert.equal((await node.json("GET", PATH)).given_up, Number(hasLetters));
    if (!hasLetters) return;
    const [{ error, attempts }, ...others] = await node.json("GET", "/v1/stream/failures");
    assert.deepEqual([error, attempts, others], ["no such item", 1, []]);
  });
}

Deno.test("an event that an operator retries can be put off without losing its attempt", async () => {
  await using node = await given(LETTERS);
  await node.attempt(0, { give_up: true });
  await node.attempt(500);
  await node.attempt(500);
  assert.equal((await node.json("POST", `${PATH}/retry`, {})).events, 1);
  const putOff = await node.attempt(500, { retry_after_ms: 5_000, counts: false });
  assert.equal(putOff?.response.given_up, undefined);
  assert.equal(await node.attempt(4_700), undefined);
  assert.equal((await node.attempt(700))?.from, 0);
  const { given_up, streams_failing, messages_waiting } = await node.json("GET", PATH);
  assert.deepEqual([given_up, streams_failing, messages_waiting], [0, 0, 0]);
});

Deno.test("a decision that makes no sense is refused, and the error says why", async () => {
  const rows: [failed: object, message: RegExp][] = [
    [{ retry_after_ms: "60" }, /retry_after_ms must be a number/],
    [{ retry_after_ms: -1 }, /retry_after_ms must be a number/],
    [{ counts: false }, /counts needs failed.retry_after_ms/],
    [{ retry_after_ms: 1, counts: 0 }, /counts must be true or false/],
    [{ give_up: "yes" }, /give_up must be true or false/],
    [{ retry_after_ms: 1, give_up: true }, /not both/],
  ];
  await using node = await given({});
  const { wake_id, generation, token } = await node.json("POST", `${PATH}/claim`, { worker: "w" });
  const ack = (failed: object) =>
    node.json("POST", `${PATH}/ack`, { wake_id, generation, done: true, failed }, token);
  for (const [failed, message] of rows) assert.match((await ack(failed)).error.message, message);
  assert.equal((await ack({ retry_after_ms: 1e300 })).ok, true);
});
