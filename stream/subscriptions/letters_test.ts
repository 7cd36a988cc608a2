import assert from "node:assert/strict";
import { SINCE } from "../codec/codec.ts";
import type { Command, LetterEvent, StreamReturn } from "../commands.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import type { CursorSet } from "./cursor_set.ts";
import { type LetterAction, letterStates } from "./letter_commands.ts";
import type { LetterState } from "./letter_states.ts";
import { DISCARDS_MAX, RETRY_ERROR_LENGTH_MAX, RETRY_FAILURES_MAX } from "./letters.ts";

const GROUP = { group: 0, formation: "f0000000" };
const OWN = { id: "/bot", version: 1 };
const KEY = "chats/a";
const PLACE = { incarnation: "f.0.1", offset: 200 };
const FAILS = { as: "failed", givesUp: true } as const;

/** A group with a subscription that includes so many existing events of a byte each. */
class Given {
  state = new GroupState(GROUP);
  /** The letters that a leader would have written. */
  readonly letters: LetterEvent[] = [];

  constructor(version: number, count: number, isBackfilled = true) {
    const stream = { key: KEY, contentType: "text/plain", closed: false };
    this.run({ type: "use_version", version });
    this.run({ type: "set_bucket", bucket: "chats", phase: "open", version: 2 });
    this.run({ type: "create", ...stream, retention: { maxAgeSeconds: 1 } });
    const body = { data: sliceOf(new Uint8Array(1)) };
    for (let n = 0; n < count; n++) this.run({ type: "append", ...stream, body });
    const parallel = { concurrency: 1, deadLetters: "dead/all" };
    this.run({
      type: "open_cursors",
      ...OWN,
      revision: 1,
      home: 0,
      links: [KEY],
      parallel,
      past: 0,
    });
    if (isBackfilled) this.run({ type: "backfill", ...OWN, mark: 0 });
  }

  get cursorSet(): CursorSet {
    return this.state.cursorSets.get(OWN.id) ?? assert.fail();
  }

  get stream(): { key: string; incarnation: string } {
    return { key: KEY, incarnation: this.state.streams.get(KEY)?.incarnation ?? "" };
  }

  get states(): LetterState[] {
    return letterStates(this.state, OWN.id, this.letters).states;
  }

  /** The errors of the failed retries that the group reports, by the index of their letters. */
  get retryErrors(): [number, string][] {
    const { failures = [] } = letterStates(this.state, OWN.id, this.letters);
    return failures.map(({ index, error }) => [index, error]);
  }

  run(command: Command): void {
    assert.ok("ok" in this.state.apply(command, this.state.index + 1, 1_000), command.type);
  }

  work(offset: number, end: StreamReturn = { as: "done" }): void {
    const claim = { ...OWN, generation: this.cursorSet.generation + 1 };
    this.run({ type: "offer_streams", ...claim, limit: 1 });
    this.run({ type: "ack", ...claim, end, acks: [{ key: KEY, offset }] });
  }

  giveUp(from: number, to = from + 1, afterLetter?: () => void): void {
    this.work(0, FAILS);
    const isTracked = this.state.commandVersion >= 14;
    this.letters.push({ ...this.stream, from, until: to, isTracked });
    afterLetter?.();
    this.run({ type: "give_up", ...OWN, ...this.stream, from, to, place: PLACE });
  }

  change(action: LetterAction, events = this.letters): void {
    this.run({ type: "change_letters", ...OWN, action, place: PLACE, events });
  }

  async restart(): Promise<void> {
    const pieces = Array.from(this.state.export(), (piece) => piece.slice());
    this.state = await GroupState.import(pieces, { ...GROUP, allocate: newSlab });
  }
}

Deno.test("any number of letters are tracked, and resolved ones need no memory", async () => {
  const count = 10_050, given = new Given(14, count);
  for (let from = 0; from < count; from++) given.giveUp(from);
  await given.restart();
  assert.equal(given.cursorSet.queue?.givenUp, count);
  given.change("retry");
  for (let to = 1; to <= count; to++) given.work(to);
  given.change("retry");
  assert.deepEqual(new Set(given.states), new Set(["resolved"]));
  assert.equal(given.state.cursorSets.positionFootprint(), 0);
});

Deno.test("letters of older releases are open until they are retried or discarded", async () => {
  const given = new Given(13, 4);
  for (const from of [0, 1, 2]) given.giveUp(from);
  given.giveUp(3, 4, () => {
    given.run({ type: "retry", ...OWN, events: given.letters.slice(0, 1) });
    given.run({ type: "use_version", version: 14 });
  });
  assert.deepEqual(given.states, ["queued", "open", "open", "open"]);
  given.work(1);
  given.change("discard", given.letters.slice(1, 2));
  given.change("retry");
  given.work(0, FAILS);
  given.work(4);
  await given.restart();
  assert.deepEqual(given.states, ["resolved", "resolved", "open", "resolved"]);
  assert.equal(given.cursorSet.queue?.givenUp, 1);
  given.run({ type: "trim", cuts: [{ ...given.stream, to: 4 }] });
  assert.equal(given.state.cursorSets.positionFootprint(), 0);
});

Deno.test("a letter isn't run before its event is given up", () => {
  const given = new Given(14, 1);
  given.giveUp(0, 1, () => {
    given.change("replay");
    assert.deepEqual(given.states, ["giving_up"]);
  });
  assert.deepEqual(given.states, ["open"]);
});

Deno.test("a retry continues where the last one has failed", () => {
  const given = new Given(14, 3);
  given.giveUp(0, 3);
  given.change("retry");
  given.work(2, FAILS);
  given.change("retry");
  const retries = [...given.cursorSet.queue?.retries.values() ?? []].flat();
  assert.deepEqual(retries.map(({ from }) => from), [2]);
});

