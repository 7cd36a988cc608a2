/**
 * Applies random histories to a state that parks nothing, and to a twin that parks all it can.
 *
 * @module
 */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { beginExport, beginParking, mergeTables } from "../../tests/fixtures/parking.ts";
import { isLong } from "../../tests/long.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { SINCE } from "../codec/codec.ts";
import { sinceOf } from "../testing/since_of_test.ts";
import type { Command } from "../commands.ts";
import { COMPACTING_FOLD, originOf } from "../folds/folds.ts";
import { footprintOf } from "../footprint.ts";
import type { GroupState } from "../state.ts";
import { linkedStreams } from "../subscriptions/linked_streams.ts";
import { coldStep, takeColdStep } from "../testing/cold_steps_test.ts";
import {
  copyFeature,
  feature,
  featureCommand,
  featureStep,
  policyFeature,
} from "../testing/feature_steps_test.ts";
import { history } from "../testing/history_test.ts";
import { Script } from "../testing/script_test.ts";
import { measureStreams } from "../write/sizes.ts";
import { DueScan } from "./due_scan.ts";
import { prefetch } from "./prefetch.ts";

const sorted = (values: Iterable<unknown>) =>
  Array.from(values, (one) => JSON.stringify(one)).sort();

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** What requests and background work can find out about a state. */
function observed(state: GroupState): unknown {
  const numbers = new Set(
    Array.from(state.cold.objects.all(), ({ number }) => number).filter((n) => n % 3),
  );
  return {
    hash: state.stateHash(),
    buckets: Array.from(state.buckets.records(), ({ id }) => [
      state.listStreams(id, "", undefined, Infinity),
      state.listStreams(id, "", "a", 2),
      ["a", "b", "k"].map((prefix) => measureStreams(state, id, `${id}/${prefix}`, "")),
    ]),
    ranges: sorted([...state.cold.ranges(numbers)].flat()),
    linked: Array.from(
      state.cursorSets.all(),
      ({ id }) => sorted(linkedStreams(state, id, 99).streams),
    ),
  };
}

/** What a leader would expire, trim and fold. */
function dueWork(state: GroupState, nowMs: number): unknown {
  const clock = { nowMs, dateMs: nowMs, dateOf: (ms: number) => ms };
  Array.from(new DueScan(state).load(clock));
  const { cuts } = state.retention.due(state, clock, 999);
  return [state.due(nowMs, 999), cuts, Array.from(state.folds.due, ({ key }) => key)].map(sorted);
}

/** Returns the parked streams that some work looks up. */
function lookupsOf({ streams }: GroupState, work: () => void): Set<string> {
  const keys = new Set<string>(), { peek, has } = streams;
  const parked = new Set(streams.parkedRows().map(({ key }) => key));
  streams.peek = (key) => (keys.add(key), peek.call(streams, key));
  streams.has = (key) => (keys.add(key), has.call(streams, key));
  work();
  Object.assign(streams, { peek, has });
  return keys.intersection(parked);
}

class Twins {
  readonly script = new Script();
  readonly #twin = new Script();
  readonly #random: SimRandom;
  readonly #loading: Set<string>;
  /** How likely a table is finished before the next entry. */
  readonly #pace: number;
  #commit: (() => Promise<void>) | undefined;

  /** @param loading gets the types of the commands that have needed a parked stream */
  constructor(seed: number, loading: Set<string>) {
    this.#random = new SimRandom(seed);
    this.#loading = loading;
    this.#pace = seed % 2 ? 1 : 0.4;
  }

  get parked(): number {
    return this.#twin.state.streams.parked;
  }

  async apply(command: Command | undefined): Promise<void> {
    if (
      command &&
      (command.type === "use_version" || sinceOf(command) <= this.script.state.commandVersion)
    ) {
      this.script.apply(command);
    }
    await this.follow();
  }

