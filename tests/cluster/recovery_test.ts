/** Recovers clusters that have lost their machines from the remaining data. */

import assert from "node:assert/strict";
import { listBackups } from "../../storage/backups/mod.ts";
import { type ColdStore, formationsOf } from "../../storage/cold/mod.ts";
import { s3Flags } from "../cold/s3_servers.ts";
import { assertStatus, pause } from "../http/expect.ts";
import { isLong, longTest } from "../long.ts";
import { Ursula } from "../../client/mod.ts";
import { Cluster } from "./cluster.ts";
import { runOn, withCluster } from "./cluster_case.ts";
import { Library, type Volume, withoutTails } from "./library.ts";
import { caughtUp } from "./replicas.ts";
import { send } from "./send.ts";
import { simTest } from "./simulation.ts";
import { type Bucket, startBucket } from "./buckets.ts";
import { isSimulated } from "./hosts.ts";

const GROUPS = 8;
const MS_MAX = isLong ? 1_800_000 : undefined;
/** Flushes much of the data to objects. */
const FLUSH = ["--cold-flush-bytes", "64KiB", "--cold-flush-interval-ms", "100"];

function newLibrary(): Library {
  return new Library(isLong && !isSimulated() ? 10_000 : 20);
}

/** Checks that a recovered cluster has all data and accepts more. */
async function assertSame(
  cluster: Cluster,
  library: Library,
  before: ReadonlyMap<string, Volume>,
): Promise<void> {
  for (const node of cluster.nodes) {
    assert.deepEqual(withoutTails(await library.read(node)), withoutTails(before));
  }
  const [node] = cluster.nodes;
  assert.ok(node !== undefined);
  await library.goOn(node);
}

/** Returns all files in a directory, with sizes and modification times. */
async function filesIn(folder: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { name, isDirectory } of Deno.readDir(folder)) {
    const path = `${folder}/${name}`;
    if (isDirectory) found.push(...await filesIn(path));
    const { size, mtime } = await Deno.stat(path);
    if (!isDirectory) found.push(`${path}: ${size} bytes, ${mtime?.toISOString()}`);
  }
  return found.sort();
}

// In normal runs, the simulated operator does this.
longTest("one of three disks is enough to recover everything", async () => {
  const library = newLibrary();
  await withCluster({ groups: GROUPS, args: FLUSH }, async (lost) => {
    await library.write(lost.nodes);
    const [first, second, third] = lost.nodes;
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    const before = await library.read(second);
    // The last appends may only be on the disks of the others.
    await caughtUp(lost.running);
    for (const node of lost.nodes) await node.kill();
    await first.wipe();
    await third.wipe();
    const files = await filesIn(second.dataDir);
    for (const nodes of [3, 1]) {
      const args = [...FLUSH, "--recover", second.dataDir];
      const recovered = await Cluster.prepare({ nodes, groups: GROUPS, args });
      await runOn(recovered, (recovered) => assertSame(recovered, library, before), MS_MAX);
      // Each recovery marks the directory as used.
      await Deno.remove(`${second.dataDir}/recovered`, { recursive: true });
      assert.deepEqual(await filesIn(second.dataDir), files);
    }
  }, MS_MAX);
});

/** Resolves to the name of a backup that was started and finished after this call. */
function backedUp(s3: Bucket): Promise<string> {
  return s3.use(async (store) => {
    const [formation = ""] = await formationsOf(store, "ursula");
    const before = await listBackups(store, formation);
    for (;;) {
      const later = (await listBackups(store, formation)).filter((id) => !before.includes(id));
      // The first new backup may have started before.
      if (later.length > 1) return `${formation}/${later[0]}`;
      await pause(100);
    }
  });
}

simTest("the bucket is enough to recover everything, with three nodes or one", async () => {
  const library = newLibrary();
  const s3 = await startBucket();
  const { args: flags, env } = s3Flags(s3);
  const args = [...flags, ...FLUSH, "--backup-interval", "1s"];
  try {
    let before = new Map<string, Volume>();
    await withCluster({ groups: GROUPS, args, env }, async (lost) => {
      await library.write(lost.nodes);
      await backedUp(s3);
      before = await library.read(lost.node(2));
      for (const node of lost.nodes) await node.kill();
    }, MS_MAX);
    const [formation = ""] = await s3.use((store) => formationsOf(store, "ursula"));
    let others = "0";
    for (const nodes of [3, 1]) {
      const options = ["--recover", `${formation}/latest`, "--new-cluster", others];
      const recovered = await Cluster.prepare({
        nodes,
        groups: GROUPS,
        args: [...args, ...options],
        env,
      });
      await runOn(recovered, (recovered) => assertSame(recovered, library, before), MS_MAX);
      const known = await s3.use((store) => formationsOf(store, "ursula"));
      others = known.filter((id) => id !== formation).join(",");
    }
  } finally {
    await s3.stop();
  }
});

async function holdsAny(store: ColdStore, prefixes: readonly string[]): Promise<boolean> {
  for (const prefix of prefixes) {
    for await (const _ of store.list(prefix)) return true;
  }
  return false;
}

