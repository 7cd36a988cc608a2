import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { type GivenBackups, givenBackups } from "../../tests/fixtures/backups.ts";

const MINUTE = 60_000;
const STATE = /\.state$/;
const OBJECT = /\/\d+\/\d+-\d+\.object$/;
/** Everything that takes hours takes minutes here. */
const TIMING = { showMs: MINUTE, rememberedMs: 60 * MINUTE, backupMs: 2 * MINUTE };

/** A node that moves all data to objects, and looks for unused ones every few seconds. */
async function given(intervalMs = 0): Promise<GivenBackups> {
  const node = await givenBackups({
    intervalMs,
    timing: TIMING,
    cold: {
      flushMinHotBytes: 1,
      keepsMs: 2 * MINUTE,
      timing: { sweepMs: 5_000, listMs: 10_000, mergeMs: 5_000, underWayMs: MINUTE },
    },
  });
  // The store counts seconds, and what was made in the first ones may be from an earlier life.
  await node.clock.run(5_000);
  return node;
}

async function pass(node: GivenBackups, minutes: number): Promise<void> {
  for (let minute = 0; minute < minutes; minute++) {
    await node.clock.run(MINUTE);
    await node.show();
  }
}

function objectsOf(node: GivenBackups): string[] {
  return node.bucket.keys().filter((key) => OBJECT.test(key));
}

/** Writes a stream, and waits until it is in an object. */
async function write(node: GivenBackups, name: string): Promise<string[]> {
  const before = objectsOf(node);
  const incompressible = new Uint8Array(randomBytes(100_000));
  assert.equal((await node.ask("PUT", `/v1/stream/${name}`, incompressible)).status, 201);
  await node.clock.run(5_000);
  const added = objectsOf(node).filter((key) => !before.includes(key));
  assert.equal(added.length, 1);
  return added;
}

async function verify(node: GivenBackups, id: string): Promise<readonly string[]> {
  const begun = await node.clock.until(node.backups.verify(id));
  assert.ok(begun !== undefined);
  for (;;) {
    await node.clock.run(100);
    const { state, problems, error } = node.backups.operation(begun.id) ?? {};
    assert.notEqual(state, "failed", error);
    if (problems !== undefined) return problems;
  }
}

Deno.test("objects of a kept backup stay until it is deleted", async () => {
  const node = await given();
  const before = await write(node, "before");
  const id = await node.back();
  await node.clock.run(5_000);
  const after = await write(node, "after");
  for (const name of ["before", "after"]) {
    assert.equal((await node.ask("DELETE", `/v1/stream/${name}`)).status, 204);
  }
  await pass(node, 30);
  assert.deepEqual(objectsOf(node), before, `${after} is in no backup`);
  assert.deepEqual(await verify(node, id), []);
  assert.equal(await node.clock.until(node.backups.remove(id)), true);
  await pass(node, 30);
  assert.deepEqual(objectsOf(node), []);
  assert.deepEqual(node.lines, []);
  await node.close();
});

Deno.test("objects go when later backups have replaced those that name them", async () => {
  const node = await given(MINUTE);
  await write(node, "a");
  await pass(node, 5);
  assert.equal((await node.ask("DELETE", "/v1/stream/a")).status, 204);
  await pass(node, 3);
  assert.equal(objectsOf(node).length, 1);
  await pass(node, 30);
  assert.deepEqual(objectsOf(node), []);
  assert.deepEqual(node.lines, []);
  await node.close();
});

Deno.test("a node says so if it has a retention, but makes no backups", async () => {
  const backups = {
    formation: "f0",
    clusterId: "a",
    version: "0",
    intervalMs: 0,
    retentionMs: 1e9,
  };
  const node = await givenBackups({ setup: { backups } });
  assert.match(node.lines.join(), /--backup-retention has no effect/);
  await node.close();
});

Deno.test("verify() names each file that is damaged or missing", async () => {
  const node = await given();
  const objects: string[] = [];
  for (const name of ["a", "b", "c", "d", "e"]) objects.push(...await write(node, name));
  const groupOf = (key: string) => key.replace("backups/", "").split("/")[1];
  const group = ["0", "1"].find((id) => objects.filter((key) => groupOf(key) === id).length > 2);
  const id = await node.back();
  assert.deepEqual(await verify(node, id), []);
  // What a damaged state refers to is unknown, so this is the other group's.
  const isState = (key: string) => STATE.test(key) && groupOf(key) !== group;
  const state = node.bucket.keys().find(isState) ?? "";
  const [rotten = "", missing = ""] = objects.filter((key) => groupOf(key) === group);
  for (const [key, at] of [[rotten, 70_000], [state, 10]] as const) {
    const bytes = node.bucket.content(key)?.slice() ?? new Uint8Array();
    bytes[at] = (bytes[at] ?? 0) ^ 1;
    node.bucket.put(key, bytes);
  }
  node.bucket.delete(missing);
  const problems = await verify(node, id);
  const about = (key: string) => problems.filter((problem) => problem.includes(key)).join();
  assert.match(about(state), /the checksum is wrong/);
  assert.match(about(rotten), /damaged at byte 65664: the checksum of a block is wrong/);
  assert.match(about(missing), /no such object/);
  assert.equal(problems.length, 3);
  await node.close();
});
