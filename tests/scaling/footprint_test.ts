import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import v8 from "node:v8";
import { runInNewContext } from "node:vm";
import type { BucketPolicy } from "../../stream/mod.ts";
import { stepOf } from "../../stream/testing/copy_steps_test.ts";
import { appendOf, bodyOf, createOf, openBucketOf } from "../fixtures/commands.ts";
import { COMMAND_VERSION } from "../../stream/codec/codec.ts";
import type { Command } from "../../stream/commands.ts";
import { footprintOf, stateBytesOf } from "../../stream/footprint.ts";
import { newSlab } from "../../stream/hot/log.ts";
import { GroupState } from "../../stream/state.ts";
import { DISCARDS_MAX } from "../../stream/subscriptions/letters.ts";
import { longTest } from "../long.ts";

v8.setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

const COUNT = 12_000;
const NOW_MS = 1_800_000_000_000;
const BODY = bodyOf("a short message");
const PARALLEL = { concurrency: 10 };
const FOLD = { contentType: "text/plain", takes: "all", storeEvery: 1, trims: false } as const;

function heapBytes(): number {
  // Buffers are freed in the background, and only the next collection waits for that.
  collect();
  collect();
  const { used_heap_size, external_memory } = v8.getHeapStatistics();
  return used_heap_size + external_memory;
}

function apply(state: GroupState, command: Command): void {
  const outcome = state.apply(command, state.index + 1, NOW_MS + state.index);
  if (!("ok" in outcome)) assert.fail(`${command.type}: ${JSON.stringify(outcome)}`);
}

const created: WeakRef<GroupState>[] = [];

/**
 * Waits until the states of earlier tests are freed. V8 sometimes keeps one for a moment, and its
 * size would be subtracted from the growth that the next test measures.
 */
async function freeStates(): Promise<void> {
  for (let tries = 1; created.length > 0; tries++) {
    assert.ok(tries <= 100, "the state of an earlier test is still in memory");
    await setTimeout(tries);
    collect();
    if (created.every((state) => state.deref() === undefined)) created.length = 0;
  }
}

function emptyState(): GroupState {
  const state = new GroupState({ group: 0, formation: "abcdefgh" });
  created.push(new WeakRef(state));
  apply(state, { type: "use_version", version: COMMAND_VERSION });
  apply(state, openBucketOf("demo"));
  apply(state, createOf("demo/one", { body: BODY }));
  return state;
}

function flush(state: GroupState): void {
  while (state.hotBytes > 0) {
    const { ranges, length } = state.cold.planFlush({ maxBytes: 1 << 20 });
    apply(state, {
      type: "flush",
      object: { number: state.cold.nextNumber, term: 1, length },
      ranges,
    });
  }
}

/** A text with its own memory, as it comes from the log. */
const nameOf = (n: number, length = 36) =>
  JSON.parse(`"${String(n).padStart(length, "x")}"`) as string;
const keyOf = (n: number) => `demo/${nameOf(n)}`;
const create = (n: number, more = {}) => createOf(keyOf(n), { body: BODY, ...more });
const remove = (n: number): Command => ({ type: "delete", key: keyOf(n) });
const cursors = (n: number, more = {}): Command => (
  {
    type: "open_cursors",
    id: `/${nameOf(n)}`,
    version: 1,
    revision: 1,
    home: 0,
    links: [],
    ...more,
  }
);
const close = (n: number): Command => ({ type: "close_cursors", id: `/${nameOf(n)}`, revision: 2 });
const withPolicy = (bucket: string, version: number, policy: BucketPolicy): Command => (
  { type: "set_bucket", bucket, phase: "open", version, policy }
);
const setQuota = (n: number, folderBytes: number, { index }: GroupState): Command[] => [
  {
    type: "intend_bucket",
    bucket: "demo",
    action: "retain",
    policy: { folder: `${keyOf(n)}/`, folderBytes },
  },
  { type: "settle_bucket", bucket: "demo", phase: "open", version: 2 * (index + 1) + 1 },
];

