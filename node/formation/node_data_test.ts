import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { replaceFile } from "../../storage/identity.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { configFromInput } from "../config/mod.ts";
import { type NodeData, type NodeDataConfig, openNodeData } from "./node_data.ts";

const CONFIG: NodeDataConfig = {
  raftMemory: false,
  dataDir: "/data",
  cores: 8,
  raftGroupCount: 64,
  clusterId: "ursula",
  fsync: "always",
  nodeId: 1,
  cluster: configFromInput({}, { cores: 8 }).cluster,
};

/** Node 1 of three. */
const CLUSTER: Partial<NodeDataConfig> = configFromInput(
  {
    nodeId: 1,
    raftPeers: ["1=http://a:1", "2=http://b:1", "3=http://c:1"],
    dataDir: "/data",
    cores: 8,
  },
  { cores: 8 },
);
const FORMED = { id: "f0f0f0f0f0f0f0f0", unconfirmed: ["2.b"] };

function machine() {
  const random = new SimRandom(7);
  let disk = new SimDisk({ random });
  const lines: string[] = [];
  return {
    lines,
    get disk() {
      return disk;
    },
    /** Ends the process. With `power`, the machine loses power. Locks are released. */
    die(power = false) {
      disk = power ? disk.crash() : disk.kill();
    },
    open(more: Partial<NodeDataConfig> = {}, boot = "boot 1"): Promise<NodeData> {
      return openNodeData(
        { ...CONFIG, ...more },
        { random, disk },
        boot,
        (line) => lines.push(line),
      );
    },
  };
}

function namesOf({ formation, member, journalCount }: NodeData) {
  return { formation, member, journalCount };
}

Deno.test("openNodeData() makes an identity when there is none, and finds it again", async () => {
  const at = machine();
  const first = await at.open();
  assert.match(first.formation, /^[0-9a-f]{8}$/);
  assert.match(first.member, /^1\.[0-9a-f]{16}$/);
  assert.deepEqual([first.directory, first.journalCount, first.hasStarted], ["/data", 2, false]);
  await first.started();
  await first.close();
  const second = await at.open({ cores: 20 });
  assert.deepEqual(namesOf(second), namesOf(first), "journals are only added on request");
  assert.equal(second.hasStarted, true);
});

Deno.test("openNodeData() makes no more journals than there are groups", async () => {
  assert.equal((await machine().open({ cores: 16, raftGroupCount: 3 })).journalCount, 3);
});

Deno.test("openNodeData() keeps a second process off, until the directory is given back", async () => {
  const at = machine();
  const first = await at.open();
  await assert.rejects(at.open(), /another process/);
  first.release();
  const second = await at.open();
  await second.close();
  (await at.open()).release();
});

Deno.test("openNodeData() refuses another cluster's data, or another number of groups", async () => {
  const at = machine();
  // A first start can fail because of them, and then be repeated with others.
  await (await at.open({ clusterId: "another", raftGroupCount: 8 })).close();
  const first = await at.open();
  await first.started();
  await first.close();
  await assert.rejects(at.open({ clusterId: "another" }), /cluster id ursula/);
  await assert.rejects(at.open({ raftGroupCount: 32 }), /group count 64/);
  await (await at.open()).close();
});

Deno.test("openNodeData() doesn't recover into a journal that has lost its identity", async () => {
  const at = machine();
  await at.disk.makeDirectory("/data/journal");
  await at.disk.open("/data/journal/file", { create: true });
  // The journal's entries would be replayed on top of the backup.
  await assert.rejects(at.open({ recover: "/backup" }), {
    message: /^\/data\/identity.json: is missing, but the directory has data; put the file back/,
  });
  assert.deepEqual(at.disk.paths(), ["/data/journal/file", "/data/lock"]);
  await at.disk.remove("/data/journal/file");
  await (await at.open({ recover: "/backup" })).close();
});

