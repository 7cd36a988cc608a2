import assert from "node:assert/strict";
import type { Command, StreamReturn } from "../commands.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { linkedStreams } from "./linked_streams.ts";

const ID = "/bot";
const KEY = "chats/a";
const PARALLEL = { concurrency: 1, maxAttempts: 1, deadLetters: "chats/failures" };

/** A group that follows the rules of a command version, and gives up three events of a byte each. */
class Given {
  state = new GroupState({ group: 0, formation: "f0000000" });
  readonly #version: number;
  #generation = 0;
  #nowMs = 1_000;

  constructor(version: number) {
    this.run({ type: "use_version", version });
    this.run({ type: "set_bucket", bucket: "chats", phase: "open", version: 2 });
    const retention = { maxAgeSeconds: 3_600 };
    this.run({ type: "create", key: KEY, contentType: "text/plain", closed: false, retention });
    this.#version = this.state.index;
    this.configure(PARALLEL);
    for (const text of "abc") {
      const body = { data: sliceOf(new TextEncoder().encode(text)) };
      this.run({ type: "append", key: KEY, contentType: "text/plain", closed: false, body });
    }
    for (let from = 0; from < 3; from++) {
      this.work("failed");
      const { incarnation } = this;
      const event = { id: ID, version: this.#version, key: KEY, incarnation, from, to: from + 1 };
      this.run({ type: "give_up", ...event });
    }
  }

  get incarnation(): string {
    return this.state.streams.get(KEY)?.incarnation ?? "";
  }

  get givenUp(): number | undefined {
    return linkedStreams(this.state, ID, 2).givenUp;
  }

  get failingMs(): number | undefined {
    return linkedStreams(this.state, ID, 2).failingMs;
  }

  run(command: Command): void {
    this.#nowMs += 1_000;
    const result = this.state.apply(command, this.state.index + 1, this.#nowMs);
    assert.ok("ok" in result, JSON.stringify(result));
  }

  configure(parallel: typeof PARALLEL): void {
    const version = this.#version, revision = this.state.index + 1;
    const cursorSet = { id: ID, version, revision, home: 0, pattern: "chats/*", links: [] };
    this.run({ type: "open_cursors", ...cursorSet, parallel });
  }

  /** A worker gets the next event. */
  claim() {
    const claim = { id: ID, version: this.#version, generation: ++this.#generation };
    this.run({ type: "offer_streams", ...claim, limit: 1 });
    return claim;
  }

  /** A worker gets the next event and gives it back. */
  work(as: StreamReturn["as"], offset = 0): void {
    const claim = this.claim();
    this.run({ type: "ack", ...claim, end: { as }, acks: [{ key: KEY, offset }] });
  }

  /** Lets workers have the event once more that ends here. */
  retry(until: number): void {
    const event = { key: KEY, incarnation: this.incarnation, from: until - 1, until };
    this.run({ type: "retry", id: ID, version: this.#version, events: [event] });
  }

  async restart(): Promise<void> {
    const pieces = [...this.state.export()].map((piece) => piece.slice());
    const options = { group: 0, formation: "f0000000", allocate: newSlab };
    this.state = await GroupState.import(pieces, options);
  }
}

Deno.test("events that are retried are no longer given up, unless they fail again", async () => {
  const given = new Given(8);
  assert.equal(given.givenUp, 3);
  given.retry(1);
  given.retry(2);
  assert.equal(given.givenUp, 1);
  given.work("done", 1);
  given.work("failed");
  assert.equal(given.givenUp, 2);
  await given.restart();
  assert.equal(given.givenUp, 2);
  // It was processed. So this isn't one of those that are given up.
  given.retry(1);
  assert.equal(given.givenUp, 2);
  given.work("done", 1);
  given.retry(2);
  given.retry(3);
  assert.equal(given.givenUp, 0);
});

Deno.test("events that don't exist any more are not given up", () => {
  const given = new Given(8);
  const { incarnation } = given;
  given.run({ type: "trim", cuts: [{ key: KEY, incarnation, to: 1 }] });
  assert.equal(given.givenUp, 2);
  given.run({ type: "delete", key: KEY });
  assert.equal(given.givenUp, 0);
  const other = new Given(8);
  other.configure({ ...PARALLEL, deadLetters: "chats/other" });
  assert.equal(other.givenUp, 0);
});

Deno.test("the failure of an event that a limit has just deleted doesn't count for the next", () => {
  const cases = [[13, 4, 0], [13, 5, 1], [12, 4, 1]] as const;
  for (const [version, until, failing] of cases) {
    const given = new Given(version);
    for (const text of "de") {
      const body = { data: sliceOf(new TextEncoder().encode(text)) };
      given.run({ type: "append", key: KEY, contentType: "text/plain", closed: false, body });
    }
    const claim = given.claim();
    given.run({ type: "trim", cuts: [{ key: KEY, incarnation: given.incarnation, to: 4 }] });
    given.run({ type: "ack", ...claim, end: { as: "failed", until, givesUp: true }, acks: [] });
    const { lost, free } = given.state.cursorSets.get(ID)?.queue ?? assert.fail();
    assert.deepEqual([lost.size, free.size], [failing, 1 - failing], `${version} ${until}`);
  }
});

Deno.test("before command version 8, a group counts all events that were ever given up", async () => {
  const given = new Given(7);
  given.retry(1);
  given.work("done", 1);
  assert.deepEqual([given.givenUp, given.failingMs], [3, undefined]);
  given.run({ type: "use_version", version: 8 });
  await given.restart();
  assert.equal(given.givenUp, 3);
  for (const until of [1, 2, 3]) given.retry(until);
  assert.equal(given.givenUp, 0);
});

Deno.test("a group remembers since when there are always events that fail", async () => {
  const given = new Given(8);
  assert.equal(given.failingMs, undefined);
  const body = { data: sliceOf(new TextEncoder().encode("d")) };
  given.run({ type: "append", key: KEY, contentType: "text/plain", closed: false, body });
  given.work("failed");
  const { stampMs } = given.state;
  given.work("failed");
  await given.restart();
  assert.equal(given.failingMs, stampMs);
});
