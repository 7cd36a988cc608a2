import assert from "node:assert/strict";
import type { Network } from "../../io/mod.ts";
import { type Identity, writeIdentity } from "../../storage/identity.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { configFromInput } from "../config/mod.ts";
import { withKnownNodes } from "./join.ts";
import { writeKnownCluster } from "./known_nodes.ts";

const IDENTITY: Identity = {
  storeId: "0d",
  formation: { id: "0f", members: ["1.0a"], unconfirmed: [] },
  clusterId: "prod",
  nodeId: 4,
  groupCount: 16,
  journalCount: 1,
  objectsIn: "s3",
  fsync: "always",
  clean: false,
  bootId: "b",
  hasStarted: true,
};

Deno.test("withKnownNodes() finds nodes and bucket in the data directory while nobody answers", async () => {
  const [clock, random] = [new SimClock(), new SimRandom(1)];
  const disk = new SimDisk({ random });
  const network: Network = {
    resolve: (hostname) => Promise.resolve({ addresses: [hostname], isStale: false }),
    connect: () => Promise.reject(new Error("everybody is down")),
    listen: () => Promise.reject(new Error("a guest doesn't listen")),
  };
  const nodes = [{ nodeId: 1, hostname: "node-1", port: 14_437, url: "http://node-1:4437" }];
  const settings = { coldBackend: "s3", coldS3Bucket: "objects" } as const;
  await disk.makeDirectory("/data");
  await writeIdentity(disk, "/data", IDENTITY);
  await writeKnownCluster(disk, "/data", { nodes, settings });
  const given = configFromInput({ dataDir: "/data", join: ["node-1:14437"] }, { cores: 1 });
  const config = await clock.until(
    withKnownNodes(given, { clock, random, disk, network }, () => {}),
  );
  const { nodeId, clusterId, raftGroupCount, coldBackend, coldS3Bucket, cluster } = config;
  assert.deepEqual([nodeId, clusterId, raftGroupCount], [4, "prod", 16]);
  assert.deepEqual({ coldBackend, coldS3Bucket }, settings);
  assert.deepEqual(cluster?.peers, nodes);
});