  /** Gives the twin the new entries, during an export. */
  async follow(): Promise<void> {
    const twin = this.#twin, { state } = twin, random = this.#random;
    const during = random.chance(0.1)
      ? { hash: state.stateHash(), end: beginExport(state) }
      : undefined;
    for (const { command, index, stampMs, outcome } of this.script.entries.splice(0)) {
      twin.stampMs = stampMs;
      const fetched = lookupsOf(state, () => prefetch(state, command));
      const needed = lookupsOf(
        state,
        () => assert.deepEqual(plain(twin.commit(command, index)), plain(outcome)),
      );
      assert.deepEqual([...needed.difference(fetched)], [], `${command.type} isn't prefetched`);
      if (needed.size > 0) this.#loading.add(command.type);
      this.#commit ??= beginParking(state, () => random.chance(2 * this.#pace));
      if (random.chance(0.2)) await mergeTables(state, random.below(6));
      if (!random.chance(this.#pace)) continue;
      await this.#commit();
      this.#commit = undefined;
    }
    if (during) assert.equal((await during.end()).stateHash(), during.hash);
    const { parked } = state.streams;
    assert.deepEqual(observed(state), observed(this.script.state));
    assert.equal(state.streams.parked, parked, "reading has loaded a stream");
  }

  /** Sometimes restarts the twin, recovers both, or compares what their leaders would do. */
  async disturb(): Promise<void> {
    const both = [this.script, this.#twin], { state } = this.#twin, choice = this.#random.below(30);
    if (choice <= 2) this.#commit = undefined;
    if (choice === 0) {
      for (const one of both) {
        one.state = await beginExport(one.state)({
          formation: `${state.formation}g`,
          recoveredFrom: state.formation,
        });
        one.state.subscriptions.restart(one.state.index);
        one.state.cursorSets.restart();
      }
    } else if (choice <= 2) {
      this.#twin.state = await beginExport(state)();
      for (const use of ["producers", "references"] as const) {
        assert.equal(footprintOf(this.#twin.state)[use], footprintOf(state)[use]);
      }
    } else if (choice <= 6) {
      const nowMs = state.stampMs + 10 ** this.#random.below(8);
      const [expected, found] = await Promise.all(
        both.map(async (one) => dueWork(await beginExport(one.state)(), nowMs)),
      );
      assert.deepEqual(found, expected);
    }
  }
}

Deno.test("a state that parks its streams behaves like one that doesn't", async () => {
  const extra = fc.record({
    features: fc.array(featureStep(), { maxLength: 6 }),
    cold: fc.option(coldStep(), { nil: undefined, freq: 2 }),
    flushes: fc.boolean(),
  });
  const given = fc.noBias(fc.record({
    steps: history(),
    extras: fc.array(extra, { minLength: 64, maxLength: 64 }),
    feature: fc.oneof(
      feature(),
      feature(),
      copyFeature(),
      policyFeature(),
      fc.constant("checkpoints" as const),
    ),
    upgradeAt: fc.constantFrom(0, 0, 0, 5, 15),
    seed: fc.nat(),
  }));
  const loading = new Set<string>();
  const property = fc.property(given, async ({ steps, extras, feature, upgradeAt, seed }) => {
    const twins = new Twins(seed, loading), { script } = twins;
    await twins.apply({ type: "use_version", version: SINCE.parking - 1 });
    for (const [at, { waitMs, command }] of steps.entries()) {
      if (at === upgradeAt) await twins.apply({ type: "use_version", version: SINCE.parking });
      if (at === 2 * upgradeAt) {
        await twins.apply({ type: "use_version", version: SINCE.parkingFoldStates });
        if (seed % 3 === 0) await twins.apply({ type: "use_version", version: SINCE.smallObjects });
      }
      script.stampMs += waitMs;
      await twins.apply(command);
      const { features = [], cold, flushes } = extras[at] ?? {};
      if (flushes) script.flush(1_000);
      for (const choices of features) {
        await twins.apply(featureCommand(script.state, feature, choices));
      }
      if (cold !== undefined) takeColdStep(script, cold);
      await twins.follow();
      await twins.disturb();
    }
  });
  await fc.assert(property, {
    ...isLong ? { numRuns: 3_000 } : { numRuns: 100, seed: 1 },
    endOnFailure: true,
  });
  const expected = "append create delete touch expire repack trim backfill fold copy_step".split(
    " ",
  );
  assert.deepEqual(expected.filter((type) => !loading.has(type)), []);
});

Deno.test("a stream that retention has trimmed is parked, and follows each change of its bucket's fold", async () => {
  const key = "demo/a";
  const folds = ["state-protocol", COMPACTING_FOLD, "yjs"];
  const step = fc.constantFrom(...folds, "none", "none", "append", "store", "trim", "upgrade");
  const commandOf = (state: GroupState, step: string): Command | undefined => {
    const stream = state.streams.get(key) ?? assert.fail(), { incarnation, tail } = stream;
    if (step === "upgrade") return { type: "use_version", version: SINCE.parkingFoldStates };
    if (step === "append") return appendOf(key, "x");
    if (step === "trim") return { type: "trim", cuts: [{ key, incarnation, to: tail }] };
    if (step === "store") {
      const object = { number: state.cold.nextNumber, term: 1, length: 3 },
        fold = state.folds.of(stream)?.version ?? 0;
      return {
        type: "store_state",
        key,
        incarnation,
        fold,
        origin: 0,
        position: tail,
        object,
        digest: "d",
      };
    }
    const settings = {
      fold: step,
      contentType: "a/b",
      takes: "all",
      storeEvery: 3,
      trims: false,
    } as const;
    return {
      type: "fold_bucket",
      bucket: "demo",
      version: state.index,
      settings: step === "none" ? undefined : settings,
      body: undefined,
    };
  };
  const parkedAfter = async (steps: readonly string[], seed: number): Promise<number> => {
    const twins = new Twins(seed, new Set()), { script } = twins;
    await twins.apply({ type: "use_version", version: SINCE.parking });
    await twins.apply(openBucketOf("demo"));
    await twins.apply(createOf(key, { retention: { maxAgeSeconds: 60 } }));
    for (const step of steps) {
      await twins.disturb();
      script.flush(1_000);
      await twins.apply(commandOf(script.state, step));
    }
    return twins.parked;
  };
  const trimmed = [COMPACTING_FOLD, "append", "store", "trim"];
  assert.equal(await parkedAfter(trimmed, 1), 0);
  assert.equal(await parkedAfter([...trimmed, "upgrade"], 1), 1);
  await fc.assert(
    fc.property(
      fc.nat(4),
      fc.array(step, { minLength: 25 }),
      fc.nat(),
      async (first, steps, seed) => {
        await parkedAfter([...trimmed.slice(0, first), ...steps], seed);
      },
    ),
    { numRuns: isLong ? 3_000 : 100 },
  );
});

Deno.test("a parked stream follows when its bucket's fold is replaced, or its state discarded", async () => {
  const keys = ["demo/bytes", "demo/json"];
  const folds = ["latest-by-key", "yjs", ...["a", "b", "c"].map((digit) => digit.repeat(64))];
  const step = fc.noBias(fc.record({
    action: fc.constantFrom(
      ...["bucket", "bucket", "bucket", "own", "disown", "disown", "unused", "upgrade"],
      ...["append", "append", "store", "store", "trim", "trim", "compact", "compact"],
    ),
    key: fc.constantFrom(...keys),
    fold: fc.constantFrom(undefined, ...folds, ...folds.slice(2)),
    trims: fc.constantFrom(false, false, true),
    discards: fc.constantFrom(undefined, undefined, undefined, true),
  }));
  type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;
  const commandOf = (state: GroupState, { action, key, fold, trims, discards }: Step): Command => {
    const stream = state.streams.get(key) ?? assert.fail(), { incarnation, tail } = stream;
    if (action === "upgrade") return { type: "use_version", version: SINCE.smallObjects };
    if (action === "append") return { ...appendOf(key, "1,"), contentType: stream.type.text };
    if (action === "trim") return { type: "trim", cuts: [{ key, incarnation, to: tail }] };
    if (action === "store" || action === "unused") {
      const bound = state.folds.of(stream);
      return {
        ...{ type: "store_state", key, incarnation, position: tail, digest: "d" },
        ...{ fold: bound?.version ?? 0, origin: bound ? originOf(stream, bound) : 0 },
        object: { number: state.cold.nextNumber, term: 1, length: 3 },
        isUnused: action === "unused" || undefined,
        body: state.commandVersion < SINCE.smallObjects || tail % 3 === 0
          ? undefined
          : bodyOf("abc"),
      };
    }
    const takes = fold === "yjs" ? "bytes" : fold === "latest-by-key" ? "json" : "all";
    const settings = fold === undefined || action === "disown"
      ? undefined
      : { fold, contentType: "a/b", takes, storeEvery: 9, trims } as const;
    const isNew = state.commandVersion >= SINCE.replacingFolds;
    const change = { settings, body: undefined, ...isNew && { replaces: true, discards } };
    return action === "bucket"
      ? { type: "fold_bucket", bucket: "demo", version: 0, ...change, isHarmless: isNew }
      : { type: "fold", key, ...change };
  };
  let caughtUp = 0;
  const property = fc.property(
    fc.array(step, { minLength: 40 }),
    fc.nat(),
    async (steps, seed) => {
      const twins = new Twins(seed, new Set()), { script } = twins;
      const retention = { maxAgeSeconds: 60 };
      await twins.apply({ type: "use_version", version: SINCE.replacingFolds - seed % 2 });
      await twins.apply(openBucketOf("demo"));
      await twins.apply(createOf("demo/bytes", { retention }));
      await twins.apply(createOf("demo/json", { retention, contentType: "application/json" }));
      for (const one of steps) {
        await twins.disturb();
        const hasStates = keys.some((key) => script.state.streams.get(key)?.rare?.folded);
        if (one.action === "bucket" && twins.parked === 2 && hasStates) caughtUp++;
        for (
          const action of one.action === "compact" ? ["append", "store", "trim"] : [one.action]
        ) {
          await twins.apply(commandOf(script.state, { ...one, action } as Step));
          script.flush(1_000);
          await twins.follow();
        }
      }
    },
  );
  await fc.assert(property, isLong ? { numRuns: 3_000 } : { numRuns: 50, seed: 1 });
  assert.ok(caughtUp > 10, `only ${caughtUp} changes have met a parked state`);
});