/** Returns the codes of a node's warnings about itself. */
async function warningsOf(node: { readonly url: string }): Promise<readonly string[]> {
  const { warnings } = await (await fetch(`${node.url}/__ursula/metrics`)).json();
  return warnings.map(({ code }: { readonly code: string }) => code);
}

simTest("the lost cluster and the recovered one can run at the same time", async () => {
  const library = newLibrary();
  const s3 = await startBucket();
  const { args: flags, env } = s3Flags(s3);
  const args = [...flags, ...FLUSH, "--backup-interval", "1s"];
  const options = { nodes: 1, groups: GROUPS, env };
  try {
    await withCluster({ ...options, args }, async (lost) => {
      await library.write(lost.nodes);
      const before = withoutTails(await library.read(lost.node(1)));
      // After the reading, which can take longer than a backup is kept.
      const name = await backedUp(s3);
      await lost.node(1).kill();
      const [formation = ""] = name.split("/");
      const recovered = await Cluster.prepare({ ...options, args: [...args, "--recover", name] });
      await runOn(recovered, async ({ nodes: [node] }) => {
        assert.ok(node !== undefined);
        await lost.node(1).start();
        // The node is running again, and knows that its objects are needed.
        while (!(await warningsOf(lost.node(1))).includes("cold_shared")) await pause(100);
        assert.deepEqual(withoutTails(await library.read(lost.node(1))), before);
        assert.deepEqual(withoutTails(await library.read(node)), before);
        // Later, the recovered cluster has copies of all objects and doesn't need the directory any
        // more.
        await s3.use(async (store) => {
          const known = await formationsOf(store, "ursula");
          const others = known.filter((other) => other !== formation);
          const copying = others.map((other) => `${other}/recovering/`);
          while (await holdsAny(store, copying)) await pause(100);
          while ((await warningsOf(node)).includes("cold_recovered")) await pause(100);
          await lost.node(1).kill();
          for await (const key of store.list(`${formation}/`)) await store.delete(key);
        });
        await node.kill();
        await node.start();
        assert.deepEqual(withoutTails(await library.read(node)), before);
      }, MS_MAX);
    }, MS_MAX);
  } finally {
    await s3.stop();
  }
});

simTest("clients that were ahead of the backup never get wrong data", async () => {
  const s3 = await startBucket();
  const { args: flags, env } = s3Flags(s3);
  const args = [...flags, "--backup-interval", "1s"];
  const options = { nodes: 1, groups: 2, env };
  const path = "/v1/stream/ahead/reader";
  const text = { "content-type": "text/plain" };
  const producer = (seq: number) => ({
    ...text,
    "producer-id": "writer",
    "producer-epoch": "0",
    "producer-seq": `${seq}`,
  });
  try {
    let backup = "";
    let tail = "";
    let etag = "";
    await withCluster({ ...options, args }, async (lost) => {
      const url = lost.node(1).url + path;
      assertStatus(await send(url, "PUT", { headers: text }), 201);
      assertStatus(await send(url, "POST", { headers: producer(0), body: "kept," }), 200);
      backup = await backedUp(s3);
      assertStatus(await send(url, "POST", { headers: producer(1), body: "lost," }), 200);
      const all = await send(url, "GET");
      tail = all.headers.get("stream-next-offset") ?? "";
      etag = all.headers.get("etag") ?? "";
      await lost.node(1).kill();
    });
    await withCluster({ ...options, args: [...args, "--recover", backup] }, async (recovered) => {
      const url = recovered.node(1).url + path;
      assert.equal((await send(url, "HEAD")).headers.get("stream-bytes"), "5");
      const ifMatch = { ...text, "if-match": tail };
      assertStatus(await send(url, "POST", { headers: ifMatch, body: "x" }), 412);
      const gap = await send(url, "POST", { headers: producer(2), body: "x" });
      assert.deepEqual([gap.status, gap.headers.get("producer-expected-seq")], [409, "1"]);
      // The data has the same length as the lost one.
      assertStatus(await send(url, "POST", { headers: producer(1), body: "new1," }), 200);
      assertStatus(await send(url, "POST", { headers: text, body: "new2," }), 204);
      const ahead = await send(`${url}?offset=${tail}`, "GET");
      assert.equal(ahead.text, "new1,new2,");
      const cached = await send(url, "GET", { headers: { "if-none-match": etag } });
      assert.deepEqual([cached.status, cached.text], [200, "kept,new1,new2,"]);
      // With exact JSON, the client knows where each message starts.
      const messages: [string | undefined, string][] = [];
      const reader = new Ursula(recovered.node(1).url)
        .stream<Uint8Array>("ahead/reader", { json: "text" }).open({ live: false });
      for await (const batch of reader.batches()) {
        for (const [at, bytes] of batch.messages.entries()) {
          messages.push([batch.offsets?.[at], new TextDecoder().decode(bytes)]);
        }
      }
      assert.equal(messages.map(([, text]) => text).join(""), "kept,new1,new2,");
      for (const [offset, text] of messages) {
        const found = await send(`${url}?offset=${offset}`, "GET");
        assert.ok(found.text.startsWith(text), `${offset} is not the offset of ${text}`);
      }
    });
  } finally {
    await s3.stop();
  }
});
