import assert from "node:assert/strict";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/disk.ts";
import { systemRandom } from "../../io/random.ts";
import { type S3Server, startS3 } from "../../tests/cold/s3_servers.ts";
import { type Config, configFromInput } from "../config/mod.ts";
import type { Io } from "../runtime.ts";
import { SharedStore } from "./shared_store.ts";
import type { NodeData } from "../formation/node_data.ts";

/** What a single node knows of its store. */
interface Known {
  readonly formation: string;
  readonly clusterId?: string;
  readonly hasStarted?: boolean;
  isMarked?: boolean;
}

/** Starts a node with a bucket. Returns why it has to wait. */
async function start(server: S3Server, known: Known): Promise<string | undefined> {
  const { formation, clusterId = "main", hasStarted = false, isMarked = false } = known;
  const config = {
    clusterId,
    raftGroupCount: 1,
    raftMemory: false,
    nodeId: 1,
    cluster: configFromInput({}, { cores: 1 }).cluster,
    coldBackend: "s3",
    coldS3Bucket: server.bucket,
    coldS3Endpoint: server.endpoint,
    coldS3Region: "us-east-1",
    coldS3AccessKeyId: server.accessKeyId,
    coldS3SecretAccessKey: server.secretAccessKey,
  } as Config; // the only parts that are used
  const nodeData = {
    record: { id: formation },
    founders: [],
    hasStarted,
    isMarked,
    marked: () => Promise.resolve(void (known.isMarked = true)),
  } as unknown as NodeData; // the only parts that are used
  const io = { clock: new SystemClock(), random: systemRandom, disk: systemDisk } as unknown as Io; // the same
  const shared = await SharedStore.open(config, nodeData, io, () => {});
  assert.ok(shared !== undefined);
  try {
    await shared.claim.check();
    return shared.claim.problem?.reason;
  } finally {
    await shared.close();
  }
}

Deno.test("a node only uses a store that is its cluster's", async () => {
  const server = await startS3();
  const other = await startS3("other");
  try {
    const known: Known = { formation: "f1" };
    assert.equal(await start(server, known), undefined);
    assert.equal(known.isMarked, true);
    assert.equal(await start(server, { ...known, hasStarted: true }), undefined);
    // Somebody has changed the bucket.
    await assert.rejects(start(other, { ...known, hasStarted: true }), /is not the cold storage/);
    await assert.rejects(
      start(server, { ...known, clusterId: "backup" }),
      /belongs to the cluster main, not to backup/,
    );
    // Somebody has lost the disk.
    const problem = await start(server, { formation: "f2" });
    assert.match(problem ?? "", /has data of the cluster main, but this node has none/);
  } finally {
    await Promise.all([server.stop(), other.stop()]);
  }
});
