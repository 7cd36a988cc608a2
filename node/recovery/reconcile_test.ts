import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import { Buckets } from "../streams/buckets.ts";
import { Forks } from "../streams/forks.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { groupOf } from "../../shard/mod.ts";
import { newSlab } from "../../stream/hot/log.ts";
import { applyReconciliation, reconcile } from "../../stream/export/reconcile.ts";
import { type SharedTables, sharedTables } from "../../stream/export/shared_tables.ts";
import { GroupState } from "../../stream/state.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";

const GROUPS = 3;
const BUCKETS = ["one", "two"];
const KEYS = BUCKETS.flatMap((bucket) =>
  [0, 1, 2].map((group) => keyIn(group, GROUPS, `${bucket}/s`))
);

/** A change that somebody makes, and after how many of its commands groups are backed up. */
interface Step {
  readonly change: "create_bucket" | "delete_bucket" | "create" | "fork" | "delete";
  readonly key: number;
  readonly source: number;
  readonly captures: readonly { readonly after: number; readonly group: number }[];
}

const step: fc.Arbitrary<Step> = fc.record({
  change: fc.oneof(
    { weight: 6, arbitrary: fc.constant("fork" as const) },
    { weight: 4, arbitrary: fc.constant("delete" as const) },
    { weight: 1, arbitrary: fc.constantFrom("create", "create_bucket", "delete_bucket") },
  ),
  key: fc.nat(KEYS.length - 1),
  source: fc.nat(2),
  captures: fc.array(fc.record({ after: fc.nat(4), group: fc.nat(GROUPS - 1) }), { maxLength: 3 }),
});

/** The fork of a fork is deleted, and only one of its groups is backed up after that. */
const ENDING: Step[] = [
  { change: "fork", key: 2, source: 0, captures: [] },
  { change: "fork", key: 5, source: 2, captures: [] },
  { change: "delete", key: 2, source: 0, captures: [] },
  {
    ...{ change: "delete", key: 5, source: 0 },
    captures: [{ after: 0, group: 0 }, { after: 3, group: 2 }],
  },
  { change: "fork", key: 0, source: 0, captures: [] },
];

/** Carries out the steps, and returns each group as it was backed up last. */
async function backUp(steps: readonly Step[]): Promise<GroupState[]> {
  const { clock, shard, open } = await givenShard({ groupCount: GROUPS });
  const access = new LossyAccess(shard, clock);
  const buckets = new Buckets(access, clock);
  const forks = new Forks(access, clock);
  const streams = streamsOf(access, clock, buckets, forks);
  const exports = new Map<number, Uint8Array[]>();
  const capture = (group: number) => {
    exports.set(group, [...shard.group(group).state.export()]);
  };
  for (const bucket of BUCKETS) await clock.until(buckets.create(bucket));
  for (const key of KEYS.slice(0, 2)) await clock.until(streams.create(createOf(key), "refuse"));
  for (let group = 0; group < GROUPS; group++) capture(group);
  for (const { change, key: at, source, captures } of steps) {
    let sent = 0;
    access.loses = () => {
      for (const { after, group } of captures) if (after === sent) capture(group);
      sent++;
      return false;
    };
    const key = KEYS[at] ?? "";
    const [bucket = ""] = key.split("/");
    const fork = { source: KEYS[source] ?? "", subOffset: 0 };
    if (change === "create_bucket") await clock.until(buckets.create(bucket));
    else if (change === "delete_bucket") await clock.until(buckets.delete(bucket));
    else if (change === "delete") await clock.until(streams.delete({ type: "delete", key }));
    else {
      const more = change === "fork" ? { fork } : {};
      await clock.until(streams.create(createOf(key, more), "refuse"));
    }
  }
  await clock.until(open.stop());
  return await Promise.all(Array.from({ length: GROUPS }, (_, group) => {
    const options = { group, formation: "f0000000", allocate: newSlab };
    return GroupState.import(exports.get(group) ?? [], options);
  }));
}

const homeOf = (name: string) => groupOf(name, GROUPS);

function settle(states: readonly GroupState[]): SharedTables[] {
  const changes = reconcile(states.map(sharedTables), homeOf);
  for (const [group, state] of states.entries()) {
    const change = changes[group];
    if (change !== undefined) applyReconciliation(state, change);
  }
  return states.map(sharedTables);
}

Deno.test("reconcile() makes groups agree that were backed up at different moments", async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 1, maxLength: 12 }), async (steps) => {
      const states = await backUp(steps);
      const all = settle(states);
      for (const id of BUCKETS) {
        const home = states[homeOf(id)]?.bucket(id);
        const phase = home?.phase ?? "closed";
        // The home knows of each group that has the bucket.
        const members = home?.groups ?? (phase === "open" ? [0, 1, 2] : []);
        const open = [0, 1, 2].filter((group) => states[group]?.bucket(id)?.phase === "open");
        const isKnown = open.every((group) => members.includes(group) || group === homeOf(id));
        assert.ok(isKnown && (phase === "open" || open.length === 0), `${id} is open in ${open}`);
        const streams = states.reduce((sum, state) => sum + (state.bucket(id)?.streams ?? 0), 0);
        assert.ok(streams === 0 || phase === "open", `${id} has ${streams} streams`);
        const version = Math.max(...states.map(({ buckets }) => buckets.versionOf(id)));
        assert.ok((states[homeOf(id)]?.index ?? 0) * 2 > version - 2);
        assert.deepEqual(states.map((state) => state.bucket(id)?.intent), [
          undefined,
          undefined,
          undefined,
        ]);
      }
      for (const { key, target, token, linked } of all.flatMap(({ paths }) => paths)) {
        assert.ok(linked, `${key} is only reserved`);
        // A fork can end because its last own fork is removed. Then its group removes the link later.
        const isEnding = all[target]?.ended.some((one) => one.key === key && one.token === token);
        const isFound = states[target]?.linkOf(key)?.token === token;
        assert.ok(isFound || isEnding, `the link of ${key} leads nowhere`);
        assert.equal(states[homeOf(key)]?.streams.has(key), false, `${key} has a stream, too`);
      }
      for (const { key, home, token } of all.flatMap(({ forks }) => forks)) {
        const { softDeleted = false } = states.find((state) => state.linkOf(key)?.token === token)
          ?.streams.get(key) ?? {};
        const isReachable = states[home]?.paths.get(key)?.token === token;
        assert.ok(isReachable || softDeleted, `no path leads to the fork ${key}`);
      }
      const again = reconcile(all, homeOf);
      assert.deepEqual(again.flatMap(({ buckets, links }) => [...buckets, ...links]), []);
    }),
    { numRuns: isLong ? 500 : 50, examples: [[ENDING]] },
  );
});
