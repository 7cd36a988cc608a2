import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { Backlog, Command } from "../commands.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import type { Outcome } from "../outcomes.ts";
import { GroupState } from "../state.ts";

const ID = "/sub";
const KEYS = ["bucket/a", "bucket/b", "bucket/c"];

/** A group, and the time of its entries. */
class Replica {
  readonly group: number;
  state: GroupState;

  constructor(group: number) {
    this.group = group;
    this.state = new GroupState({ group, formation: "f0000000" });
  }

  run(command: Command, stampMs = this.state.stampMs): Outcome {
    return this.state.apply(command, this.state.index + 1, stampMs);
  }

  /** Continues with a copy, like after a restart. */
  async restart(): Promise<void> {
    const { group, formation } = this.state;
    const pieces = [...this.state.export()].map((piece) => piece.slice());
    const hash = this.state.stateHash();
    this.state = await GroupState.import(pieces, { group, formation, allocate: newSlab });
    assert.equal(this.state.stateHash(), hash);
  }
}

function bodyOf(text: string) {
  return { data: sliceOf(new TextEncoder().encode(text)) };
}

/** A home group, and a group with the streams of a subscription. */
class Pair {
  readonly home = new Replica(0);
  readonly streams = new Replica(1);
  /** Notes on their way to the home group. */
  notes: (readonly Backlog[])[] = [];

  constructor(pattern = "bucket/*") {
    const created = this.home.run({
      type: "subscribe",
      id: ID,
      digest: "d",
      delivery: "pull-wake",
      pattern,
      leaseMs: 1_000,
      origin: "http://h",
      links: [],
    });
    assert.ok("ok" in created && created.ok === "subscribed");
    const { version, revision } = created.subscription;
    this.streams.run({ type: "set_bucket", bucket: "bucket", phase: "open", version: 2 });
    for (const key of KEYS) this.#create(key);
    const cursorSet = { id: ID, version, revision, home: 0, pattern, links: [] };
    this.streams.run({ type: "open_cursors", ...cursorSet });
    this.home.run({ type: "settle_subscription", id: ID, revision });
  }

  get #version(): number {
    return this.home.state.subscriptions.get(ID)?.version ?? 0;
  }

  get open(): number {
    return this.streams.state.cursorSets.get(ID)?.open ?? 0;
  }

  get hasWork(): boolean {
    return (this.home.state.subscriptions.get(ID)?.work.size ?? 0) > 0;
  }

  #create(key: string): void {
    this.streams.run({ type: "create", key, contentType: "text/plain", closed: false });
  }

  append(key: string): void {
    const body = bodyOf("x");
    this.streams.run({ type: "append", key, contentType: "text/plain", closed: false, body });
  }

  remake(key: string): void {
    this.streams.run({ type: "delete", key });
    this.#create(key);
  }

  /** Sends a note to the home group. */
  send(): void {
    const backlogs = Array.from(
      this.streams.state.cursorSets.unreported,
      ({ id, version, since }) => ({ id, version, since }),
    );
    if (backlogs.length > 0) this.notes.push(backlogs);
  }

  /** Delivers a note, for the first time or again. */
  deliver(at: number, stays: boolean, isConfirmed: boolean): void {
    const backlogs = this.notes[at % Math.max(1, this.notes.length)];
    if (backlogs === undefined) return;
    this.home.run({ type: "report_pending", group: 1, backlogs });
    if (isConfirmed) this.streams.run({ type: "mark_reported", backlogs });
    if (!stays) this.notes = this.notes.filter((note) => note !== backlogs);
  }

  /** A worker takes a wake, and continues for some steps before it crashes. */
  work(steps: number): void {
    const { home, streams } = this;
    home.run(
      { type: "lease", id: ID, action: "expire", ...this.#lease() },
      home.state.stampMs + 1_000,
    );
    const claim = { ...this.#lease(), wakeId: `w${home.state.index}`, worker: "w" };
    const claimed = home.run({ type: "lease", id: ID, action: "claim", ...claim });
    assert.ok("ok" in claimed && claimed.ok === "subscribed");
    const { generation, wakeId, version } = claimed.subscription;
    if (steps === 0) return;
    const offer = streams.run({ type: "offer_streams", id: ID, version, generation, limit: 2 });
    assert.ok("ok" in offer && offer.ok === "offered");
    if (steps === 1) return;
    if (offer.over > 0) {
      home.run({ type: "report_drained", id: ID, version, group: 1, since: offer.over });
    }
    const acks = offer.streams.map(({ key, tail }) => ({ key, offset: tail }));
    streams.run({ type: "ack", id: ID, version, generation, acks });
    if (steps === 2) return;
    home.run({ type: "lease", id: ID, action: "finish", generation, wakeId });
  }

  #lease() {
    const { generation = 0, wakeId = "" } = this.home.state.subscriptions.get(ID) ?? {};
    return { generation, wakeId };
  }
}

