import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import { SINCE } from "../codec/codec.ts";
import { sinceOf } from "../testing/since_of_test.ts";
import { cursorsOf } from "../copies/cursors.ts";
import { copySlices, newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { type ColdStep, coldStep, takeColdStep } from "../testing/cold_steps_test.ts";
import {
  copyFeature,
  type Feature,
  feature,
  featureCommand,
  featureStep,
  policyFeature,
} from "../testing/feature_steps_test.ts";
import { history, type Step } from "../testing/history_test.ts";
import { liveState, MAY_DIFFER } from "../testing/live_state_test.ts";
import { Script } from "../testing/script_test.ts";
import { applyHistory } from "../testing/stored_history_test.ts";
import { Selection } from "./selection.ts";
import { RARE_FIELDS, STREAM_FIELDS } from "./stream_fields.ts";
import { TABLE_FIELDS } from "./table_fields.ts";
import type { ParallelSettings } from "../commands.ts";

const DESCRIPTIONS: Record<string, Record<string, { readonly is: string }>> = {
  Stream: STREAM_FIELDS,
  RareParts: RARE_FIELDS,
  ...TABLE_FIELDS,
};

function imported(
  { group, formation }: GroupState,
  pieces: Iterable<Uint8Array>,
): Promise<GroupState> {
  return GroupState.import(pieces, { group, formation, pinsFlushed: true, allocate: newSlab });
}

function recovered(state: GroupState): Promise<GroupState> {
  const { group, formation } = state;
  const options = { group, pinsFlushed: true, allocate: newSlab };
  return GroupState.import(state.export(), {
    ...options,
    formation: `${formation}g`,
    recoveredFrom: formation,
  });
}

/** Returns all that a restore reads of a stream. */
function restorable(state: GroupState, key: string): unknown {
  const stream = state.streams.get(key), found = state.find(key);
  if (stream === undefined || !("earliest" in found)) return found;
  const plan = state.readMessages(key, found.earliest, Infinity);
  assert.ok("pieces" in plan);
  const { snapshot, folded, spare, pending = [] } = stream.rare ?? {};
  const fold = state.folds.of(stream)?.settings;
  return {
    found,
    pieces: plan.pieces.map((it) => "cold" in it ? it : { ...it, slices: copySlices(it.slices) }),
    bases: [snapshot, folded?.stored, spare, ...pending].map((object) =>
      object && state.cold.isPinned(object.number)
        ? [object, copySlices([...state.cold.pinnedPayload(object.number)])]
        : object
    ),
    copy: stream.rare?.copy,
    cursors: cursorsOf(state, stream),
    fold: [fold, state.folds.modules.get(fold?.fold ?? "")?.bytes],
    waiting: Array.from(state.waiting.of(stream), (it) => ({ ...it, stream: it.stream.key })),
  };
}

/** Checks that each stream can be imported without the others. */
async function checkSelections(state: GroupState): Promise<void> {
  const bytes = copySlices([...state.export(4096)].map(sliceOf));
  for (
    const key of [
      ...state.streams.keys(),
      ...Array.from(state.paths.entries(), ({ key }) => key),
    ]
  ) {
    const selection = new Selection(key);
    selection.add(0, bytes);
    const part = await imported(state, selection.pieces());
    assert.deepEqual(restorable(part, key), restorable(state, key));
    for (const other of part.streams.values()) {
      assert.ok(other.key === key || (other.rare?.forks ?? 0) > 0, `${other.key} isn't needed`);
    }
  }
}

const ALL = { id: "/all", version: 1 };

/** Returns a subscription with two streams whose events have failed, 400 ms apart. */
function withFailures(parallel: ParallelSettings): Script {
  const script = new Script();
  script.run("use 10\nset demo open 2");
  script.apply({
    type: "open_cursors",
    ...ALL,
    revision: 1,
    home: 3,
    pattern: "**",
    parallel,
    links: [],
  });
  script.run("put demo/a body=a\nput demo/b body=b");
  for (const generation of [1, 2]) {
    script.apply({ type: "offer_streams", ...ALL, generation, limit: 1 });
    script.apply({ type: "ack", ...ALL, generation, end: { as: "failed" }, acks: [] });
    script.run("now +400");
  }
  return script;
}

/** Returns a bucket with a default TTL and quotas, and a stream in it. */
function withPolicy(): Script {
  const script = new Script();
  script.run("use 16\nset demo open 2");
  for (
    const policy of [{ ttlSeconds: 60, folderBytes: 9 }, { folder: "demo/kim/", folderBytes: 99 }]
  ) {
    script.apply({ type: "intend_bucket", bucket: "demo", action: "retain", policy });
    const version = script.state.buckets.get("demo")?.intent?.version ?? 0;
    script.apply({ type: "settle_bucket", bucket: "demo", phase: "open", version });
  }
  script.run("put demo/kim/a body=a");
  return script;
}

/** Returns a stream with two pending snapshots. */
function withPending(): Script {
  const script = withFailures({ concurrency: 2 });
  script.run(`use ${SINCE.pendingSnapshots}\npost demo/a body=b`);
  for (const offset of [1, 2]) {
    const object = { number: offset, term: 4, length: 7 };
    const what = { contentType: "a/b", digest: "d", byClient: true };
    script.apply({ type: "publish", key: "demo/a", offset, object, ...what });
  }
  return script;
}

/** Returns a replay that has marked a cut stream, and whose backfill still runs. */
function withCut(): Script {
  const script = new Script();
  script.run(`use ${SINCE.markingCuts}\nset demo open 2\nput demo/a body=a`);
  const object = { number: 1, term: 4, length: 0 };
  script.apply({ type: "publish", key: "demo/a", offset: 1, object, contentType: "", digest: "d" });
  const replay = { pattern: "**", links: [], past: 0 };
  script.apply({ type: "open_cursors", ...ALL, revision: 1, home: 3, ...replay });
  script.run("post demo/a body=b");
  return script;
}

/** Returns a dead letter whose retry has failed. */
function withFailedRetry(): Script {
  const script = withFailures({ concurrency: 2, maxAttempts: 1, deadLetters: "work/k" });
  script.run(`use ${SINCE.retryFailures}`);
  const key = "demo/a", incarnation = script.state.streams.get(key)?.incarnation ?? "";
  const place = { incarnation: "letters", offset: 9 }, claim = { ...ALL, generation: 3 };
  script.apply({ type: "give_up", ...ALL, key, incarnation, from: 0, to: 1, place });
  const events = [{ key, incarnation, from: 0, until: 1, isTracked: true }];
  script.apply({ type: "change_letters", ...ALL, action: "retry", place, events });
  script.apply({ type: "offer_streams", ...claim, limit: 1 });
  script.apply({ type: "ack", ...claim, end: { as: "failed", error: "again" }, acks: [] });
  assert.equal(script.state.cursorSets.get(ALL.id)?.queue?.letters.failures?.size, 1);
  return script;
}

/** Returns the states of `testdata/` and a few others, each also after a recovery. */
async function fixedStates(): Promise<GroupState[]> {
  const states = [0, 1, 2, 3, 4, 5, 6, 7, 8].map((release) => {
    const state = new GroupState({ group: 3, formation: "f", pinsFlushed: true });
    applyHistory(state, release);
    return state;
  });
  states.push(withFailures({ concurrency: 2, maxAttempts: 1, deadLetters: "work/k" }).state);
  states.push(withPolicy().state, withPending().state, withCut().state, withFailedRetry().state);
  return [...states, ...await Promise.all(states.map(recovered))];
}

/**
 * Whether a cursor set refers to a stream that it doesn't follow, or offers one without a cursor. An
 * import can't restore that. Only earlier command versions lead there, see `subscriptions/strays.ts`.
 */
function hasStrayStream({ cursorSets }: GroupState): boolean {
  return [...cursorSets.all()].some((cursorSet) => {
    const { cursors, held, deleted, queue } = cursorSet;
    const known = [cursors, held, deleted, queue?.failed].flatMap((
      table,
    ) => [...table?.keys() ?? []]);
    return known.some((stream) => !cursorSets.of(stream).includes(cursorSet)) ||
      [...queue?.free ?? []].some((stream) => !cursors.has(stream));
  });
}

/** Leaves out undefined fields, as an import can. */
function plain(value: object): unknown {
  return JSON.parse(JSON.stringify(value));
}

/** What happens after a step of the history. */
interface Extras {
  readonly features: readonly number[][];
  readonly cold: ColdStep | undefined;
}

function take(
  script: Script,
  { waitMs, command }: Step,
  feature: Feature,
  extras?: Extras,
): void {
  script.stampMs += waitMs;
  script.apply(command);
  for (const choices of extras?.features ?? []) {
    const next = featureCommand(script.state, feature, choices);
    if (next === undefined || sinceOf(next) > script.state.commandVersion) continue;
    script.apply(next);
    if (script.state.commandVersion < SINCE.droppingStrays && hasStrayStream(script.state)) {
      script.apply({ type: "use_version", version: SINCE.droppingStrays });
    }
    assert.ok(!hasStrayStream(script.state), `${next.type} has left a stray`);
    for (const { held, cursors } of script.state.cursorSets.all()) {
      assert.ok(!held?.keys().some((one) => cursors.has(one)), `${next.type} has ignored a hold`);
    }
  }
  if (extras?.cold !== undefined) takeColdStep(script, extras.cold);
}

/** Exports random histories while they go on, and returns the fields that they have set. */
async function checkHistories(
  features: fc.Arbitrary<Feature>,
  versions: readonly number[],
): Promise<Set<string>> {
  const seen = new Set<string>();
  const extras = fc.record({
    features: fc.array(featureStep(), { maxLength: 6 }),
    cold: fc.option(coldStep(), { nil: undefined, freq: 2 }),
  });
  const given = fc.record({
    steps: fc.noBias(history()),
    extras: fc.noBias(fc.array(extras, { minLength: 64, maxLength: 64 })),
    feature: features,
    version: fc.noBias(fc.constantFrom(...versions)),
    recoverAt: fc.noBias(fc.nat(120)),
    /** Number of steps during each export. */
    overlap: fc.integer({ min: 2, max: 9 }),
  });
  const property = fc.property(
    given,
    async ({ steps, extras, feature, version, recoverAt, overlap }) => {
      const script = new Script();
      script.apply({ type: "use_version", version });
      for (let at = 0; at < steps.length + overlap; at += overlap) {
        if (at <= recoverAt && recoverAt < at + overlap) {
          script.state = await recovered(script.state);
          script.state.subscriptions.restart(script.state.index);
          script.state.cursorSets.restart();
        }
        const { state } = script;
        const expected = liveState(state, seen), hash = state.stateHash();
        // Each part has one item, so most streams change before the export gets to them.
        const applied = script.entries.length, running = state.export(1);
        const pieces = [running.next().value as Uint8Array];
        for (const [i, step] of steps.slice(at, at + overlap).entries()) {
          take(script, step, feature, extras[at + i]);
          for (let pulls = 0; pulls < i * i; pulls++) {
            pieces.push(
              running.next().value ?? new Uint8Array(),
            );
          }
        }
        const copy = await imported(state, [...pieces, ...running]);
        assert.deepEqual(liveState(copy), expected);
        assert.equal(copy.stateHash(), hash);
        // This flag may differ, but a leader without it would check no quotas.
        for (const { policy } of copy.buckets.records()) {
          assert.ok(copy.mayHaveQuotas || !policy?.hasQuotas);
        }
        // What an import leaves out, such as the change logs, must not affect later entries.
        const follower = Object.assign(new Script(), { state: copy });
        for (const { command, index, stampMs, outcome } of script.entries.slice(applied)) {
          follower.stampMs = stampMs;
          assert.deepEqual(plain(follower.commit(command, index)), plain(outcome));
        }
        assert.equal(copy.stateHash(), state.stateHash());
      }
      await checkSelections(script.state);
    },
  );
  // Shrinking these histories takes many minutes, and a failure prints its seed anyway.
  const runs = isLong ? { numRuns: 3000 } : { numRuns: 50, seed: 1 };
  await fc.assert(property, { ...runs, endOnFailure: true });
  return seen;
}

Deno.test("GroupState.import() restores drafts, copies and holds that change during the export", async () => {
  const seen = await checkHistories(fc.noBias(copyFeature()), [SINCE.drafts, SINCE.extensions]);
  const fields = ["Bucket.drafts", "RareParts.copy", "CursorSet.held", "Subscription.copyOf"];
  assert.deepEqual(fields.filter((field) => !seen.has(field)), []);
});

Deno.test("GroupState.import() restores folds that are replaced during the export", async () => {
  const seen = await checkHistories(fc.constant("swaps"), [
    SINCE.replacingFolds,
    SINCE.decimalStrings,
  ]);
  assert.ok(seen.has("RareParts.spare"));
});

Deno.test("GroupState.import() restores default TTLs and quotas that change during the export", async () => {
  const seen = await checkHistories(fc.noBias(policyFeature()), [SINCE.drafts]);
  const fields = ["Bucket.policy", "Bucket.quotas", "RareParts.hasDefaultTtl"];
  assert.deepEqual(fields.filter((field) => !seen.has(field)), []);
});

Deno.test("GroupState.import() restores pending snapshots that change during the export", async () => {
  const seen = await checkHistories(fc.constant("snapshots"), [SINCE.pendingSnapshots]);
  assert.ok(seen.has("RareParts.pending"));
});

Deno.test("GroupState.import() restores small objects that change during the export", async () => {
  for (const name of ["snapshots", "swaps"] as const) {
    const seen = await checkHistories(fc.constant(name), [SINCE.smallObjects]);
    const fields = ["SmallObject.hot", "SmallObject.within", "SmallObject.references"];
    assert.deepEqual(fields.filter((field) => !seen.has(field)), []);
  }
});

Deno.test("GroupState.import() restores the live objects as they were when the export began", async () => {
  const seen = await checkHistories(feature(), [
    1,
    4,
    6,
    8,
    10,
    10,
    10,
    12,
    12,
    12,
    14,
    14,
    15,
    15,
    16,
    17,
  ]);

  const newest = await checkHistories(fc.constant("later"), [SINCE.rememberingReplacements]);
  const saved = await checkHistories(fc.constant("checkpoints"), [SINCE.checkpoints]);
  for (const field of [...newest, ...saved]) seen.add(field);

  // A field that nothing sets could be lost unnoticed. The fixed history has those that chance can miss.
  for (const state of await fixedStates()) liveState(state, seen);
  const unseen = ["Stream", "RareParts", "Subscription", "CursorSet", "Queue"].flatMap((owner) =>
    Object.keys(DESCRIPTIONS[owner] ?? {}).filter((name) => !MAY_DIFFER[owner]?.includes(name))
      .map((name) => `${owner}.${name}`)
  ).filter((field) => !seen.has(field));
  assert.deepEqual(unseen, ["Stream.ended"]);
});

Deno.test("GroupState.import() restores the live objects of a state with every kind of record", async () => {
  for (const state of await fixedStates()) {
    assert.deepEqual(liveState(await imported(state, state.export())), liveState(state));
  }
});

Deno.test("a Selection has all that its stream needs, from every kind of record", async () => {
  for (const state of await fixedStates()) await checkSelections(state);
});

Deno.test("GroupState.import() keeps the order in which pauses end", async () => {
  const script = withFailures({ concurrency: 2 });
  // This moves the cursor of the first stream behind that of the second.
  const incarnation = script.state.streams.get("demo/a")?.incarnation ?? "";
  script.apply({
    type: "retry",
    ...ALL,
    events: [{ key: "demo/a", incarnation, from: 0, until: 1 }],
  });
  for (const state of [await imported(script.state, script.state.export()), script.state]) {
    const ended = state.cursorSets.get(ALL.id)?.queue?.endPauses(script.stampMs + 200);
    assert.deepEqual(ended?.map(({ key }) => key), ["demo/a"]);
  }
});

Deno.test("the fields that aren't replicated are those that the round trip leaves out", () => {
  for (const [owner, rows] of Object.entries(DESCRIPTIONS)) {
    const names = Object.keys(rows).filter((name) => rows[name]?.is === "not replicated");
    assert.deepEqual(names, MAY_DIFFER[owner] ?? [], owner);
  }
});