/** A kind of thing that clients can fill a node with. */
interface Kind {
  /** How many of them make a few megabytes. @default COUNT */
  readonly count?: number;
  /** Whether it is another kind with other settings. Only `deno task test:long` measures these. */
  readonly isVariant?: true;
  readonly before?: readonly Command[];
  readonly add: (n: number, state: GroupState) => Command[];
  /** Deletes them. Undefined if a part stays for an hour. */
  readonly remove?: (n: number, state: GroupState) => Command[];
}

const KINDS: Record<string, Kind> = {
  "streams": { add: (n) => [create(n)], remove: (n) => [remove(n)] },
  "streams with long names and types": {
    count: 3_000,
    add: (
      n,
    ) => [
      createOf(`demo/ж${nameOf(n, 500)}`, { body: BODY, contentType: `a/b;${nameOf(n, 500)}` }),
    ],
  },
  "streams with a TTL": {
    isVariant: true,
    add: (n) => [create(n, { ttlSeconds: 1_000_000 })],
    remove: (n) => [remove(n)],
  },
  "streams with limits": {
    isVariant: true,
    add: (n) => [create(n, { retention: { maxAgeSeconds: 1_000_000 } })],
    remove: (n) => [remove(n)],
  },
  "closed streams of a producer": {
    isVariant: true,
    add: (n) => [
      create(n),
      appendOf(keyOf(n), "", {
        body: BODY,
        closed: true,
        producer: { id: nameOf(n), epoch: 0, seq: 0 },
      }),
    ],
    remove: (n) => [remove(n)],
  },
  "streams with pending snapshots": {
    count: 5_000,
    before: [cursors(0, { pattern: "**" })],
    add: (n, { cold }) => [
      create(n),
      ...[0, 1].flatMap((more): Command[] => [appendOf(keyOf(n), "", { body: BODY }), {
        type: "publish",
        key: keyOf(n),
        offset: (more + 1) * BODY.data.end,
        contentType: nameOf(n, 16),
        digest: nameOf(n, 44),
        object: { number: cold.nextNumber + more, term: 1, length: 9 },
        byClient: true,
      }]),
    ],
  },
  "streams with small snapshots": {
    count: 5_000,
    add: (n) => [create(n), {
      type: "publish",
      key: keyOf(n),
      offset: BODY.data.end,
      contentType: nameOf(n, 16),
      digest: nameOf(n, 44),
      object: { number: 0, term: 0, length: BODY.data.end },
      body: BODY,
    }],
    remove: (n) => [remove(n)],
  },
  "streams with checkpoints": {
    count: 5_000,
    add: (n) => [create(n), {
      type: "checkpoint",
      key: keyOf(n),
      offset: BODY.data.end,
      contentType: nameOf(n, 16),
      digest: nameOf(n, 44),
      object: { number: 0, term: 0, length: BODY.data.end },
      body: BODY,
    }],
    remove: (n) => [remove(n)],
  },
  "producers": {
    count: 4 * COUNT,
    add: (
      n,
    ) => [appendOf("demo/one", "", { body: BODY, producer: { id: nameOf(n), epoch: 0, seq: 0 } })],
  },
  "inputs": {
    count: 4 * COUNT,
    add: (n) => [
      appendOf("demo/one", "", {
        body: undefined,
        input: { input: keyOf(n), from: "-1", to: nameOf(n) },
      }),
    ],
  },
  "forks": {
    add: (n) => [createOf(keyOf(n), { fork: { source: "demo/one", subOffset: 0 } })],
    remove: (n) => [remove(n)],
  },
  "links to forks": {
    count: 2 * COUNT,
    add: (n, { index }) => [
      { type: "reserve", key: keyOf(n), target: 1, deadlineMs: NOW_MS },
      { type: "link", key: keyOf(n), token: index + 1 },
    ],
  },
  "buckets": {
    count: 2 * COUNT,
    add: (n) => [{ type: "intend_bucket", bucket: nameOf(n), action: "create", group: 1 }],
  },
  "buckets with a default TTL and a quota": {
    isVariant: true,
    count: 2 * COUNT,
    add: (n) => [
      { type: "intend_bucket", bucket: nameOf(n), action: "create", group: 1 },
      withPolicy(nameOf(n), 999_999, { ttlSeconds: 60, folderBytes: 2 ** 32, hasQuotas: true }),
    ],
  },
  "streams with a default TTL": {
    isVariant: true,
    before: [withPolicy("demo", 99, { ttlSeconds: 1_000_000, hasQuotas: false })],
    add: (n) => [create(n)],
    remove: (n) => [remove(n)],
  },
  "quotas of folders": {
    count: 4 * COUNT,
    add: (n, state) => setQuota(n, 2 ** 32 + n, state),
    remove: (n, state) => setQuota(n, 0, state),
  },
  "deleted buckets": {
    isVariant: true,
    count: 3 * COUNT,
    add: (n) => [{ type: "set_bucket", bucket: nameOf(n), phase: "closed", version: 2 }],
  },
  "subscriptions": {
    count: 5_000,
    add: (n) => [{
      type: "subscribe",
      id: `/${nameOf(n)}`,
      digest: nameOf(n, 64),
      delivery: "webhook",
      pattern: `${nameOf(n)}/*`,
      url: `https://example.com/${nameOf(n)}`,
      leaseMs: 30_000,
      origin: "https://example.com",
      links: [],
    }],
  },
  "cursor sets": { count: 3_000, add: (n) => [cursors(n, { pattern: `${nameOf(n)}/*` })] },
  "cursor sets with concurrency": {
    isVariant: true,
    count: 3_000,
    add: (n) => [cursors(n, { pattern: `${nameOf(n)}/*`, parallel: PARALLEL })],
  },
  "streams that subscriptions name": {
    count: 20,
    add: (
      n,
    ) => [cursors(n, { links: Array.from({ length: 1_000 }, (_, i) => keyOf(1_000 * n + i)) })],
  },
  "positions": {
    count: 1_500,
    before: Array.from({ length: 50 }, (_, n) => cursors(n, { pattern: "demo/*" })),
    add: (n) => [create(n)],
    remove: (n) => [remove(n)],
  },
  "positions with concurrency": {
    isVariant: true,
    count: 1_500,
    before: Array.from(
      { length: 50 },
      (_, n) => cursors(n, { pattern: "demo/*", parallel: PARALLEL }),
    ),
    add: (n) => [create(n)],
    remove: (n) => n < 50 ? [close(n)] : [],
  },
  "positions in folders": {
    isVariant: true,
    count: 1_500,
    before: Array.from(
      { length: 20 },
      (_, n) => cursors(n, { pattern: "demo/**", parallel: PARALLEL }),
    ),
    add: (n) => [create(n, { key: `${keyOf(n)}/job` })],
    remove: (n) => n < 20 ? [close(n)] : [],
  },
  "dead letters": {
    count: 1_000,
    before: [cursors(0, { pattern: "demo/*", parallel: { ...PARALLEL, deadLetters: "dead/all" } })],
    add(n, state) {
      const key = keyOf(n), [cursorSet] = state.cursorSets.matching(key);
      const { id, version, generation: last } = cursorSet ?? assert.fail();
      apply(state, create(n, { body: bodyOf("x".repeat(20)) }));
      const { incarnation } = state.streams.get(key) ?? assert.fail();
      return Array.from({ length: 20 }, (_, from): Command[] => {
        const claim = { id, version, generation: last + from + 1 };
        const place = { incarnation: nameOf(n, 16), offset: from };
        return [
          { type: "offer_streams", ...claim, limit: 1 },
          { type: "ack", ...claim, end: { as: "failed", givesUp: true }, acks: [] },
          { type: "give_up", id, version, key, incarnation, from, to: from + 1, place },
        ];
      }).flat();
    },
    remove: (n) => [remove(n)],
  },
  "failed retries": {
    count: 20,
    add(n, state) {
      const key = keyOf(n), own = { id: `/retrying-${n}`, version: 1 }, count = 500;
      const parallel = { ...PARALLEL, deadLetters: "dead/all" };
      apply(state, create(n, { body: bodyOf("x".repeat(count)) }));
      apply(state, { type: "open_cursors", ...own, revision: 1, home: 0, links: [key], parallel });
      const { incarnation } = state.streams.get(key) ?? assert.fail();
      return Array.from({ length: count }, (_, from): Command[] => {
        const claim = { ...own, generation: from + 1 }, place = { incarnation, offset: from };
        const events = [{ key, incarnation, from, until: from + 1, isTracked: true }];
        return [
          { type: "change_letters", ...own, action: "replay", place, events },
          { type: "offer_streams", ...claim, limit: 1 },
          { type: "ack", ...claim, end: { as: "failed", error: nameOf(from, 1_000) }, acks: [] },
        ];
      }).flat();
    },
  },
  "discarded letters": {
    count: 50,
    add(n, state) {
      const key = keyOf(n), own = { id: `/discarding-${n}`, version: 1 };
      const parallel = { ...PARALLEL, deadLetters: "dead/all" };
      apply(state, create(n, { body: bodyOf("x".repeat(DISCARDS_MAX)) }));
      apply(state, { type: "open_cursors", ...own, revision: 1, home: 0, links: [key], parallel });
      const { incarnation } = state.streams.get(key) ?? assert.fail();
      const events = Array.from({ length: DISCARDS_MAX }, (_, from) => (
        { key, incarnation, from, until: from + 1, isTracked: true }
      ));
      const place = { incarnation, offset: 0 };
      return (["replay", "discard"] as const)
        .map((action) => ({ type: "change_letters", ...own, action, place, events }));
    },
  },
  "folds": {
    add: (n) => [create(n), { type: "fold", key: keyOf(n), settings: { ...FOLD, fold: "count" } }],
    remove: (n) => [remove(n)],
  },
  "modules": {
    count: 500,
    add: (n) => [
      create(n),
      {
        type: "fold",
        key: keyOf(n),
        settings: { ...FOLD, fold: nameOf(n) },
        body: bodyOf(nameOf(n, 10_000)),
      },
    ],
    remove: (n) => [remove(n)],
  },
  "scheduled messages": {
    count: 3 * COUNT,
    add: (n) => {
      const named = { messageKey: nameOf(n), sender: nameOf(n, 22), mayDelete: false };
      const later = { ms: 2 * NOW_MS - n % 1_000, isDelay: false, isHeld: false, ...named };
      return [appendOf("demo/one", "", { body: BODY, later })];
    },
    remove: (n) => [
      { type: "cancel_message", key: "demo/one", messageKey: nameOf(n), mayDelete: true },
    ],
  },
  "copies": {
    count: 4_000,
    add(n, state) {
      apply(state, create(n));
      const lineage = [1, 2, 3].map((to) => ({
        incarnation: nameOf(3 * n + to, 24),
        shift: 0,
        to,
        recovery: nameOf(3 * n + to, 8),
      }));
      return [stepOf(state, keyOf(n), { progress: nameOf(n, 80), note: nameOf(n, 80), lineage })];
    },
    remove: (n) => [remove(n)],
  },
  "holds": {
    count: 1_500,
    before: Array.from({ length: 50 }, (_, n) => cursors(n, { pattern: "demo/*" })),
    add(n, state) {
      apply(state, createOf(keyOf(n)));
      const cursors = state.cursorSets.matching(keyOf(n)).map(({ id }) => ({
        subscription: id,
        position: 0,
        letters: [],
        adopted: [],
      }));
      return [stepOf(state, keyOf(n), { cursors }, ["job"])];
    },
    remove: (n) => [remove(n)],
  },
  // A mark counts its own key, as for a parked stream. Here, it shares that with its stream.
  "marks of cut streams": {
    count: 6_000,
    add(n, state) {
      if (n !== 5_999) {
        apply(state, create(n, { retention: { maxAgeSeconds: 60 } }));
        const { key, incarnation, tail: to } = state.streams.get(keyOf(n)) ?? assert.fail();
        return [{ type: "trim", cuts: [{ key, incarnation, to }] }];
      }
      // The last one adds the replays, which need 31 portions at most.
      return Array.from({ length: 4 }, (_, i): Command[] => [
        cursors(i, { pattern: "demo/*", past: 0 }),
        ...Array.from({ length: 31 }, (_, mark): Command => (
          { type: "backfill", id: `/${nameOf(i)}`, version: 1, mark }
        )),
      ]).flat();
    },
    remove: (n) => n < 5_999 ? [remove(n)] : [],
  },
  "transfers": {
    count: 1_200,
    add: (n) => [{ type: "record_transfer", id: nameOf(n, 500), json: nameOf(n, 4_000) }],
    remove: (n) => [{ type: "record_transfer", id: nameOf(n, 500) }],
  },
  "references to objects": {
    count: 2 * COUNT,
    add: (_, state) => (flush(state), [appendOf("demo/one", "", { body: BODY })]),
  },
};

