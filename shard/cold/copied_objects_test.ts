import assert from "node:assert/strict";
import { beginRecovering, objectKey, olderFormations } from "../../storage/cold/mod.ts";
import { ColdGroup } from "../../tests/fixtures/cold_group.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { RecoveredObjects } from "./copied_objects.ts";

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
