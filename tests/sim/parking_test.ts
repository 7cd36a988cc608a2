/** Parked streams in clusters, with the product's own policy. */

import assert from "node:assert/strict";
import { BackupGroupReader } from "../../ctl/copy/source/backup_group.ts";
import type { StreamSelection } from "../../ctl/copy/stream_selection.ts";
import type { BackupManifest } from "../../protocol/admin/schemas/backups.ts";
import { mergeRows } from "../../stream/mod.ts";
import type { ConfigInput } from "../../node/mod.ts";
import { bodyOf, textOf } from "../fixtures/commands.ts";
import { openTable } from "../fixtures/parking.ts";
import { ClusterStage } from "./cluster_stage.ts";
import type { SimNode } from "./sim_node.ts";

const MINUTE = 60_000, COUNT = 200;
const S3: ConfigInput = {
  coldBackend: "s3",
  coldS3Bucket: "first",
  coldFlushMinHotBytes: 1,
  backupIntervalMs: MINUTE,
};
const keyOf = (n: number) => `acme/${1_000 + n}`;

class Given extends ClusterStage {
  static async with(nodes: number, options: ConfigInput = {}): Promise<Given> {
    const given = new Given(1, { nodes }, { retainedBytesMax: 0 });
    for (const node of given.nodes) node.options = { ...S3, ...options };
    await given.start();
    for (let n = 0; n < COUNT; n++) {
      await given.create(given.node(1), keyOf(n), { body: bodyOf(`${n}`), closed: true });
    }
    await given.clock.run(7 * MINUTE);
    for (const node of given.nodes) assert.equal(given.group(node).state.streams.parked, COUNT);
    return given;
  }

  get store() {
    return this.buckets.at("s3://first");
  }

  get leading(): SimNode {
    return this.leader() ?? assert.fail("no leader");
  }

  /** Of the newest backup. */
  manifest(): BackupManifest {
    const newest = this.store.keys().filter((key) => /backups\/.*\.json$/.test(key)).sort().at(-1);
    return JSON.parse(textOf(this.store.content(newest ?? "")));
  }

  uploaded(): string[] {
    return this.store.keys().filter((key) => key.endsWith(".table"));
  }

  filesOf({ disk }: SimNode): string[] {
    return disk.paths().filter((path) => /\.(table|mirror)$/.test(path));
  }
}

Deno.test("backups upload a table once, also under another leader, and again if it gets lost", async () => {
  const given = await Given.with(3), first = given.uploaded(), old = given.leading;
  assert.ok(first.length > 0);
  await given.do(old, ({ shard }) => shard.drain(true));
  await given.create(old, "acme/new");
  await given.clock.run(3 * MINUTE);
  assert.notEqual(given.leading.id, old.id);
  const [saved = assert.fail()] = given.manifest().groups;
  assert.deepEqual([saved.streams, saved.saved_by, given.uploaded()], [COUNT + 1, old.id, first]);

  given.store.delete(first[0] ?? "");
  await given.clock.run(2 * MINUTE);
  assert.deepEqual(given.uploaded().sort(), first.sort());
  old.kill();
  await given.clock.run(2 * MINUTE);
  assert.ok(given.uploaded().length > first.length);
});

Deno.test("other nodes take over for one with a damaged table", async () => {
  const given = await Given.with(3), node = given.leading;
  for (const path of given.filesOf(node)) node.disk.rot(path, 20);
  assert.match(await given.text(node, keyOf(0)), /overloaded/);
  await given.until(() => ![node, undefined].includes(given.leader()));
  assert.equal(await given.text(node, keyOf(0)), "0");
  // It can't apply this entry, and must not guess.
  await given.create(given.leading, keyOf(0), { body: bodyOf("other") });
  await given.until(() => node.groups.length === 0);
  assert.equal(await given.text(given.leading, keyOf(0)), "0");
});

Deno.test("--erase-interval removes the name of a deleted stream from tables, also in backups", async () => {
  const given = await Given.with(1, { eraseIntervalMs: 10 * MINUTE }), node = given.node(1);
  const holders = async (uploaded = given.uploaded()) => {
    const files = [
      ...given.filesOf(node).map((path) => [path, node.disk.content(path)] as const),
      ...uploaded.map((key) => [key, given.store.content(key) ?? assert.fail()] as const),
    ];
    const tables = await Promise.all(
      files.map(([name, bytes]) => openTable(bytes, /(\w{16})(-\d+)?\.\w+$/.exec(name)?.[1])),
    );
    return tables.filter((table) => mergeRows([table]).some(({ key }) => key === keyOf(7))).length;
  };
  assert.equal(await holders(), 3);
  await given.do(node, ({ streams }) => streams.delete({ type: "delete", key: keyOf(7) }));
  await given.clock.run(11 * MINUTE);
  assert.equal(await holders([]), 0);
  await given.clock.run(80 * MINUTE);
  assert.equal(await holders(), 0);
  assert.equal(await given.text(node, keyOf(8)), "8");
});

Deno.test("a restore reads the parked streams of a backup, except for deleted ones", async () => {
  const given = await Given.with(1), { clock } = given;
  await given.do(given.node(1), ({ streams }) => streams.delete({ type: "delete", key: keyOf(7) }));
  await clock.run(2 * MINUTE);
  const load = (text: string) =>
    clock.until(
      BackupGroupReader.load(
        given.store.open(9, clock),
        given.manifest(),
        0,
        { text } as StreamSelection,
        {
          bytes: 0,
        },
      ),
    );
  assert.equal(
    (await load("acme/")).state.listStreams("acme", "", undefined, Infinity).length,
    COUNT - 1,
  );
  assert.equal((await load(keyOf(7))).open(keyOf(7)), undefined);
  for (const n of [0, 100, COUNT - 1]) {
    const source = (await load(keyOf(n))).open(keyOf(n)) ?? assert.fail();
    const [piece] = await clock.until(Array.fromAsync(source.read("0")));
    assert.equal(textOf(piece?.bytes), `${n}`);
  }
});

Deno.test("a recovered cluster has the parked streams on all its nodes", async () => {
  const given = await Given.with(3);
  for (const node of given.nodes) {
    node.kill();
    node.wipe();
    node.options = { ...S3, recover: "latest" };
  }
  await given.clock.run(10 * MINUTE);
  await given.start();
  await given.clock.run(10_000);
  for (const node of given.nodes) {
    assert.equal(given.group(node).state.streams.parked, COUNT);
    assert.equal(await given.text(node, keyOf(77)), "77");
  }
});

Deno.test("a follower without file descriptors waits with entries for parked streams", async () => {
  const given = await Given.with(3), [node] = given.followers();
  await given.clock.until(node.stop());
  await given.clock.until(node.start());
  await given.until(() => given.group(node).caughtUp);
  const group = given.group(node);
  node.disk.starve(true);
  const deleted = await given.do(
    given.leading,
    ({ streams }) => streams.delete({ type: "delete", key: keyOf(7) }),
  );
  assert.ok("ok" in deleted);
  await given.clock.run(5_000);
  assert.deepEqual([node.fatal, group.damage], [undefined, undefined]);
  assert.equal(await given.text(node, keyOf(7)), "stream_not_found");
  assert.equal(await given.text(node, keyOf(8)), "8");
  assert.ok(group.waitsForTables);
  node.disk.starve(false);
  await given.until(() => group.state.streamCount === COUNT - 1);
});
