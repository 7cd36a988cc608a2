import assert from "node:assert/strict";
import { givenJobs, JOBS } from "../../tests/fixtures/jobs.ts";

const DEAD = "/v1/stream/dead/all";
const OFF = { concurrency: null, dead_letter_stream: null };
const FAILS = { acks: [], failed: { give_up: true } };

/** A subscription that has given up two events. */
async function given() {
  const node = await givenJobs({ concurrency: 2, dead_letter_stream: "dead/all" });
  const { json, claim, letters } = node;
  await json("PUT", "/v1/stream/jobs/a", [1, 2]);
  for (let count = 0; count < 2; count++) await (await claim())?.end(FAILS);
  return {
    ...node,
    retry: async (body: object = {}) => (await json("POST", `${JOBS}/retry`, body)).events,
    discard: async (at: number) =>
      await json("POST", `${JOBS}/discard`, { id: (await letters())[at]?.id }),
    retryOne: async (at: number) =>
      (await json("POST", `${JOBS}/retry-one`, { id: (await letters())[at]?.id })).events,
    /** The statuses, and then `given_up`. */
    state: async () => [
      ...(await letters()).map(({ status }) => status),
      (await json("GET", JOBS)).given_up,
    ],
  };
}

Deno.test("a retry runs an open letter once, and only its success resolves it", async () => {
  await using node = await given();
  assert.deepEqual(await node.state(), ["open", "open", 2]);
  assert.deepEqual([await node.retry(), await node.retry()], [2, 0]);
  const running = await node.claim();
  assert.equal(await node.retry({ replay: true }), 0);
  assert.deepEqual(await node.state(), ["open", "open", 0]);
  await running?.end();
  await (await node.claim())?.end(FAILS);
  assert.deepEqual(await node.state(), ["resolved", "open", 1]);
  assert.equal(await node.retry(), 1);
  await (await node.claim())?.end();
  assert.deepEqual([await node.retry(), await node.retry({ replay: true })], [0, 2]);
});

Deno.test("a discard takes a queued retry back, but not one that runs", async () => {
  await using node = await given();
  await node.retry();
  const running = await node.claim();
  assert.equal((await node.discard(0)).error.code, "ALREADY_CLAIMED");
  assert.equal((await node.discard(1)).events, 1);
  await running?.end(FAILS);
  assert.equal(await node.claim(), undefined);
  assert.deepEqual([(await node.discard(0)).events, (await node.discard(0)).events], [1, 0]);
  assert.deepEqual(await node.state(), ["resolved", "resolved", 0]);
});

Deno.test("one letter is retried alone, once, and only while it is open", async () => {
  await using node = await given();
  assert.deepEqual([await node.retryOne(1), await node.retryOne(1)], [1, 0]);
  const running = await node.claim();
  assert.equal(await node.retryOne(1), 0);
  await running?.end(FAILS);
  assert.equal(await node.claim(), undefined);
  assert.deepEqual(await node.state(), ["open", "open", 2]);

  assert.equal(await node.retryOne(1), 1);
  await (await node.claim())?.end();
  assert.deepEqual(await node.state(), ["open", "resolved", 1]);
  assert.deepEqual([await node.retryOne(1), await node.retryOne(0), await node.retry()], [0, 1, 0]);
  await node.discard(0);
  assert.equal(await node.retryOne(0), 0);
  await node.json("DELETE", "/v1/stream/jobs/a");
  assert.equal(await node.retryOne(0), 0);
  assert.equal(await node.claim(), undefined);
});

Deno.test("a request that names a letter never retries all, nor does one that lacks the name", async () => {
  await using node = await given();
  const [{ id } = assert.fail()] = await node.letters();
  assert.match((await node.json("POST", `${JOBS}/retry`, { id })).error.message, /use retry-one/);
  assert.match((await node.json("POST", `${JOBS}/retry-one`, {})).error.message, /id must be/);
  assert.equal((await node.json("POST", `${JOBS}/retry-one`, { id: "" })).events, 0);
  assert.deepEqual(await node.state(), ["open", "open", 2]);
});

Deno.test("a discarded letter is marked until it is replayed", async () => {
  await using node = await given();
  const marks = async () => (await node.letters()).map(({ discarded }) => discarded);
  await node.discard(0);
  await node.retry();
  await (await node.claim())?.end();
  assert.deepEqual(await marks(), [true, undefined]);
  await node.retry({ replay: true });
  for (let count = 0; count < 2; count++) await (await node.claim())?.end();
  assert.deepEqual(await node.state(), ["resolved", "resolved", 0]);
  assert.deepEqual(await marks(), [undefined, undefined]);
});

Deno.test("each letter has the time of its failure, also among other messages", async () => {
  await using node = await given();
  await node.json("POST", DEAD, [1, [2, 3], "other"]);
  await node.json("POST", "/v1/stream/jobs/a", 3);
  await node.clock.run(60_000);
  const beforeMs = node.clock.wallMs();
  await (await node.claim())?.end(FAILS);
  await node.json("DELETE", "/v1/stream/jobs/a");
  const times = (await node.letters()).map(({ failed_at }) => Date.parse(failed_at ?? ""));
  assert.deepEqual(times.map((ms) => Math.round((beforeMs - ms) / 10_000) || 0), [6, 6, 0]);
});

