/** The date that a deletion promises, with the product's own times. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { responseOf } from "../../http/transport/mod.ts";
import type { ConfigInput } from "../../node/mod.ts";
import { listBackups, readManifest, verifyBackup } from "../../storage/backups/mod.ts";
import { ctlJson } from "../ctl/ctl.ts";
import { contentOf } from "../fixtures/stored_object.ts";
import { isLong } from "../long.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { simulateGlobals } from "./globals.ts";
import { CLIENT_PORT } from "./host.ts";
import { SimRandom } from "./random.ts";
import type { SimNode } from "./sim_node.ts";

const MINUTE = 60_000, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const SECRET = "private-words";
const ERASING = {
  eraseIntervalMs: 10 * MINUTE,
  bootstrapMaxAgeMs: 5 * MINUTE,
  backupIntervalMs: 5 * MINUTE,
  coldFlushMinHotBytes: 64 * 1024,
};
const FILES: ConfigInput = { ...ERASING, coldBackend: "fs" };
const S3: ConfigInput = { ...ERASING, coldBackend: "s3", coldS3Bucket: "first" };

/** What `GET /{bucket}` says about erasing. */
interface Promised {
  readonly erased_within_ms?: number;
  readonly old_data?: readonly string[];
}

/** A cluster with a secret in a shared object, in its journals, in a snapshot, a checkpoint and a scheduled message. */
class Given extends ClusterStage {
  static async with(options: ConfigInput, nodes = 1): Promise<Given> {
    const given = new Given(1, { nodes });
    for (const node of given.nodes) node.options = options;
    await given.start();
    const node = given.node(1);
    for (const key of ["acme/kim", "acme/lee"]) await given.create(node, key);
    await given.append(node, "acme/kim", SECRET);
    const sums = Array.from({ length: 2_000 }, (_, at) => createHash("sha1").update(`${at}`));
    await given.append(node, "acme/lee", sums.map((sum) => sum.digest("hex")).join(""));
    await given.until(() => given.holders().some((name) => name.endsWith(".object")));
    await given.append(node, "acme/kim", SECRET);
    await given.send(node, "PUT", "/acme/ann", "[1]");
    await given.send(node, "PUT", `/acme/ann/snapshot/${"2".padStart(20, "0")}`, `"${SECRET}"`);
    await given.send(node, "PUT", "/acme/ann/checkpoint/2", `["${SECRET}"]`);
    await given.send(node, "POST", "/acme/ann", `"${SECRET}"`, { "stream-delay": "2592000" });
    return given;
  }

  async send(
    node: SimNode,
    method: string,
    path: string,
    body?: string,
    more = {},
  ): Promise<string> {
    const server = node.serverAt(CLIENT_PORT) ?? assert.fail("it doesn't run");
    const headers = { "content-type": "application/json", ...more };
    const request = new Request(`http://${node.hostname}:${CLIENT_PORT}${path}`, {
      method,
      headers,
      body,
    });
    const response = responseOf(await this.clock.until(server.handle(request)));
    assert.ok(response.ok, `${method} ${path}: ${response.status}`);
    return await this.clock.until(response.text());
  }

  async promised(node = this.node(1)): Promise<Promised> {
    return JSON.parse(await this.send(node, "GET", "/acme"));
  }

  /** Deletes the secret, and returns the promised time of its erasure. */
  async erase(): Promise<number> {
    for (const name of ["kim", "ann"]) await this.send(this.node(1), "DELETE", `/acme/${name}`);
    const { erased_within_ms: ms, old_data } = await this.promised();
    return this.clock.monotonicMs() + (ms ?? assert.fail(`no date: ${old_data}`));
  }

  /** Masks the secret with `ursulactl redact`, and returns the promised time of its erasure. */
  async redact(): Promise<number> {
    const { clock } = this, node = this.node(1), url = `http://${node.hostname}:${CLIENT_PORT}`;
    const { messages: [{ id }] } = JSON.parse(await this.send(node, "GET", "/acme/ann/later"));
    await this.send(node, "DELETE", `/acme/ann/later?id=${id}`);
    const server = node.serverAt(CLIENT_PORT) ?? assert.fail("it doesn't run");
    using _ = simulateGlobals({
      clock,
      random: new SimRandom(1),
      fetch: async (input, init) => responseOf(await server.handle(new Request(input, init))),
    });
    let dateMs = 0;
    for (const name of ["/acme/kim", "/acme/ann"]) {
      const args = ["redact", name, "--yes", "--url", url];
      const result = await clock.until(ctlJson<{ erased_by: string }>(args, { stdin: SECRET }));
      dateMs = clock.monotonicMs() + Date.parse(result.erased_by) - Date.now();
    }
    return dateMs;
  }