/** Returns a state with `count` things of each kind. */
function mixedState(count: number): GroupState {
  const state = emptyState();
  for (const [at, { before = [], add }] of Object.values(KINDS).entries()) {
    for (const command of before.slice(0, 1)) apply(state, command);
    for (let n = 0; n < count; n++) {
      for (const command of add(100 + at * count + n, state)) apply(state, command);
    }
  }
  return state;
}

/**
 * Compiles the code, which the first test would count as half a megabyte of state. V8 also fixes the
 * layout of a class after its first few instances, and picks a much larger one if they are all freed.
 */
function warmUp(): void {
  mixedState(10);
  const state = emptyState();
  for (let n = 0; n < COUNT; n++) apply(state, create(n));
  flush(state);
}

for (const [name, kind] of Object.entries(KINDS)) {
  const { count = COUNT, isVariant, before = [], add, remove } = kind;
  const test = isVariant ? longTest : Deno.test;
  test(`footprintOf() is close to the heap with ${name}`, async () => {
    if (name === "streams") warmUp();
    await freeStates();
    const state = emptyState();
    for (const command of before) apply(state, command);
    const empty = { heap: heapBytes(), counted: stateBytesOf(state) };
    const growth = () => ({
      heap: heapBytes() - empty.heap,
      counted: stateBytesOf(state) - empty.counted,
    });
    for (let n = 0; n < count; n++) for (const command of add(n, state)) apply(state, command);
    flush(state);
    const full = growth();
    // Tables grow in steps, so the heap differs by that much with another number of things.
    assert.ok(full.heap < 1.15 * full.counted, JSON.stringify(full));
    assert.ok(full.heap > 0.65 * full.counted, JSON.stringify(full));
    if (remove === undefined) return;
    for (let n = 0; n < count; n++) for (const command of remove(n, state)) apply(state, command);
    const left = growth();
    assert.ok(left.counted < full.counted / 5, JSON.stringify(left));
    assert.ok(left.heap < full.heap / 3, JSON.stringify(left));
  });
}