Deno.test("an open letter has the error and time of its last failed retry", async () => {
  await using node = await given();
  const failsWith = async (error: string) => {
    await node.clock.run(60_000);
    await node.retryOne(1);
    const atMs = node.clock.wallMs();
    await (await node.claim())?.end({ acks: [], failed: { error } });
    return atMs;
  };
  const [first, second] = await node.letters();
  await failsWith("one");
  const atMs = await failsWith("two");
  const [same, { retry_error, retry_failed_at = "", ...rest } = assert.fail()] = await node
    .letters();
  assert.deepEqual([same, rest, retry_error], [first, second, "two"]);
  assert.ok(Math.abs(Date.parse(retry_failed_at) - atMs) < 1_000, retry_failed_at);
  await node.discard(1);
  await node.retry({ replay: true });
  assert.equal((await node.letters())[1]?.retry_error, undefined);
});

Deno.test("forged letters neither break the list nor run an event early", async () => {
  await using node = await given();
  const [first, last] = await node.json("GET", DEAD);
  await node.json("POST", "/v1/stream/jobs/a", 3);
  const early = {
    ...last,
    offset: last.end_offset,
    end_offset: last.end_offset.replace(/4$/, "6"),
  };
  const broken = [{ stream: { toString: 0 } }, { stream: "\ud800" }, { subscription: "two" }];
  const others = broken.map((fields) => ({ ...first, ...fields }));
  await node.json("POST", DEAD, [null, first, { ...early, tracked: undefined }, ...others]);
  assert.equal((await node.letters()).length, 4);
  assert.equal(await node.retry({ replay: true }), 2);
});

Deno.test("an event no longer counts as given up once its letter is deleted", async () => {
  await using node = await given();
  const [first] = await node.json("GET", DEAD);
  const offset = `${JSON.stringify(first).length + 1}`.padStart(first.offset.length, "0");
  assert.equal(await node.json("PUT", `/dead/all/snapshot/${offset}`, "none"), 0);
  await node.clock.run(4_000);
  assert.deepEqual(await node.state(), ["open", 1]);
  await node.json("DELETE", DEAD);
  await node.json("PUT", DEAD);
  await node.clock.run(4_000);
  assert.deepEqual(await node.state(), [0]);
});

Deno.test("queued retries outlast their letters", async () => {
  await using node = await given();
  await node.retry();
  await node.json("DELETE", DEAD);
  await node.clock.run(4_000);
  assert.equal((await node.json("GET", JOBS)).messages_waiting, 2);
});

Deno.test("only a replay runs the letters of an earlier subscription with the same name", async () => {
  await using node = await given();
  await node.json("DELETE", JOBS);
  await node.json("PUT", JOBS, node.settings);
  assert.deepEqual(await node.state(), ["resolved", "resolved", 0]);
  assert.deepEqual([await node.retry(), await node.retry({ replay: true })], [0, 2]);
});

Deno.test("a change that would lose open letters is refused until they are resolved", async () => {
  await using node = await given();
  const change = (body: object) => node.json("PATCH", JOBS, body);
  const other = { dead_letter_stream: "dead/other" };
  for (const body of [other, OFF]) {
    const { error } = await change(body);
    assert.equal(error?.code, "dead_letters_open");
    assert.match(error.message, /discard them, or retry them/);
  }
  assert.equal((await node.json("GET", "/v1/stream/dead/other")).error?.code, "stream_not_found");
  assert.equal((await change({ concurrency: 3, dead_letter_stream: "/dead/all" })).concurrency, 3);
  assert.deepEqual(await node.state(), ["open", "open", 2]);
  await node.discard(0);
  await node.retry();
  for (const body of [other, OFF]) {
    assert.equal((await change(body)).error?.code, "dead_letters_open", "a retry is still open");
  }
  await (await node.claim())?.end();
  assert.equal((await change(other)).dead_letter_stream, "dead/other");
});

Deno.test("open letters outlast a deploy that omits the dead-letter stream", async () => {
  await using node = await given();
  for (const dead_letter_stream of [null, "dead/all"]) {
    assert.equal((await node.json("PATCH", JOBS, { dead_letter_stream })).error, undefined);
  }
  assert.deepEqual(await node.state(), ["open", "open", 2]);
});

Deno.test("the letters of a deleted dead-letter stream don't prevent a switch", async () => {
  await using node = await given();
  await node.json("DELETE", DEAD);
  const changed = await node.json("PATCH", JOBS, { dead_letter_stream: "dead/other" });
  assert.equal(changed.dead_letter_stream, "dead/other");
});

Deno.test("letters without their stream keep concurrency on, and are found again", async () => {
  await using node = await given();
  const change = (body: object) => node.json("PATCH", JOBS, body);
  await change({ dead_letter_stream: null });
  const { error } = await change(OFF);
  assert.equal(error?.code, "dead_letters_open");
  assert.match(error.message, /set their dead_letter_stream again/);
  for (const dead_letter_stream of ["dead/mistyped", "dead/all"]) {
    assert.equal((await change({ dead_letter_stream })).error, undefined);
  }
  await node.discard(0);
  await node.discard(1);
  assert.equal((await change(OFF)).error, undefined);
});