for (const folder of ["journal", "snapshots/1"]) {
  Deno.test(`openNodeData() refuses ${folder} without an identity, and its advice works`, async () => {
    const at = machine();
    const first = await at.open();
    await at.disk.makeDirectory(`/data/${folder}`);
    (await at.disk.open(`/data/${folder}/file`, { create: true })).close();
    await first.started();
    await first.close();
    // A single node of an older release has no copy.
    await at.disk.remove("/data/identity.copy.json");
    await assert.rejects(at.open({ raftGroupCount: 8 }), /start it with --raft-group-count 64/);
    await at.disk.remove("/data/identity.json");
    for (const raftGroupCount of [8, 64]) {
      await assert.rejects(
        at.open({ raftGroupCount }),
        /copy \/data\/identity.copy.json to \/data\/identity.json, .* --raft-group-count 64/,
      );
    }
    await at.disk.rename("/data/identity.copy.json", "/data/identity.json");
    const again = await at.open();
    assert.deepEqual([namesOf(again), again.hasStarted], [namesOf(first), true]);
  });
}

Deno.test("openNodeData() starts where a first start was killed before it had an identity", async () => {
  const at = machine();
  await at.disk.makeDirectory("/data/journal/lost+found");
  await at.disk.makeDirectory("/data/snapshots/0");
  (await at.disk.open("/data/identity.json.new", { create: true })).close();
  assert.equal((await at.open()).hasStarted, false);
});

Deno.test("openNodeData() keeps to the cold backend that the data may refer to", async () => {
  const at = machine();
  await (await at.open({ coldBackend: "fs" })).close();
  const second = await at.open({ coldBackend: "s3" });
  await second.refersTo("s3");
  at.die(true);
  for (const coldBackend of ["fs", "none"] as const) {
    await assert.rejects(at.open({ coldBackend }), {
      name: "IdentityMismatch",
      message: "/data/identity.json: has data in the cold backend s3, but this node was " +
        `started with ${coldBackend}`,
    });
  }
  const third = await at.open({ coldBackend: "s3" });
  await third.refersTo("s3");
  await third.close();
});

Deno.test("openNodeData() takes a first start that was cut off for one that is still to come", async () => {
  for (const fsync of ["always", "never"] as const) {
    for (const power of [false, true]) {
      const at = machine();
      const first = await at.open({ fsync });
      at.die(power);
      const boot = power ? "boot 2" : "boot 1";
      const second = await at.open({ fsync }, boot);
      assert.equal(second.hasStarted, false, `fsync ${fsync}`);
      assert.deepEqual(namesOf(second), namesOf(first));
      await second.started();
      at.die();
      assert.equal((await at.open({ fsync }, boot)).hasStarted, true);
    }
  }
});

Deno.test("openNodeData() refuses when unsynced writes may be lost with the machine", async () => {
  const never = { fsync: "never" } as const;
  const at = machine();
  await (await at.open(never)).started();
  at.die();
  await (await at.open(never)).started();
  at.die(true);
  await assert.rejects(at.open(never, "boot 2"), /acknowledged writes may be missing/);
  await assert.rejects(at.open({}, "boot 2"), /acknowledged writes may be missing/);
  const mixed = machine();
  await (await mixed.open(never)).started();
  mixed.die();
  await mixed.open();
  mixed.die(true);
  await assert.rejects(mixed.open({}, "boot 2"), /acknowledged writes may be missing/);
});

Deno.test("openNodeData() warns about unsynced writes if it can't detect a reboot", async () => {
  const at = machine();
  await (await at.open({ fsync: "never" }, "")).started();
  assert.equal(at.lines.length, 0);
  at.die();
  assert.equal((await at.open({ fsync: "never" }, "")).hasStarted, true);
  assert.match(at.lines.join(), /boot id.*writes may be missing/);
});

Deno.test("openNodeData() trusts unsynced writes when the run ended in good order", async () => {
  const at = machine();
  const nodeData = await at.open({ fsync: "never" });
  await nodeData.started();
  await nodeData.close();
  assert.equal((await at.open({ fsync: "never" }, "boot 2")).hasStarted, true);
});

