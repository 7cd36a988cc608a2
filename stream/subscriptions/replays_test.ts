/** Subscriptions whose next work in a stream is its snapshot. */

import assert from "node:assert/strict";
import type { Command, CommandOf, StreamReturn } from "../commands.ts";
import { cursorsOf } from "../copies/cursors.ts";
import { draftKeyOf } from "../copies/drafts.ts";
import type { CopiedCursor } from "../copies/manifest.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { stepOf } from "../testing/copy_steps_test.ts";
import { canPark } from "../parking/residency.ts";
import { pendingIn } from "./linked_streams.ts";
import { PAST_BEGINNING, PAST_TIME_MIN } from "./past.ts";
import { CursorSavepoint } from "./savepoint.ts";

const OWN = { id: "/bot", version: 1 };
const KEY = "bank/kim";
const TEXT = { contentType: "text/plain", closed: false };
const RETENTION = { maxAgeSeconds: 3_600 };
const QUEUE = { concurrency: 1, maxAttempts: 1, deadLetters: "dead/all" };

/** A group whose events have a byte each. */
class Given {
  readonly state = new GroupState({ group: 0, formation: "f0000000" });
  #generation = 0;
  #nowMs = 1_000;

  constructor(version = 24) {
    this.run({ type: "use_version", version });
    this.run({ type: "set_bucket", bucket: "bank", phase: "open", version: 2 });
  }

  get stream() {
    return this.state.streams.get(KEY) ?? assert.fail();
  }

  get cursorSet() {
    return this.state.cursorSets.get(OWN.id) ?? assert.fail();
  }

