import assert from "node:assert/strict";
import { beginRecovering, ColdMove, objectKey, olderFormations } from "../../storage/cold/mod.ts";
import { ColdGroup } from "../../tests/fixtures/cold_group.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import type { Peers } from "../rpc/peers.ts";
import { MovedObjects, RecoveredObjects } from "./copied_objects.ts";

const SCOPE = { formation: COLD_FORMATION, group: 0 };

Deno.test("the old folder of a recovered cluster is needed until the new one has all objects", async () => {
  const cold = await ColdGroup.open({ isShared: true });
  const { store } = cold;
  const keys: string[] = [];
  for (const name of ["a", "b", "c"]) {
    await cold.append(`demo/${name}`, "hello");
    const [number] = await cold.flush();
    const object = cold.group.state.cold.objects.get(number) ?? assert.fail();
    keys.push(objectKey({ ...SCOPE, ...object }));
  }
  await beginRecovering(store, SCOPE, ["old"]);
  // The store normally finds it in the old folder.
  const [key = ""] = keys;
  const size = (await store.stat(key))?.size ?? 0;
  const bytes = await store.stored.get(key, 0, size);
  await store.stored.delete(key);
  const job = new RecoveredObjects(cold.parts);
  await cold.runJobsFor(10_000, 1_000, job);
  assert.deepEqual(job.neededFormations, ["old"]);
  assert.deepEqual(await olderFormations(store, COLD_FORMATION), ["old"]);
  await store.put(key, size, [bytes]);
  await cold.runJobsFor(70_000, 1_000, job);
  assert.deepEqual(job.neededFormations, []);
  assert.deepEqual(await olderFormations(store, COLD_FORMATION), []);
  await job.stop();
});

/** A group with one object, whose cluster moves to another store. Node 2 is the other node. */
async function givenMove() {
  const setup = { move: { to: { kind: "memory" }, id: "target", groupCount: 1 } } as const;
  const cold = await ColdGroup.open({ isShared: true, setup });
  await cold.append("demo/a", "hello");
  await cold.flush();
  const target = new GivenStore(true);
  const move = new ColdMove(target, COLD_FORMATION);
  /** Where node 2 says that it stores objects; undefined while it is down. */
  const other: { coldStore: string | undefined } = { coldStore: "target" };
  const peer = () => other.coldStore === undefined ? undefined : other;
  const peers = { peer } as unknown as Peers; // the only part that is used
  const job = new MovedObjects(cold.parts, move, { peers, nodes: () => [2] });
  const { signal } = new AbortController();
  /** Lets the job work, and returns the groups that the target calls complete. */
  const run = async () => {
    await cold.runJobsFor(6_000, 1_000, job);
    return [...await move.groupsDone(signal)];
  };
  return { cold, target, move, other, signal, run, [Symbol.asyncDispose]: () => job.stop() };
}

Deno.test("a group has only moved once all nodes use the target, and it has all objects", async () => {
  await using given = await givenMove();
  const { cold, target, other, run } = given;
  other.coldStore = "old";
  assert.deepEqual(await run(), []);
  other.coldStore = "target";
  assert.deepEqual(await run(), [0]);
  const [key = ""] = await cold.store.keys();
  assert.ok(target.done.includes(key));
  other.coldStore = "old";
  assert.deepEqual(await run(), [], "new objects may only be in the old store");
});

Deno.test("a group hasn't moved if a node has gone while its objects were copied", async () => {
  await using given = await givenMove();
  const { target, other, run } = given;
  const upload = target.hold("put");
  assert.deepEqual(await run(), []);
  other.coldStore = undefined;
  upload.release();
  assert.deepEqual(await run(), []);
  other.coldStore = "target";
  assert.deepEqual(await run(), [0]);
});

Deno.test("a move that begins again doesn't rely on what an earlier one has copied", async () => {
  await using given = await givenMove();
  const { move, signal, run } = given;
  assert.deepEqual(await run(), [0]);
  await move.begin(signal);
  assert.deepEqual([...await move.groupsDone(signal)], []);
});