  /** All files and objects that have the secret. */
  holders(): string[] {
    const has = (bytes?: Uint8Array) => bytes !== undefined && contentOf(bytes).includes(SECRET);
    const buckets = ["first", "second"].map((name) => this.buckets.at(`s3://${name}`));
    return [
      ...this.nodes.flatMap(({ disk }) => disk.paths().filter((path) => has(disk.content(path)))),
      ...buckets.flatMap((bucket) =>
        bucket.keys().filter((key) => has(bucket.content(key))).map((key) =>
          `${bucket.name}/${key}`
        )
      ),
    ];
  }

  /** Fails if anything has the secret after this time. */
  async expectGone(dateMs: number): Promise<void> {
    while (this.holders().length > 0 && this.clock.monotonicMs() < dateMs) {
      await this.clock.run(Math.min(MINUTE, dateMs - this.clock.monotonicMs()));
    }
    assert.deepEqual(this.holders(), []);
    assert.equal((await this.text(this.node(1), "acme/lee")).length, 80_000);
  }

  /** Restarts all nodes together, after they were off for a while. */
  async restart(options: ConfigInput, offMs = 0): Promise<void> {
    await this.clock.until(Promise.all(this.nodes.map((node) => node.stop())));
    await this.clock.run(offMs);
    for (const node of this.nodes) node.options = options;
    await this.start();
    await this.clock.run(2_000);
  }

  /** Runs the commands in the sentences about old data, as an operator would. */
  async removeOldData(): Promise<void> {
    const { erased_within_ms, old_data = [] } = await this.promised();
    assert.equal(erased_within_ms, undefined);
    assert.ok(old_data.length > 0);
    for (const sentence of old_data) {
      const { disk } = this.node(Number(/^node (\d+)/.exec(sentence)?.[1]));
      for (
        const [, name = "", prefix = ""] of sentence.matchAll(/--recursive (s3:..\w+)\/(\S+\/)/g)
      ) {
        const bucket = this.buckets.at(name);
        for (const key of bucket.keys()) if (key.startsWith(prefix)) bucket.delete(key);
      }
      const [, path] = /there: rm (?:-r )?(\S+)$/.exec(sentence) ?? [];
      if (path !== undefined) disk.removeAll(path);
    }
    await this.clock.run(20_000);
  }
}

Deno.test("after the promised date, no disk of a cluster has a deleted stream", async () => {
  const given = await Given.with(FILES, 3);
  await given.expectGone(await given.erase());
});

for (const [place, options, nodes] of [["files", FILES, 3], ["S3", S3, 1]] as const) {
  Deno.test(`after the promised date, nothing has a redacted secret, with ${place}`, async () => {
    const given = await Given.with(options, nodes);
    const isBackedUp = () => given.holders().some((name) => name.includes("backups"));
    if (options === S3) await given.until(isBackedUp, 10 * MINUTE);
    const dateMs = await given.redact();
    if (options === S3) {
      // Objects in S3 stay for a week, and time is cheap to simulate while the server is off.
      await given.clock.run(11 * MINUTE);
      await given.restart(S3, 7 * DAY);
    }
    await given.expectGone(dateMs);
    const stars = "*".repeat(SECRET.length);
    assert.equal(await given.text(given.node(1), "acme/kim"), stars + stars);
    assert.equal(await given.send(given.node(1), "GET", "/acme/ann/snapshot/2"), `"${stars}"`);
  });
}

Deno.test("there is no date while another node has old data, or doesn't erase", async () => {
  const given = await Given.with(FILES, 3);
  const [first, other] = [given.node(1), given.node(3)];
  const restartOther = async (options: ConfigInput) => {
    await given.clock.until(other.stop());
    other.options = { ...FILES, ...options };
    await given.clock.until(other.start());
    await given.clock.run(3_000);
    return await given.promised(first);
  };
  const { erased_within_ms: ms = NaN } = await given.promised();
  assert.equal((await restartOther({ eraseIntervalMs: 0 })).erased_within_ms, undefined);
  assert.equal((await restartOther({ eraseIntervalMs: 70 * MINUTE })).erased_within_ms, ms + HOUR);
  await given.clock.until(other.disk.makeDirectory("/data/old"));
  await given.clock.until(other.disk.open("/data/old/identity.json", { create: true }));
  assert.match(`${(await restartOther({})).old_data}`, /^node 3: .* rm -r \/data\/old$/);
  await given.clock.until(other.stop());
  await given.clock.run(3_000);
  assert.equal((await given.promised()).erased_within_ms, undefined, "it is only down");
});

