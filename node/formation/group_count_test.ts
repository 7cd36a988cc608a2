import assert from "node:assert/strict";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { configFromInput, type ConfigInput } from "../config/mod.ts";
import type { Io } from "../runtime.ts";
import { withStoredGroupCount } from "./group_count.ts";
import { openNodeData } from "./node_data.ts";

const PEERS = { nodeId: 1, raftPeers: ["1=http://a:1", "2=http://b:1", "3=http://c:1"] };

function machine() {
  const random = new SimRandom(7);
  let disk = new SimDisk({ random });
  const lines: string[] = [];
  const configOf = (input: ConfigInput) => {
    const config = configFromInput({ dataDir: "/data", ...input }, { cores: 1 });
    // The cast is safe: only --recover needs more than the disk.
    return withStoredGroupCount(config, { disk } as unknown as Io, (line) => lines.push(line));
  };
  return {
    lines,
    countWith: async (input: ConfigInput) => (await configOf(input)).raftGroupCount,
    /** Opens the data directory, and ends the process. */
    async run(input: ConfigInput, { isUsed = true, boot = "boot 1" } = {}): Promise<void> {
      const data = await openNodeData(await configOf(input), { random, disk }, boot, () => {});
      const formation = { id: "f0f0f0f0f0f0f0f0", members: [data.member], unconfirmed: [] };
      if (isUsed && input.raftPeers) await data.adopt(formation);
      if (isUsed) await data.started();
      disk = disk.kill();
    },
  };
}

Deno.test("stored data overrides a profile's or the default number of groups", async () => {
  const at = machine();
  assert.equal(await at.countWith({ profile: "small" }), 16);
  await at.run({ profile: "small" });
  assert.equal(await at.countWith({ profile: "small" }), 16);
  assert.equal(await at.countWith({ raftGroupCount: 64 }), 64);
  assert.deepEqual(at.lines, []);
  assert.equal(await at.countWith({}), 16);
  assert.equal(await at.countWith({ profile: "large" }), 16);
  assert.equal(at.lines.length, 2);
});

Deno.test("a directory without data can still change its number of groups", async () => {
  const at = machine();
  await at.run({ profile: "small" }, { isUsed: false });
  assert.equal(await at.countWith({}), 64);
});

Deno.test("a node that has set its data aside keeps its number of groups", async () => {
  const at = machine(), unsynced = { ...PEERS, fsync: "never" } as const;
  await at.run({ ...unsynced, profile: "small" });
  await at.run(unsynced, { isUsed: false, boot: "boot 2" });
  assert.equal(await at.countWith(unsynced), 16);
});