type Step = (pair: Pair) => void | Promise<void>;

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.nat(2).map((at): Step => (pair) => pair.append(KEYS[at] ?? "")),
  fc.nat(2).map((at): Step => (pair) => pair.remake(KEYS[at] ?? "")),
  fc.constant<Step>((pair) => pair.send()),
  fc.tuple(fc.nat(5), fc.boolean(), fc.boolean()).map(([at, stays, isConfirmed]): Step => (pair) =>
    pair.deliver(at, stays, isConfirmed)
  ),
  fc.nat(3).map((steps): Step => (pair) => pair.work(steps)),
  fc.constant<Step>((pair) => pair.streams.restart()),
  fc.constant<Step>((pair) => pair.home.restart()),
);

Deno.test("the home group always learns about new events, even with lost, late or repeated messages", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
      const pair = new Pair();
      for (const step of steps) {
        await step(pair);
        const isUnreported = pair.streams.state.cursorSets.unreported.size > 0;
        assert.ok(
          pair.open === 0 || isUnreported || pair.hasWork,
          "events that nobody would hear of",
        );
        assert.equal([...pair.streams.state.cursorSets.waiting()].length, Number(pair.open > 0));
      }
      // Everything works again.
      for (let rounds = 0; pair.open > 0 || pair.hasWork; rounds++) {
        assert.ok(rounds < 10, "the work never ends");
        pair.send();
        while (pair.notes.length > 0) pair.deliver(0, false, true);
        pair.work(3);
      }
    }),
    { numRuns: 500 },
  );
});

Deno.test("waitsSinceMs is the time of the oldest event that wasn't acknowledged", () => {
  const { streams } = new Pair();
  const append = (key: string, stampMs: number) => {
    const body = bodyOf("x");
    const command = { type: "append", key, contentType: "text/plain", closed: false } as const;
    streams.run({ ...command, body }, stampMs);
  };
  const cursorSet = streams.state.cursorSets.get(ID);
  assert.ok(cursorSet !== undefined);
  const { version } = cursorSet;
  const offer = (generation: number, stampMs: number) =>
    streams.run({ type: "offer_streams", id: ID, version, generation, limit: 9 }, stampMs);
  const ack = (generation: number, offset: number, stampMs: number) => {
    const acks = [{ key: "bucket/a", offset }];
    streams.run({ type: "ack", id: ID, version, generation, acks }, stampMs);
  };
  assert.equal(cursorSet.waitsSinceMs, undefined);
  append("bucket/a", 1_000);
  append("bucket/a", 2_000);
  assert.equal(cursorSet.waitsSinceMs, 1_000);
  offer(1, 3_000);
  append("bucket/a", 4_000);
  ack(1, 1, 5_000);
  assert.equal(cursorSet.waitsSinceMs, 1_000, "some of those that it was given are left");
  ack(1, 2, 6_000);
  assert.equal(cursorSet.waitsSinceMs, 3_000, "what is left came after that");
  append("bucket/b", 7_000);
  offer(2, 8_000);
  ack(2, 3, 9_000);
  assert.equal(cursorSet.waitsSinceMs, 7_000);
});

Deno.test("a subscription doesn't get events of an earlier one with the same id", () => {
  const pair = new Pair();
  pair.append("bucket/a");
  const { state } = pair.streams;
  assert.equal(state.cursorSets.unreported.size, 1);
  const cursorSet = {
    id: ID,
    version: 1_000,
    revision: 1_000,
    home: 0,
    pattern: "bucket/*",
    links: [],
  };
  pair.streams.run({ type: "open_cursors", ...cursorSet });
  assert.deepEqual(
    [state.cursorSets.unreported.size, [...state.cursorSets.waiting()].length],
    [0, 0],
  );
});

/** Gives the streams with new events to a generation, and returns their keys. */
function offer({ streams }: Pair, generation: number): string[] {
  const version = streams.state.cursorSets.get(ID)?.version ?? 0;
  const result = streams.run({ type: "offer_streams", id: ID, version, generation, limit: 9 });
  assert.ok("ok" in result && result.ok === "offered");
  return result.streams.map(({ key }) => key);
}

function ack({ streams }: Pair, generation: number, key: string, offset: number): Outcome {
  const version = streams.state.cursorSets.get(ID)?.version ?? 0;
  const acks = [{ key, offset }];
  return streams.run({ type: "ack", id: ID, version, generation, acks });
}

Deno.test("a delayed offer for an earlier generation takes no streams from the current one", async () => {
  const pair = new Pair();
  pair.append("bucket/a");
  assert.deepEqual(offer(pair, 2), ["bucket/a"]);
  await pair.streams.restart();
  assert.deepEqual(offer(pair, 1), []);
  ack(pair, 2, "bucket/a", 1);
  assert.equal(pair.open, 0);
});

Deno.test("a late acknowledgement of an earlier generation is rejected, not ignored", () => {
  const pair = new Pair();
  pair.append("bucket/a");
  offer(pair, 1);
  offer(pair, 2);
  assert.deepEqual(ack(pair, 1, "bucket/a", 1), { refused: "subscription_fenced" });
  assert.equal(pair.open, 1);
  pair.streams.run({ type: "close_cursors", id: ID, revision: 100 });
  assert.deepEqual(ack(pair, 2, "bucket/a", 1), { refused: "subscription_not_found" });
});

