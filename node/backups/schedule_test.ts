import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { GroupAccess } from "../../shard/mod.ts";
import { listBackups, statePartKey } from "../../storage/backups/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimBucket } from "../../tests/sim/cold_store.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { Backups } from "./backups.ts";

const MINUTE = 60_000;
const FORMATION = "9b1d4c07";

/** Three nodes of a cluster without data. Only one of them leads group 0. */
function givenNodes() {
  const clock = new SimClock();
  const random = new SimRandom(5);
  const bucket = new SimBucket({ clock, random, latencyMsMax: 10 });
  const lines: string[] = [];
  const given = { leader: 0, isImpaired: false };
  const setup = {
    formation: FORMATION,
    clusterId: "ursula",
    version: "0.0.0",
    intervalMs: 5 * MINUTE,
  };
  const name = { formation: FORMATION, group: 0, index: 0, life: "", random: "ab", part: 0 };
  const state = {
    key: statePartKey(name),
    size: 1,
    sha256: createHash("sha256").update(new Uint8Array(1)).digest("hex"),
  };
  bucket.put(state.key, new Uint8Array(1));
  const step = {
    progress: "done",
    atMs: 0,
    keepsMs: 60 * MINUTE,
    index: 0,
    streams: 0,
    files: [state],
  };
  // Only these two members are used.
  const access = { groupCount: 1, ask: () => ({ step }) } as unknown as GroupAccess;
  const nodes = [0, 1, 2].map((id) => {
    const ask = () => given.leader === id ? {} : { unavailable: "not_leader" };
    const local = { groupCount: 1, ask } as unknown as GroupAccess;
    const store = bucket.open(id, clock);
    const log = (line: string) => void lines.push(line);
    const parts = { access, local, store, users: undefined, setup, clock, random, log };
    return new Backups({ ...parts, failsHere: () => given.isImpaired });
  });
  return {
    clock,
    bucket,
    given,
    lines,
    first: nodes[0] as Backups, // there are three
    ids: () => clock.until(listBackups(bucket.open(9, clock), FORMATION)),
    facts: () => nodes[given.leader]?.facts(),
    [Symbol.dispose]: () => nodes.forEach((node) => node.stop()),
  };
}

Deno.test("backups are made on time while the leader changes once a minute", async () => {
  using nodes = givenNodes();
  const counts: number[] = [];
  await nodes.clock.run(MINUTE / 2);
  for (let minute = 1; minute <= 12; minute++) {
    nodes.given.leader = minute % 3;
    await nodes.clock.run(MINUTE);
    counts.push((await nodes.ids()).length);
  }
  assert.deepEqual(counts, [1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3]);
  assert.deepEqual(nodes.lines, []);
});

Deno.test("facts() names no last backup while the store refuses everything", async () => {
  using nodes = givenNodes();
  nodes.bucket.faults.isDown = true;
  const beganMs = nodes.clock.wallMs();
  for (let minute = 1; minute <= 20; minute++) {
    nodes.given.leader = minute % 3;
    await nodes.clock.run(MINUTE);
    const { lastMs, dueMs, completed } = nodes.facts() ?? {};
    assert.deepEqual([lastMs, dueMs, completed], [undefined, beganMs + MINUTE, 0]);
  }
  assert.match(
    nodes.facts()?.problem ?? "",
    /^the backup failed: s3:\/\/simulated.*nobody answers/,
  );
  nodes.bucket.heal();
  await nodes.clock.run(6 * MINUTE);
  const { lastMs = 0, dueMs = 0, problem } = nodes.facts() ?? {};
  assert.ok(lastMs > beganMs + 20 * MINUTE && dueMs > nodes.clock.wallMs());
  assert.equal(problem, undefined);
});

Deno.test("an operator's request ends once the store is found to fail on this node", async () => {
  using nodes = givenNodes();
  const { clock, first, given } = nodes;
  assert.deepEqual(await clock.until(first.unlessImpaired(() => first.list())), []);
  clock.setTimer(5_000, () => given.isImpaired = true);
  const hanging = first.unlessImpaired(() => new Promise(() => {}));
  await assert.rejects(clock.until(hanging), /only fails on this node; ask another/);
  await assert.rejects(first.unlessImpaired(() => assert.fail("it has run")), /ask another/);
});

Deno.test("backups go on while listings end early, but count as failing and none is removed", async () => {
  using nodes = givenNodes();
  nodes.bucket.faults.listedMax = 1;
  await nodes.clock.run(22 * MINUTE);
  assert.equal(nodes.facts()?.isFailing, true);
  assert.match(nodes.facts()?.problem ?? "", /^cannot remove old backups: .*listing is incomplete/);
  nodes.bucket.heal();
  assert.equal((await nodes.ids()).length, 5);
  await nodes.clock.run(5 * MINUTE);
  assert.deepEqual([nodes.facts()?.isFailing, nodes.facts()?.problem], [false, undefined]);
  assert.equal((await nodes.ids()).length, 3);
});