Deno.test("change logs keep to their limit, although the streams that they name are deleted", async () => {
  await freeStates();
  const states = Array.from({ length: 4 }, emptyState), bytesMax = 1 << 18, empty = heapBytes();
  for (const state of states) {
    state.changes.limitTo(bytesMax);
    for (let n = 0; n < 2_000; n++) {
      const key = `demo/${nameOf(n, 1_000)}`;
      apply(state, createOf(key));
      apply(state, { type: "delete", key });
    }
    state.changed.clear();
  }
  const bytes = heapBytes() - empty;
  assert.ok(bytes < states.length * bytesMax, `${bytes}`);
  for (const { changes, index } of states) {
    assert.equal(changes.streams.after(index - 20, "")?.length, 10);
  }
});

Deno.test("footprintOf() is the same after an import", async () => {
  const state = mixedState(1);
  const { group, formation } = state;
  const copy = await GroupState.import(state.export(), { group, formation, allocate: newSlab });
  assert.deepEqual(footprintOf(copy), footprintOf(state));
});

Deno.test("export() takes more deleted subscriptions than a call can have arguments", () => {
  const state = emptyState();
  for (let n = 0; n < 150_000; n++) state.cursorSets.remove(`/${n}`, 1, NOW_MS);
  assert.equal(state.export().next().done, false);
});