for (const [from, options] of [["files", FILES], ["a bucket", S3]] as const) {
  Deno.test(`what a move from ${from} leaves is named until it is removed`, async () => {
    const given = await Given.with(options);
    await given.restart({ ...options, coldMoveTo: "s3://second" });
    await given.clock.run(10_000);
    assert.equal((await given.promised()).erased_within_ms, undefined);
    await given.restart({ ...S3, coldS3Bucket: "second" });
    await given.removeOldData();
    assert.deepEqual(given.holders().filter((name) => /first|\/cold\//.test(name)), []);
    assert.equal(await given.text(given.node(1), "acme/kim"), SECRET + SECRET);
    await given.erase();
  });
}

Deno.test("what a move that was given up leaves is named until it is removed", async () => {
  const given = await Given.with(FILES);
  await given.restart({ ...FILES, coldMoveTo: "s3://second" });
  await given.clock.run(10_000);
  await given.restart(FILES);
  await given.removeOldData();
  await given.expectGone(await given.erase());
});

Deno.test("what a move leaves in a bucket is still named while that doesn't respond", async () => {
  const given = await Given.with(S3);
  await given.restart({ ...S3, coldMoveTo: "s3://second" });
  await given.clock.run(10_000);
  const second = given.buckets.at("s3://second");
  for (const isDown of [true, false]) {
    second.faults.isDown = isDown;
    await given.restart(S3);
    await given.clock.run(MINUTE);
    const { erased_within_ms, old_data } = await given.promised();
    assert.equal(erased_within_ms, undefined);
    assert.match(`${old_data}`, /s3:..second/);
  }
  await given.removeOldData();
  assert.ok((await given.promised()).erased_within_ms);
});

Deno.test("what a restored disk leaves is named until it is removed", async () => {
  const given = await Given.with(FILES);
  await given.restart({ ...FILES, restored: "today" });
  await given.removeOldData();
  await given.expectGone(await given.erase());
});

Deno.test("the cluster before a recovery is named until it is removed, and the date holds then", async () => {
  const given = await Given.with(S3);
  const node = given.node(1);
  await given.clock.run(2 * MINUTE);
  node.cutPower();
  node.wipe();
  await given.restart({ ...S3, recover: "latest" });
  assert.match(`${(await given.promised()).old_data}`, /still needs/);
  await given.clock.run(MINUTE);
  await given.removeOldData();
  await given.expectGone(await given.erase());
});

Deno.test("a history of backups stays whole through restarts, and the date allows for it", async () => {
  const options = { ...S3, backupRetentionMs: 10 * DAY };
  const given = await Given.with(options);
  const { clock } = given;
  const store = given.buckets.at("s3://first").open(1, clock);
  const { formationId } = given.node(1);
  const reading = { store, clock, signal: new AbortController().signal, onProgress() {} };
  await clock.run(2 * MINUTE);
  const [before = ""] = await clock.until(listBackups(store, formationId));
  const [erasedMs, dateMs] = [clock.monotonicMs(), await given.erase()];
  // Time is cheap to simulate while the server is off.
  const [onMs, offMs] = isLong ? [3 * HOUR, 21 * HOUR] : [11 * MINUTE, 3 * DAY];
  while (clock.monotonicMs() + onMs + offMs < dateMs && given.holders().length > 0) {
    await clock.run(onMs);
    if (clock.monotonicMs() < erasedMs + 10 * DAY) {
      const manifest = await clock.until(readManifest(store, formationId, before));
      assert.deepEqual(await clock.until(verifyBackup(manifest, reading)), []);
      assert.ok(given.holders().length > 0);
    }
    await given.restart(options, offMs);
  }
  await given.expectGone(dateMs);
  await given.restart(S3);
  await clock.run(MINUTE);
  const { erased_within_ms: ms = 0 } = await given.promised();
  assert.ok(ms > 17 * DAY, "without the option, the history that exists still counts");
});
