/**
 * Upgrades from earlier releases while writers append exactly once, including going back and
 * finishing the upgrade.
 *
 * The earlier releases come from the history of this repository. Without it, the tests are skipped.
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { ctl, ctlJson } from "../ctl/ctl.ts";
import { Supervisor } from "../ctl/supervisor.ts";
import { assertStatus } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { Cluster } from "./cluster.ts";
import { runOn } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { Load } from "./load.ts";
import { send } from "./send.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const GROUPS = 8;
const TEST_MS_MAX = 900_000;
/** Machines differ, and a starting node uses a whole core. `deno task roll` has a strict limit. */
const PATIENT = { gapMsMax: 20_000 };

interface Release {
  readonly commit: string;
  /** The newest command version that it supports. */
  readonly commandVersion: number;
}

/** Data of these releases must work. */
const RELEASES: readonly Release[] = [
  { commit: "c1fd6e8", commandVersion: 1 },
  { commit: "48fbe99", commandVersion: 2 },
  { commit: "75adb2b9", commandVersion: 9 },
  { commit: "60ece95b", commandVersion: 12 },
  { commit: "6dfe9ac2", commandVersion: 13 },
];

async function shell(script: string, ...args: string[]): Promise<boolean> {
  const { success } = await new Deno.Command("sh", { args: ["-c", script, "sh", ...args] })
    .output();
  return success;
}

for (const release of RELEASES) {
  const { commit } = release;
  const exists = isLong && await shell('git -C "$1" cat-file -e "$2^{commit}"', ROOT, commit);
  Deno.test({
    name: `a cluster of ${commit} is upgraded node by node, and loses and doubles nothing`,
    ignore: !exists,
    async fn() {
      const folder = await Deno.makeTempDir({ prefix: "ursula-old-" });
      try {
        const taken = await shell(
          'git -C "$1" archive "$2" | tar -x -C "$3"',
          ROOT,
          commit,
          folder,
        );
        assert.ok(taken, "the old program can't be taken out of the history");
        await withOldCluster(`${folder}/mod.ts`, (operated) => upgrade(operated, release));
      } finally {
        await Deno.remove(folder, { recursive: true });
      }
    },
  });
}

interface Operated {
  readonly cluster: Cluster;
  readonly supervisor: Supervisor;
  /** Path of the file with the list of nodes. */
  readonly config: string;
  readonly old: readonly string[];
}

async function withOldCluster(
  program: string,
  body: (operated: Operated) => Promise<void>,
): Promise<void> {
  const old = [Deno.execPath(), "run", "-A", "--unstable-net", program];
  const cluster = await Cluster.prepare({ groups: GROUPS });
  for (const node of cluster.nodes) node.command = old;
  await using supervisor = new Supervisor(cluster);
  await runOn(
    cluster,
    () => body({ cluster, supervisor, config: supervisor.manifest(), old }),
    TEST_MS_MAX,
  );
}

async function upgrade(operated: Operated, { commandVersion }: Release): Promise<void> {
  const { cluster, supervisor, config, old } = operated;
  const at = ["--config", config];
  await Load.during(cluster, { streams: 24 }, async (load) => {
    const roll = async (command?: readonly string[]) => {
      // The next release must be able to read these RaftSnapshots too.
      await ctlJson(["snapshot", ...at, "--all"]);
      for (const node of cluster.nodes) node.command = command;
      const restart = async () => {
        const { code, stderr } = await ctl([
          "restart",
          ...at,
          "--restart-cmd",
          supervisor.command,
        ]);
        assert.equal(code, 0, stderr);
      };
      await load.fault(`all nodes become ${command ? "old" : "new"}`, restart, PATIENT);
    };
    // On a busy machine, there are gaps even without an upgrade.
    await load.fault("nothing", () => {}, { ...PATIENT, afterMs: 5_000 });
    await roll();
    await roll(old);
    await roll();
    const isOutdated = commandVersion === 1;
    // Nodes with the new rules already use them in most groups.
    if (isOutdated) { for (const node of cluster.nodes) assert.equal(await counts(node), false); }
    const finished = await ctlJson<{ groups: number }>(["upgrade", ...at, "--finish"]);
    if (isOutdated) assert.equal(finished.groups, GROUPS);
    for (const node of cluster.nodes) assert.equal(await counts(node), true);

    const last = cluster.node(3);
    last.command = old;
    await last.stop();
    // It can't read what the cluster writes now.
    await assert.rejects(last.start(), /exit code 1[^]* version /);
    await last.kill();
    last.command = undefined;
    await last.start();
  });
}

let streams = 0;

/** Whether the producer of a create is used, which needs command version 2. */
async function counts(node: ClusterNode): Promise<boolean> {
  const answer = await send(`${node.url}/v1/stream/upgrade/${++streams}`, "PUT", {
    headers: {
      "content-type": "text/plain",
      "producer-id": "w",
      "producer-epoch": "0",
      "producer-seq": "0",
    },
  });
  assertStatus(answer, 201);
  return answer.headers.get("producer-seq") === "0";
}
