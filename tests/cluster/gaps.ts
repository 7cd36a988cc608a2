/**
 * Measures how long streams accept no writes if something happens to one of three nodes, and
 * compares this with limits. This is a program and not a test, because the results aren't useful on
 * a busy machine.
 *
 * ```sh
 * deno run -A tests/cluster/gaps.ts                     # on disk, one core per node
 * deno run -A tests/cluster/gaps.ts --memory --cores 2 --rounds 3
 * ```
 *
 * The exit code is 0 if all gaps are below their limits.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { withCluster } from "./cluster_case.ts";
import { GAP_MS_MAX } from "./gap_limits.ts";
import { Load } from "./load.ts";

/** Maximum time until every node leads its part of the groups again. */
const SPREAD_MS_MAX = 60_000;
const SPREAD_LOOK_MS = 200;

const ROUND_MS_MAX = 300_000;

interface Row {
  readonly fault: string;
  readonly gapsMs: number[];
  readonly msBelow: number;
}

const { values } = parseArgs({
  args: Deno.args,
  options: {
    memory: { type: "boolean", default: false },
    cores: { type: "string", default: "1" },
    groups: { type: "string" },
    rounds: { type: "string", default: "1" },
    "pace-ms": { type: "string", default: "10" },
  },
});

const rows: Row[] = [
  { fault: "nothing", gapsMs: [], msBelow: GAP_MS_MAX.stop },
  { fault: "SIGTERM", gapsMs: [], msBelow: GAP_MS_MAX.stop },
  { fault: "start after it", gapsMs: [], msBelow: GAP_MS_MAX.stop },
  { fault: "SIGKILL", gapsMs: [], msBelow: GAP_MS_MAX.kill },
  { fault: "start after it", gapsMs: [], msBelow: GAP_MS_MAX.stop },
  { fault: "SIGSTOP, 3 s", gapsMs: [], msBelow: GAP_MS_MAX.pause },
];

const options = {
  memory: values.memory,
  cores: Number(values.cores),
  groups: values.groups === undefined ? undefined : Number(values.groups),
};
await withCluster(
  options,
  (cluster) =>
    Load.during(cluster, { paceMs: Number(values["pace-ms"]) }, async (load) => {
      // Warm up the code first, because compiling it would affect the first gaps.
      await load.fault("warming up", () => {}, { afterMs: 3_000, gapMsMax: Infinity });
      for (let round = 0; round < Number(values.rounds); round++) {
        await measure(0, "nothing", () => {});
        for (const node of cluster.nodes) {
          await spread();
          await measure(1, `SIGTERM of node ${node.id}`, () => node.stop());
          await measure(2, `start of node ${node.id}`, () => node.start());
          await spread();
          await measure(3, `SIGKILL of node ${node.id}`, () => node.kill());
          await measure(4, `start of node ${node.id}`, () => node.start());
          await spread();
          await measure(5, `SIGSTOP of node ${node.id}`, async () => {
            node.pause();
            await new Promise((resolve) => setTimeout(resolve, 3_000));
            node.continue();
          });
        }
      }

      /** Waits until all nodes lead some groups. Otherwise, stopping one could have no effect. */
      async function spread() {
        const deadline = performance.now() + SPREAD_MS_MAX;
        for (;;) {
          const groups = await cluster.node(1).groups();
          const led = cluster.nodes.map(({ id }) =>
            groups.filter(({ leader }) => leader === id).length
          );
          if (Math.min(...led) >= Math.floor(groups.length / led.length)) return;
          if (performance.now() > deadline) throw new Error(`the nodes lead ${led} groups`);
          await new Promise((resolve) => setTimeout(resolve, SPREAD_LOOK_MS));
        }
      }

      async function measure(row: number, what: string, act: () => Promise<void> | void) {
        const gap = await load.fault(what, act, { afterMs: 2_000, gapMsMax: Infinity });
        rows[row]?.gapsMs.push(gap.ms);
      }
    }),
  ROUND_MS_MAX * (1 + Number(values.rounds)),
);

console.log(`\n${"".padEnd(16)} ${"longest gap, ms".padEnd(40)} bound`);
let failed = 0;
for (const { fault, gapsMs, msBelow } of rows) {
  const over = gapsMs.filter((ms) => ms >= msBelow).length;
  failed += over;
  const shown = gapsMs.map((ms) => Math.round(ms)).join(" ");
  console.log(
    `${fault.padEnd(16)} ${shown.padEnd(40)} ${msBelow} ${over === 0 ? "" : `${over} over`}`,
  );
}
Deno.exit(failed === 0 ? 0 : 1);