  run(command: Command) {
    const outcome = this.state.apply(command, this.state.index + 1, this.#nowMs);
    assert.ok("ok" in outcome, JSON.stringify(outcome));
    return outcome;
  }

  /** Creates the stream with some events, of which a snapshot replaces the first four. */
  create(events: number, { length = 3, key = KEY, ttlSeconds = 3_600 } = {}): this {
    this.run({ type: "create", key, ...TEXT, ttlSeconds });
    this.append(events, key);
    return this.publish(4, length, key);
  }

  append(count: number, key = KEY): void {
    const body = { data: sliceOf(new Uint8Array(1)) };
    for (let n = 0; n < count; n++) this.run({ type: "append", key, ...TEXT, body });
  }

  /** Publishes a snapshot that waits for nobody. */
  publish(offset: number, length = 3, key = KEY): this {
    const object = { number: this.state.cold.nextNumber, term: 1, length };
    this.run({ type: "publish", key, offset, contentType: "", object, digest: "d" });
    return this;
  }

  /** Creates the stream with some events, of which retention deletes the first four. */
  createCut(events: number): this {
    this.run({ type: "create", key: KEY, ...TEXT, retention: RETENTION });
    this.append(events);
    return this.cut(4);
  }

  cut(to: number): this {
    this.run({ type: "trim", cuts: [{ key: KEY, incarnation: this.stream.incarnation, to }] });
    return this;
  }

  subscribe(past?: number, more: Partial<CommandOf<"open_cursors">> = {}): this {
    const streams = { pattern: "bank/*", links: [] };
    this.run({
      type: "open_cursors",
      ...OWN,
      revision: 1,
      home: 0,
      ...streams,
      parallel: QUEUE,
      past,
      ...more,
    });
    return this;
  }

  backfill(): this {
    this.run({ type: "backfill", ...OWN, mark: 0 });
    return this;
  }

  /** Copies a stream with a snapshot and one event. */
  copy(cursor: Partial<CopiedCursor>): this {
    const draft = draftKeyOf(KEY), own = { subscription: OWN.id, letters: [], adopted: [] };
    this.subscribe().create(5, { key: draft });
    const cursors = [{ ...own, position: 0, ...cursor }];
    this.run(stepOf(this.state, draft, { cursors, publish: {} }));
    return this;
  }

  resume(): this {
    this.run({ type: "resume_copies", prefix: "", subscriptions: [] });
    return this;
  }

  /** Returns what the next worker gets. It ends its lease at an offset. */
  work(end: StreamReturn = { as: "done" }, offset = 0): string {
    const claim = { ...OWN, generation: ++this.#generation };
    const outcome = this.run({ type: "offer_streams", ...claim, limit: 1 });
    assert.ok(outcome.ok === "offered");
    this.run({
      type: "ack",
      ...claim,
      end,
      acks: outcome.streams.map(({ key }) => ({ key, offset })),
    });
    return outcome.streams.map(({ acked, tail, lacksBeginning }) =>
      `${lacksBeginning ? "cut " : ""}${acked}..${tail}`
    ).join();
  }

  wait(ms: number): void {
    this.#nowMs += ms;
    this.run({ type: "end_pauses", ...OWN });
  }
}

Deno.test("a subscription from the beginning starts with the snapshot, since command version 24", () => {
  for (const [version, offers] of [[23, ["4..5", ""]], [24, ["0..5", "0..4"]]] as const) {
    const found = [5, 4].map((events) =>
      new Given(version).create(events).subscribe(PAST_BEGINNING).backfill().work()
    );
    assert.deepEqual(found, offers);
  }
});

Deno.test("a subscription starts after an empty snapshot, and after any if it has a time", () => {
  const empty = new Given().create(5, { length: 0 }).subscribe(PAST_BEGINNING);
  assert.equal(empty.backfill().work(), "4..5");
  for (const past of [PAST_TIME_MIN, 500]) {
    assert.equal(new Given().create(5).subscribe(past).backfill().work(), "4..5");
  }
});

Deno.test("an append ahead of the backfill doesn't skip the snapshot", () => {
  const given = new Given().create(4).subscribe(PAST_BEGINNING);
  given.append(1);
  assert.equal(given.work({ as: "done" }, 5), "0..5");
  assert.equal(given.backfill().work(), "");
});

Deno.test("a backfill from before command version 24 goes on without snapshots", () => {
  const given = new Given(23).create(5).subscribe(PAST_BEGINNING);
  given.run({ type: "use_version", version: 24 });
  assert.equal(given.backfill().work(), "4..5");
});

Deno.test("a fork begins with the snapshot that it has inherited", () => {
  const given = new Given().create(5);
  given.run({
    type: "create",
    key: "bank/fork",
    closed: false,
    fork: { source: KEY, subOffset: 0 },
  });
  given.subscribe(PAST_BEGINNING).backfill();
  assert.deepEqual([given.work({ as: "done" }, 5), given.work()], ["0..5", "0..5"]);
});

Deno.test("a snapshot waits as one message, and is lost as one if its stream expires", () => {
  const given = new Given().create(4, { ttlSeconds: 1 }).subscribe(PAST_BEGINNING).backfill();
  assert.deepEqual(pendingIn(given.state, 0).map(({ messages }) => messages), [1]);
  given.wait(60_000);
  given.run({ type: "expire", keys: [KEY] });
  assert.equal(given.cursorSet.loss?.messages, 1);
});

const FAILURES: Record<string, StreamReturn> = {
  "an error": { as: "failed", until: 4 },
  "giving up": { as: "failed", until: 4, givesUp: true },
  "a crash": { as: "expired" },
};
for (const [name, failure] of Object.entries(FAILURES)) {
  Deno.test(`a snapshot blocks its stream after ${name}, but the event after it doesn't`, () => {
    const given = new Given().create(5).subscribe(PAST_BEGINNING).backfill();
    for (let attempt = 0; attempt < 20; attempt++) {
      assert.equal(given.work(failure), "0..5");
      assert.equal(given.cursorSet.queue?.lost.size, 0);
      if (attempt > 0) assert.equal(given.work(), "", "it backs off");
      given.wait(60_000);
    }
    given.work({ as: "failed", until: 5 }, 4);
    assert.equal(given.cursorSet.queue?.lost.size, 1);
  });
}

Deno.test("giving up an event doesn't skip the snapshot that has replaced it meanwhile", () => {
  for (const [version, offer] of [[23, "6..7"], [24, "4..7"]] as const) {
    const given = new Given(version).create(4).subscribe();
    given.append(3);
    given.work({ as: "failed" });
    given.publish(6);
    const { incarnation } = given.stream;
    given.run({ type: "give_up", ...OWN, key: KEY, incarnation, from: 4, to: 6 });
    given.wait(60_000);
    assert.equal(given.work(), offer);
  }
});

Deno.test("a copied cursor stays before the snapshot, unless only a delay has put it there", () => {
  for (const exact of [true, false]) {
    const given = new Given().copy({ exact });
    assert.equal(given.work(), "", "it is held");
    assert.equal(cursorsOf(given.state, given.stream)[0]?.position, 0);
    assert.equal(given.resume().work(), "0..5");
    assert.equal(new Given().copy({ exact, skips_snapshot: true }).resume().work(), "4..5");
    assert.equal(new Given().copy({ exact, position: 4 }).resume().work(), "4..5");
    assert.equal(new Given(23).copy({ exact }).resume().work(), "4..5");
  }
});

Deno.test("held jobs that a snapshot replaces begin with it", () => {
  for (const [version, offer] of [[23, ""], [24, "0..5"]] as const) {
    assert.equal(new Given(version).copy({ position: 4 }).publish(5).resume().work(), offer);
  }
});

Deno.test("a backup has a snapshot as undelivered if its acknowledgement came after the savepoint", () => {
  const given = new Given().create(5).subscribe(PAST_BEGINNING).backfill();
  using savepoint = new CursorSavepoint(given.state.cursorSets);
  given.work({ as: "done" }, 5);
  assert.equal(savepoint.cursorSets()[0]?.cursors.get(given.stream)?.position, 0);
});

for (const [kind, parallel] of Object.entries({ "a queue": QUEUE, "one worker": undefined })) {
  Deno.test(`a replay for ${kind} marks a cut stream until an event is acknowledged`, () => {
    const given = new Given(25).createCut(6).subscribe(PAST_BEGINNING, { parallel }).backfill();
    assert.equal(given.work(), "cut 4..6");
    assert.equal(given.work({ as: "done" }, 5), "cut 4..6");
    assert.equal(given.work(), "5..6");
    assert.deepEqual([given.cursorSet.loss, given.cursorSet.cut], [undefined, undefined]);
  });
}

Deno.test("only a replay that begins in command version 25 marks cut streams", () => {
  const old = new Given(24).createCut(5).subscribe(PAST_BEGINNING);
  old.run({ type: "use_version", version: 25 });
  assert.equal(old.backfill().work(), "4..5");
  for (const past of [PAST_TIME_MIN, 500]) {
    assert.equal(new Given(25).createCut(5).subscribe(past).backfill().work(), "4..5");
  }
});

Deno.test("a replay marks a stream whose snapshot is empty, but none whose snapshot has a state", () => {
  const found = [0, 3].map((length) =>
    new Given(25).create(5, { length }).subscribe(PAST_BEGINNING).backfill().work()
  );
  assert.deepEqual(found, ["cut 4..5", "0..5"]);
  const repaired = new Given(25).createCut(6).subscribe(PAST_BEGINNING).backfill().publish(5);
  assert.equal(repaired.work(), "4..6");
});

Deno.test("the mark of an emptied stream causes no job, and waits for its next event", async () => {
  const given = new Given(25).createCut(4).subscribe(PAST_BEGINNING).backfill();
  const { state, cursorSet } = given;
  assert.deepEqual([cursorSet.isOver, cursorSet.cursors.size, given.work()], [true, 0, ""]);
  assert.ok(canPark(state, given.stream));
  assert.ok(state.cursorSets.positionFootprint() > 0);
  const options = { group: 0, formation: "f0000000", allocate: newSlab };
  const imported = await GroupState.import([...state.export()], options);
  assert.deepEqual(imported.cursorSets.get(OWN.id)?.cut, new Set([KEY]));
  given.append(1);
  assert.equal(given.work(), "cut 4..5");
});

Deno.test("an append ahead of the backfill gets the mark, and the backfill doesn't repeat it", () => {
  const given = new Given(25).createCut(4).subscribe(PAST_BEGINNING);
  given.append(1);
  assert.equal(given.work({ as: "done" }, 5), "cut 4..5");
  given.backfill().append(1);
  assert.equal(given.work(), "5..6");
});

Deno.test("a cut of events that a replay has processed leaves no mark", () => {
  const given = new Given(25);
  given.run({ type: "create", key: KEY, ...TEXT, retention: RETENTION });
  given.subscribe(PAST_BEGINNING).append(4);
  assert.equal(given.work({ as: "done" }, 4), "0..4");
  given.cut(4).backfill().append(1);
  assert.equal(given.work(), "4..5");
});

Deno.test("a mark ends with its stream, and when the stream leaves the subscription", () => {
  const marked = () => new Given(25).createCut(4).subscribe(PAST_BEGINNING).backfill();
  const deleted = marked();
  deleted.run({ type: "delete", key: KEY });
  const left = marked().subscribe(undefined, { revision: 2, pattern: "other/*" });
  assert.deepEqual([deleted.cursorSet.cut, left.cursorSet.cut], [undefined, undefined]);
});