Deno.test("events count as lost since command version 14, also before a backfill finds them", () => {
  for (const [version, lost] of [[13, undefined], [14, 2]] as const) {
    for (const isBackfilled of [false, true]) {
      const given = new Given(version, 3, isBackfilled);
      for (const to of [1, 2, 2]) given.run({ type: "trim", cuts: [{ ...given.stream, to }] });
      assert.equal(given.cursorSet.loss?.messages, lost);
      given.run({ type: "delete", key: KEY });
      assert.equal(given.cursorSet.loss?.messages, lost);
      assert.equal(given.state.cursorSets.positionFootprint(), 0);
    }
  }
});

Deno.test("since command version 15, an open letter is lost with its dead-letter stream or a snapshot", () => {
  const object = { number: 9, term: 3, length: 20 };
  const place = { incarnation: "", offset: 0 };
  for (const [version, lost] of [[14, undefined], [15, 3]] as const) {
    const given = new Given(version, 4);
    for (const from of [0, 1, 2]) given.giveUp(from);
    given.run({ type: "publish", key: KEY, offset: 1, contentType: "a/b", object, digest: "d" });
    const events = given.letters.slice(0, 2);
    given.run({ type: "change_letters", ...OWN, action: "forget", place, events });
    assert.deepEqual(given.states, ["gone", "resolved", "open"]);
    const parallel = { concurrency: 1, deadLetters: "dead/other" };
    given.run({ type: "open_cursors", ...OWN, revision: 2, home: 0, links: [KEY], parallel });
    assert.equal(given.cursorSet.loss?.messages, lost);
  }
});

Deno.test("since command version 15, the pause of a retry ends with that retry", () => {
  for (const [version, free] of [[14, 0], [15, 1]] as const) {
    for (const isDiscarded of [true, false]) {
      const given = new Given(version, 2);
      given.giveUp(0);
      given.change("retry");
      given.work(0, { as: "failed", pauseMs: 3_600_000, isUncounted: true });
      if (isDiscarded) given.change("discard");
      else given.run({ type: "trim", cuts: [{ ...given.stream, to: 1 }] });
      assert.equal(given.cursorSet.queue?.free.size, free);
    }
  }
});

Deno.test("the last discards are remembered through a restart, but not by older rules", async () => {
  for (const version of [SINCE.rememberingDiscards - 1, SINCE.rememberingDiscards]) {
    const given = new Given(version, DISCARDS_MAX + 2);
    for (let from = 0; from < DISCARDS_MAX + 2; from++) given.giveUp(from);
    given.change("discard", given.letters.slice(0, DISCARDS_MAX));
    await given.restart();
    given.change("discard", given.letters.slice(DISCARDS_MAX, -1));
    const { discarded } = letterStates(given.state, OWN.id, given.letters);
    const marks = [false, ...Array(DISCARDS_MAX).fill(true), false];
    assert.deepEqual(discarded, version < SINCE.rememberingDiscards ? undefined : marks);
  }
});

Deno.test("discarding a retry doesn't end the pause of a later event", () => {
  const given = new Given(15, 2);
  given.giveUp(0);
  given.work(1, { as: "failed", until: 2, pauseMs: 3_600_000, isUncounted: true });
  given.change("retry");
  given.change("discard");
  assert.equal(given.cursorSet.queue?.free.size, 0);
});

Deno.test("a failed retry is only remembered from command version 25 on", async () => {
  const given = new Given(SINCE.retryFailures - 1, 1);
  given.giveUp(0);
  const failsWith = (error: string) => {
    given.change("retry");
    given.work(0, { as: "failed", error });
  };
  failsWith("early");
  assert.deepEqual(given.retryErrors, []);
  given.run({ type: "use_version", version: SINCE.retryFailures });
  const start = "x".repeat(RETRY_ERROR_LENGTH_MAX - 2);
  failsWith(`${start}😀 and more`);
  await given.restart();
  assert.deepEqual(given.retryErrors, [[0, `${start}…`]]);
  const other = { ...given.letters[0] ?? assert.fail(), incarnation: "other" };
  assert.deepEqual(letterStates(given.state, OWN.id, [other]).failures, []);
});

Deno.test("the error of a retry ends with its letter, its event or its stream", () => {
  const ends: ((given: Given) => void)[] = [
    (given) => given.change("discard"),
    (given) => given.change("forget"),
    (given) => (given.change("retry"), given.work(1)),
    (given) => given.run({ type: "trim", cuts: [{ ...given.stream, to: 1 }] }),
    (given) => given.run({ type: "delete", key: KEY }),
  ];
  for (const end of ends) {
    const given = new Given(SINCE.retryFailures, 1);
    given.giveUp(0);
    given.change("retry");
    given.work(0, { as: "failed", error: "personal" });
    assert.deepEqual(given.retryErrors, [[0, "personal"]]);
    end(given);
    assert.equal(given.cursorSet.queue?.letters.failures, undefined, String(end));
  }
});

Deno.test("only the most recent failed retries are remembered, also after a restart", async () => {
  const given = new Given(SINCE.retryFailures, RETRY_FAILURES_MAX + 1);
  const fail = (at: number) => {
    given.change("retry", given.letters.slice(at, at + 1));
    given.work(0, { as: "failed", error: String(at) });
  };
  for (let from = 0; from <= RETRY_FAILURES_MAX; from++) given.giveUp(from);
  for (let at = 0; at < RETRY_FAILURES_MAX; at++) fail(at);
  fail(0);
  await given.restart();
  fail(RETRY_FAILURES_MAX);
  assert.equal(given.retryErrors.length, RETRY_FAILURES_MAX);
  assert.deepEqual(given.retryErrors.slice(0, 2), [[0, "0"], [2, "2"]]);
});