Deno.test("openNodeData() trusts a run that synced, whatever became of the machine", async () => {
  const at = machine();
  await (await at.open()).started();
  at.die(true);
  assert.equal((await at.open({}, "boot 2")).hasStarted, true);
});

Deno.test("openNodeData() gives the lock back when it refuses", async () => {
  const at = machine();
  await (await at.open()).close();
  await assert.rejects(at.open({ nodeId: 2 }));
  at.disk.failAt("sync", 1);
  await assert.rejects(at.open());
  await (await at.open()).close();
});

Deno.test("openNodeData() in memory touches no disk, and is another member every time", async () => {
  const at = machine();
  const [one, two] = [await at.open({ raftMemory: true }), await at.open({ raftMemory: true })];
  assert.notEqual(one.formation, two.formation);
  assert.notEqual(one.member, two.member);
  assert.deepEqual([one.directory, one.hasStarted, one.journalCount], [undefined, false, 2]);
  await one.started();
  await one.close();
  two.release();
  assert.deepEqual(at.disk.paths(), []);
});

Deno.test("openNodeData() names a single node's id as configured, and its cluster after itself", async () => {
  const at = machine();
  const nodeData = await at.open({ nodeId: 7 });
  assert.match(nodeData.member, /^7\.[0-9a-f]{16}$/);
  assert.deepEqual(nodeData.record?.members, [nodeData.member]);
  assert.deepEqual(nodeData.founders, [nodeData.member]);
  await nodeData.close();
  await assert.rejects(at.open(), /node id 7, but this node was started with 1; .*--join/);
});

Deno.test("openNodeData() leaves a node of several empty until it adopts a formation", async () => {
  const at = machine();
  const first = await at.open(CLUSTER);
  assert.deepEqual([first.record, first.formation, first.founders], [undefined, "", []]);
  await first.close();
  const second = await at.open(CLUSTER);
  assert.equal(second.hasStarted, false, "nothing is there that could be missing");
  assert.equal(second.member, first.member);
  const members = [second.member, "2.b"];
  await second.adopt({ ...FORMED, members });
  assert.deepEqual([second.formation, second.founders], ["f0f0f0f0", members]);
  at.die(true);
  const third = await at.open(CLUSTER, "boot 2");
  assert.deepEqual(third.record, { ...FORMED, members });
  assert.equal(third.hasStarted, false);
  await third.adopt({ ...FORMED, members, unconfirmed: [] });
  await assert.rejects(
    third.adopt({ ...FORMED, id: "other", members }),
    /formation f0f0f0f0f0f0f0f0/,
  );
  await third.started();
  await third.close();
  const fourth = await at.open(CLUSTER);
  assert.deepEqual([fourth.record?.unconfirmed, fourth.hasStarted], [[], true]);
});

Deno.test("openNodeData() has no founders where the cluster formed without this member", async () => {
  const nodeData = await machine().open({ ...CLUSTER, raftMemory: true });
  assert.equal(nodeData.record, undefined);
  await nodeData.adopt({ ...FORMED, members: ["1.a", "2.b"] });
  assert.deepEqual([nodeData.formation, nodeData.founders], ["f0f0f0f0", []]);
});

Deno.test("NodeData writes one change after the other when they come together", async () => {
  const at = machine();
  const nodeData = await at.open(CLUSTER);
  const members = [nodeData.member, "2.b"];
  const adopting = nodeData.adopt({ ...FORMED, members });
  const confirming = nodeData.adopt({ ...FORMED, members, unconfirmed: [] });
  const starting = nodeData.started();
  await Promise.all([adopting, confirming, starting, nodeData.close()]);
  const next = await at.open(CLUSTER);
  assert.deepEqual([next.record, next.hasStarted], [{ ...FORMED, members, unconfirmed: [] }, true]);
});

