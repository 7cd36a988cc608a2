import assert from "node:assert/strict";
import { givenBackups } from "../../tests/fixtures/backups.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { listBackups, readManifest, readState } from "../../storage/backups/mod.ts";
import { GroupState, newSlab } from "../../stream/mod.ts";

const MINUTE = 60_000;
const STATE = /\/backups\/\d+\/.*\.state$/;

Deno.test("a backup has the state of every group", async () => {
  const node = await givenBackups();
  for (const name of ["a", "b", "c", "d"]) {
    assert.equal((await node.ask("PUT", `/v1/stream/${name}`, `hello ${name}`)).status, 201);
  }
  for (let part = 0; part < 50; part++) {
    assert.equal((await node.ask("POST", "/v1/stream/a", "x".repeat(100_000))).status, 204);
  }
  const id = await node.back();
  const manifest = await node.clock.until(readManifest(node.store, COLD_FORMATION, id));
  assert.equal(manifest.kept, true);
  assert.equal(manifest.cluster_id, "ursula");
  assert.deepEqual(manifest.groups.map(({ group }) => group), [0, 1]);
  assert.equal(manifest.groups.reduce((sum, { streams }) => sum + streams, 0), 4);
  for (const group of manifest.groups) {
    const pieces = await node.clock.until(Array.fromAsync(readState(node.store, group)));
    const options = { group: group.group, formation: COLD_FORMATION, allocate: newSlab };
    const state = await GroupState.import(pieces, options);
    assert.equal(state.stateHash(), node.groups[group.group]?.state.stateHash());
    assert.equal(state.index, group.index);
  }
  // Large states are cut into several files, and have one more for their index.
  assert.deepEqual(manifest.groups.map(({ files }) => files.length).sort(), [1, 4]);
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("backups are made regularly, and the last three stay", async () => {
  const node = await givenBackups({ intervalMs: 5 * MINUTE });
  await node.clock.run(2 * MINUTE);
  assert.equal((await node.clock.until(listBackups(node.store, COLD_FORMATION))).length, 1);
  const states = node.bucket.keys().filter((key) => STATE.test(key));
  assert.equal(states.length, 2);
  for (let round = 0; round < 5; round++) {
    await node.show();
    await node.clock.run(5 * MINUTE);
  }
  assert.equal((await node.clock.until(listBackups(node.store, COLD_FORMATION))).length, 3);
  // Nothing has changed.
  assert.deepEqual(node.bucket.keys().filter((key) => STATE.test(key)), states);
  assert.deepEqual(node.lines, []);
  await node.close();
});

Deno.test("changed groups are saved again, and states that no backup names are deleted", async () => {
  const timing = { showMs: MINUTE, rememberedMs: 10 * MINUTE, backupMs: 2 * MINUTE };
  const node = await givenBackups({ intervalMs: MINUTE / 2, timing });
  assert.equal((await node.ask("PUT", "/v1/stream/a", "")).status, 201);
  const counts: number[] = [];
  for (let round = 0; round < 16; round++) {
    assert.equal((await node.ask("POST", "/v1/stream/a", "more")).status, 204);
    await node.show();
    await node.clock.run(MINUTE / 2);
    counts.push(node.bucket.keys().filter((key) => STATE.test(key)).length);
  }
  // The other group is saved once.
  assert.deepEqual(counts.slice(1, 4), [2, 3, 4]);
  assert.ok(Math.max(...counts) <= 8, `${counts}`);
  assert.deepEqual(node.lines, []);
  await node.close();
});

Deno.test("a backup that fails is logged once, and retried long before the next interval", async () => {
  const node = await givenBackups({ intervalMs: 5 * MINUTE });
  assert.equal((await node.ask("PUT", "/v1/stream/a", "")).status, 201);
  await node.clock.run(2 * MINUTE);
  assert.equal((await node.ask("POST", "/v1/stream/a", "more")).status, 204);
  node.bucket.faults.isFull = true;
  await node.clock.run(5 * MINUTE);
  assert.equal(node.lines.length, 1, node.lines.join("\n"));
  assert.match(node.lines[0] ?? "", /the backup failed: .*no room; the next one is due in 5 s/);
  node.bucket.heal();
  await node.show();
  await node.clock.run(MINUTE);
  assert.equal((await node.clock.until(listBackups(node.store, COLD_FORMATION))).length, 2);
  assert.equal(node.lines.length, 1, node.lines.join("\n"));
  assert.deepEqual(node.backups.facts().failed, 4);
  await node.close();
});

Deno.test("states of failed backups are deleted, even if no later backup works", async () => {
  const timing = { showMs: MINUTE, rememberedMs: 10 * MINUTE, backupMs: 5 * MINUTE };
  // No backup is complete within a millisecond.
  const node = await givenBackups({ intervalMs: MINUTE, timing, cold: { keepsMs: 1 } });
  const states = () => node.bucket.keys().filter((key) => STATE.test(key));
  await node.clock.run(2 * MINUTE);
  const [first = "none"] = states();
  for (let minute = 0; minute < 30; minute++) {
    await node.show();
    await node.clock.run(MINUTE);
  }
  assert.ok(node.backups.facts().failed > 25);
  assert.equal(node.backups.facts().completed, 0);
  assert.ok(!states().includes(first), first);
  await node.close();
});

Deno.test("a request that is repeated after a lost response gets the same backup", async () => {
  const node = await givenBackups();
  const first = node.backups.begin();
  assert.equal(node.backups.begin().id, first.id);
  await node.clock.run(10_000);
  const same = node.backups.begin();
  assert.deepEqual([same.id, same.state], [first.id, "done"]);
  assert.equal(node.backups.operation(first.id)?.done, 2);
  // The client knows the result now, so it wants another one.
  assert.notEqual(node.backups.begin().id, first.id);
  await node.close();
});