Deno.test("a late close_cursors spares a subscription that was created again", () => {
  const pair = new Pair(), { streams } = pair;
  const close = { type: "close_cursors", id: ID, revision: 100 } as const;
  streams.run(close);
  const again = { id: ID, version: 101, revision: 101, home: 0, pattern: "bucket/*", links: [] };
  streams.run({ type: "open_cursors", ...again });
  streams.run({
    type: "append",
    key: "bucket/a",
    contentType: "text/plain",
    closed: false,
    body: bodyOf("x"),
  });
  streams.run(close);
  assert.deepEqual([streams.state.cursorSets.get(ID)?.version, pair.open], [101, 1]);
});

Deno.test("a generation that asks again doesn't get streams that were created meanwhile", () => {
  const pair = new Pair();
  pair.append("bucket/a");
  pair.append("bucket/b");
  assert.deepEqual(offer(pair, 1), ["bucket/a", "bucket/b"]);
  pair.remake("bucket/a");
  pair.append("bucket/a");
  assert.deepEqual(offer(pair, 1), ["bucket/b"]);
  ack(pair, 1, "bucket/a", 1);
  ack(pair, 1, "bucket/b", 1);
  assert.equal(pair.open, 1, "nobody has seen the event of the new stream");
  assert.deepEqual(offer(pair, 2), ["bucket/a"]);
});

Deno.test("generation 0 sees which streams have new events, but can't acknowledge them", () => {
  const pair = new Pair();
  pair.append("bucket/a");
  assert.deepEqual(offer(pair, 1), ["bucket/a"]);
  assert.deepEqual(offer(pair, 0), ["bucket/a"]);
  ack(pair, 1, "bucket/a", 1);
  assert.equal(pair.open, 0);
});

Deno.test("a group applies each change of streams once, and only after all earlier ones", async () => {
  const group = new Replica(1);
  const at = (revision: number) => ({ id: ID, version: 1, revision });
  const links = (...keys: string[]) => keys.map((key) => ({ key, linked: true }));
  const named = () => [...group.state.cursorSets.get(ID)?.links ?? []];
  const missing: Outcome = { refused: "subscription_not_found" };
  const first = { type: "relink_cursors", ...at(2), since: 1, links: links("bucket/b") } as const;
  assert.deepEqual(group.run(first), missing);
  group.run({ type: "open_cursors", ...at(1), home: 0, links: ["bucket/a"] });
  assert.deepEqual(group.run({ ...first, ...at(3), since: 2 }), missing);
  assert.deepEqual(group.run({ ...first, version: 9 }), missing);
  assert.deepEqual(group.run(first), { ok: "done" });
  await group.restart();
  const away = [{ key: "bucket/b", linked: false }, { key: "bucket/a", linked: true }];
  group.run({ type: "relink_cursors", ...at(3), since: 2, links: away });
  assert.deepEqual(named(), ["bucket/a"]);
  assert.deepEqual(group.run(first), { ok: "done" });
  assert.deepEqual(named(), ["bucket/a"]);
});

Deno.test("the cache for the subscriptions of a stream doesn't affect the result", async () => {
  const names = fc.constantFrom("a", "b", "c");
  const patterns = ["*", "**", "bucket/*", "bucket/a/**", "bucket/b", "*/c", undefined];
  const step = fc.record({
    id: names,
    does: fc.constantFrom("open_cursors", "close_cursors", "link", "unlink"),
    pattern: fc.constantFrom(...patterns),
    wakes: fc.boolean(),
    key: fc.constantFrom(...KEYS),
    looks: fc.boolean(),
  });
  await fc.assert(fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    const { state } = new Replica(1);
    const apply = (command: Command) => state.apply(command, state.index + 1, 0);
    apply({ type: "set_bucket", bucket: "bucket", phase: "open", version: 2 });
    for (const key of KEYS) {
      apply({ type: "create", key, contentType: "text/plain", closed: false });
    }
    for (const { id: name, does, pattern, wakes, key, looks } of steps) {
      const id = `/${name}`;
      const revision = state.index + 1;
      const known = state.cursorSets.get(id);
      const wakeStream = wakes ? key : undefined;
      if (does === "open_cursors") {
        apply({
          type: "open_cursors",
          id,
          version: revision,
          revision,
          home: 0,
          pattern,
          wakeStream,
          links: [],
        });
      } else if (does === "close_cursors") {
        apply({ type: "close_cursors", id, revision });
      } else if (known !== undefined) {
        const links = [{ key, linked: does === "link" }];
        const { version, revision: since } = known;
        apply({ type: "relink_cursors", id, version, since, revision, links });
      }
      if (!looks) continue;
      for (const stream of state.streams.values()) {
        const found = state.cursorSets.of(stream).map((cursorSet) => cursorSet.id).sort();
        stream.cachedCursorSets = undefined;
        assert.deepEqual(
          found,
          state.cursorSets.of(stream).map((cursorSet) => cursorSet.id).sort(),
        );
      }
    }
  }));
});
