import assert from "node:assert/strict";
import { storeBackup } from "../../tests/fixtures/stored_backup.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { backupIdAt, manifestKey, readManifest, writeManifest } from "../../storage/backups/mod.ts";
import { type ColdStore, FsColdStore, MemoryColdStore, writeMark } from "../../storage/cold/mod.ts";
import { RecoveryNotes } from "./notes.ts";
import { Recovery } from "./recovery.ts";

const OWN = "ff0000000000000002";
const OLD = "aa0000000000000002";
const OLDER = "bb0000000000000002";
const LATEST = backupIdAt(2_000);

function machine() {
  const clock = new SimClock();
  const random = new SimRandom(5);
  const disk = new SimDisk({ random, clock });
  const shared: ColdStore = new MemoryColdStore();
  const lines: string[] = [];
  const nodeData = {
    record: { id: OWN, members: ["1.a"], unconfirmed: [] },
    directory: "/data",
    journalCount: 1,
    hasStarted: false,
  };
  /** Why a recovery can't begin; "ready" if it can. */
  const look = async (recover: string, more: Record<string, unknown> = {}) => {
    const recovery = Recovery.of({
      config: {
        recover,
        clusterId: "main",
        raftGroupCount: 1,
        newCluster: undefined,
        raftMemory: false,
        coldBackend: "fs",
        coldRoot: undefined,
        ...more,
      },
      nodeData,
      shared: "shared" in more ? undefined : shared,
      io: { clock, random, disk },
      log: (line) => lines.push(line),
    });
    assert.ok(recovery !== undefined);
    return { recovery, problem: await clock.until(recovery.whyNot()) ?? "ready" };
  };
  return { clock, random, disk, shared, nodeData, lines, look };
}

Deno.test("whyNot() finds the latest backup, or says what is missing", async () => {
  const { shared, look } = machine();
  assert.match((await look("latest")).problem, /^memory has no data of a cluster main$/);
  await writeMark(shared, OLD, { clusterId: "main", groupCount: 1 }, true);
  assert.match((await look("latest")).problem, /aa0000000000000002 has no backup$/);
  await storeBackup(shared, OLD, backupIdAt(1_000));
  await storeBackup(shared, OLD, LATEST);
  const names = ["latest", LATEST, `${OLD}/latest`, `s3://b/root/${OLD}/backups/${LATEST}.json`];
  for (const name of names) {
    const { recovery, problem } = await look(name);
    assert.deepEqual([problem, recovery.formation], ["ready", OLD], name);
  }
  assert.match((await look(backupIdAt(3_000))).problem, /there is no such backup/);
  assert.match((await look("latest", { raftGroupCount: 64 })).problem, /--raft-group-count 1$/);
  assert.match((await look("latest", { raftMemory: true })).problem, /leave out --raft-memory/);
  assert.match((await look("latest", { shared: false })).problem, /needs --cold-backend s3/);
});

Deno.test("whyNot() names the choices when there are several clusters", async () => {
  const { shared, look } = machine();
  await storeBackup(shared, OLD, LATEST);
  await storeBackup(shared, OLDER, backupIdAt(1_000));
  const { problem } = await look("latest");
  const ways = [
    `1970-01-01 00:00:02 UTC: --recover ${OLD}/latest --new-cluster ${OLDER}; `,
    `1970-01-01 00:00:01 UTC: --recover ${OLDER}/latest --new-cluster ${OLD}`,
  ];
  assert.ok(problem.endsWith(ways.join("")), problem);
  const { recovery } = await look("latest", { newCluster: OLD });
  assert.equal(recovery.formation, OLDER);
});

Deno.test("backups are found though the small files that name their cluster are missing", async () => {
  const { shared, look } = machine();
  await storeBackup(shared, OLD, LATEST);
  for await (const key of shared.list("clusters/")) await shared.delete(key);
  const { recovery, problem } = await look("latest");
  assert.deepEqual([problem, recovery.formation], ["ready", OLD]);
  await shared.delete(`${OLD}/cluster.json`);
  assert.equal((await look("latest")).problem, "ready");
  assert.match(
    (await look("latest", { clusterId: "other" })).problem,
    /no data of a cluster other/,
  );
});

Deno.test("a folder is recovered once, unless somebody asks for it again", async () => {
  const { disk, random, nodeData, look, clock } = machine();
  const folder = new FsColdStore({ disk, random, root: "/backup" });
  assert.match((await look("/backup")).problem, /neither a backup nor the data of a node/);
  await clock.until(storeBackup(folder, OLD, LATEST));
  const first = await look("/backup");
  assert.equal(first.problem, "ready");
  await clock.until(first.recovery.run(undefined));
  assert.equal((await look("/backup")).problem, "ready", "the same node can begin again");
  nodeData.record = { ...nodeData.record, id: "cc0000000000000002" };
  assert.match((await look("/backup")).problem, new RegExp(`add --new-cluster ${OWN}$`));
  assert.equal((await look("/backup", { newCluster: OWN })).problem, "ready");
});

Deno.test("a recovery takes a higher number than those that its folder or its store knows", async () => {
  const { disk, random, shared, nodeData, look, clock } = machine();
  const folder = new FsColdStore({ disk, random, root: "/backup" }), used: string[] = [];
  await clock.until(storeBackup(folder, OLD, LATEST));
  await storeBackup(shared, OLD, LATEST);
  let last = 0;
  for (let n = 10; n < 30; n++) {
    // Only the store knows some of these, and after it is lost, only the folder knows the others.
    const id = `${n}0000000000000002`, isInStore = n < 20 && n % 2 === 0;
    nodeData.record = { ...nodeData.record, id };
    const options = { newCluster: used.join(), ...n >= 20 && { shared: false } };
    const { recovery } = await look(isInStore ? `${OLD}/latest` : "/backup", options);
    await clock.until(recovery.run(undefined));
    await writeMark(shared, id, { clusterId: "main", groupCount: 1 }, true);
    const notes = isInStore ? RecoveryNotes.inSharedStore(shared) : RecoveryNotes.inFolder(folder);
    const number = await clock.until(notes.numberOf(id)) ?? 0;
    assert.ok(number > last, `${number} after ${last}`);
    last = number;
    used.push(id);
  }
});

Deno.test("a recovery from a damaged backup names those that work", async () => {
  const { shared, look, clock } = machine(),
    [intact, broken] = [1_000, 1_500].map(backupIdAt) as [string, string];
  await storeBackup(shared, OLD, intact);
  const manifest = await readManifest(shared, OLD, intact);
  const groups = manifest.groups.map((group) => ({
    ...group,
    files: group.files.map((file) => ({ ...file, key: file.key.replace("-01-", "-02-") })),
  }));
  for (const id of [broken, LATEST]) await writeManifest(shared, id, { ...manifest, groups });
  const advice = new RegExp(
    `; these backups are intact, the newest first: --recover ${OLD}/${intact}$`,
  );
  await assert.rejects(clock.until((await look("latest")).recovery.run(undefined)), advice);
  await shared.put(manifestKey(OLD, LATEST), 1, [new Uint8Array(1)]);
  assert.match((await look(`${OLD}/latest`)).problem, advice);
  await shared.delete(manifestKey(OLD, intact));
  await assert.rejects(
    clock.until((await look(`${OLD}/${broken}`)).recovery.run(undefined)),
    /no backup in .* is intact/,
  );
});