Deno.test("NodeData.adopt() leaves the old identity or the new one when it fails", async () => {
  for (const operation of ["write", "sync", "rename"] as const) {
    const at = machine();
    const nodeData = await at.open(CLUSTER);
    at.disk.failAt(operation, 1);
    const members = [nodeData.member, "2.b"];
    await assert.rejects(nodeData.adopt({ ...FORMED, members }));
    assert.equal(nodeData.record, undefined);
    nodeData.release();
    await assert.rejects(nodeData.adopt({ ...FORMED, members }), /already released/);
    assert.equal((await at.open(CLUSTER)).record, undefined);
  }
});

Deno.test("openNodeData() lets a single node get peers, but not lose them", async () => {
  const alone = machine();
  const single = await alone.open();
  await single.close();
  assert.equal((await alone.open(CLUSTER)).member, single.member);
  const several = machine();
  const nodeData = await several.open(CLUSTER);
  await nodeData.adopt({ ...FORMED, members: [nodeData.member, "2.b"] });
  await nodeData.close();
  await assert.rejects(
    several.open(),
    /belongs to a node of a cluster, but .* started without peers/,
  );
});

Deno.test("openNodeData() trusts an empty node of several, and one that formed no further", async () => {
  const never = { ...CLUSTER, fsync: "never" } as const;
  const at = machine();
  const first = await at.open(never);
  at.die(true);
  const empty = await at.open(never, "boot 2");
  assert.equal(empty.member, first.member, "an empty node has nothing to lose");
  await empty.adopt({ ...FORMED, members: [empty.member, "2.b"] });
  at.die();
  const same = await at.open(never, "boot 2");
  assert.equal(same.record?.id, FORMED.id);
  at.die(true);
  const anew = await at.open(never, "boot 3");
  assert.notEqual(anew.member, same.member, "it may have voted before its start was at its end");
});

Deno.test("openNodeData() starts a cluster's node anew when unsynced writes may be lost", async () => {
  const never = { ...CLUSTER, fsync: "never" } as const;
  /** A node with data whose machine loses power. */
  const lost = async () => {
    const at = machine();
    const nodeData = await at.open(never);
    await nodeData.adopt({ ...FORMED, members: [nodeData.member, "2.b"] });
    for (const folder of ["/data/journal", "/data/snapshots/1"]) {
      await at.disk.makeDirectory(folder);
      const file = await at.disk.open(`${folder}/file`, { create: true });
      await file.sync();
      await at.disk.syncDirectory(folder);
    }
    await nodeData.started();
    at.die(true);
    return { at, old: nodeData };
  };
  const { at, old } = await lost();
  const anew = await at.open(never, "boot 2");
  assert.notEqual(anew.storeId, old.storeId);
  assert.deepEqual([anew.record, anew.hasStarted, anew.nodeId], [undefined, false, 1]);
  const into = `/data/lost-${old.storeId}`;
  assert.deepEqual(at.disk.paths(), [
    "/data/identity.json",
    "/data/identity.json.new",
    "/data/lock",
    `${into}/identity.json`,
    `${into}/journal/file`,
    `${into}/snapshots/1/file`,
  ]);
  assert.match(
    at.lines.join(),
    /acknowledged writes may be missing; this node starts without data/,
  );
  // Whenever the power fails, the next start doesn't take the old data for complete.
  for (let steps = 0; steps < 40; steps++) {
    const { at, old } = await lost();
    const opening = at.open(never, "boot 2");
    opening.catch(() => {});
    for (let step = steps; step > 0; step--) await Promise.resolve();
    at.die(true);
    const anew = await at.open(never, "boot 3");
    assert.notEqual(anew.storeId, old.storeId, `after ${steps} steps`);
    assert.equal(anew.record, undefined);
    const left = at.disk.paths().filter((path) => /^\/data\/(?:journal|snapshots)/.test(path));
    assert.deepEqual(left, [], `after ${steps} steps`);
  }
});

for (const fsync of ["always", "never"] as const) {
  Deno.test(`a data directory opens and closes on a full disk, with fsync ${fsync}`, async () => {
    const at = machine();
    const first = await at.open({ fsync });
    await first.started();
    at.disk.setCapacity(at.disk.usedBytes());
    await first.close();
    const second = await at.open({ fsync }, "boot 2");
    assert.equal(second.storeId, first.storeId);
    at.die(true);
    const third = await at.open({ fsync: "always" }, "boot 2");
    assert.equal(third.storeId, first.storeId);
  });
}

/** Rewrites the identity like a release that knows neither runs nor the other new fields. */
async function startOlderRelease(disk: SimDisk): Promise<void> {
  const { sum: _, runs: _runs, heard: _heard, originalWroteMs: _old, restored: _name, ...known } =
    JSON.parse(new TextDecoder().decode(disk.content("/data/identity.json")));
  const sum = crc32(JSON.stringify(known)).toString(16).padStart(8, "0");
  const content = new TextEncoder().encode(JSON.stringify({ ...known, sum }));
  await replaceFile(disk, "/data", "identity.json", content);
}

/** A node of a cluster that has run once. */
async function withRuns(more: Partial<NodeDataConfig> = {}) {
  const at = machine();
  const nodeData = await at.open({ ...CLUSTER, ...more });
  await nodeData.adopt({ ...FORMED, members: [nodeData.member, "2.b"] });
  await nodeData.started();
  await nodeData.keepRuns([{ id: "a", wroteMs: 5_000 }], { "2.b": { id: "b", wroteMs: 4_000 } });
  return { at, nodeData };
}

Deno.test("openNodeData() still knows its runs after an older release was started", async () => {
  const { at, nodeData } = await withRuns();
  await nodeData.close();
  await startOlderRelease(at.disk);
  const again = await at.open(CLUSTER);
  assert.deepEqual([again.storeId, again.runs], [nodeData.storeId, nodeData.runs]);
  // The other nodes may have run the older release, too, and lost the runs that this one knew of.
  assert.deepEqual(again.heard, {});
});

Deno.test("openNodeData() doesn't recover a restored disk twice after an older release", async () => {
  const { at, nodeData } = await withRuns({ restored: "monday" });
  await nodeData.close();
  await startOlderRelease(at.disk);
  assert.equal((await at.open({ ...CLUSTER, restored: "monday" })).storeId, nodeData.storeId);
});

Deno.test("openNodeData() sets an old copy aside although an older release was started", async () => {
  const { at, nodeData } = await withRuns();
  await nodeData.becomeOldCopy(9_000);
  nodeData.release();
  await startOlderRelease(at.disk);
  const anew = await at.open(CLUSTER);
  assert.notEqual(anew.storeId, nodeData.storeId);
  await anew.close();
  const again = await at.open(CLUSTER);
  assert.deepEqual([again.storeId, again.runs], [anew.storeId, []]);
});

Deno.test("openNodeData() names no date for an old copy that has none", async () => {
  const { at, nodeData } = await withRuns();
  await nodeData.becomeOldCopy(9_000);
  nodeData.release();
  await at.open(CLUSTER);
  assert.match(at.lines.join(), /an old copy of the node's data, but the node has written until/);
});

Deno.test("openNodeData() trusts data after a start that was refused, and a reboot", async () => {
  const never = { fsync: "never" } as const;
  const at = machine();
  const nodeData = await at.open(never);
  await nodeData.started();
  await nodeData.close();
  await (await at.open(never)).undoStart();
  at.die(true);
  const again = await at.open(never, "boot 2");
  assert.equal(again.storeId, nodeData.storeId);
  // A refused start doesn't make the unsynced writes of the run before it durable.
  at.die();
  await (await at.open(never, "boot 2")).undoStart();
  at.die(true);
  await assert.rejects(at.open(never, "boot 3"), /acknowledged writes may be missing/);
});
