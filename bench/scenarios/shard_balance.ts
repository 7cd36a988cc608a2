/** How evenly appends load the threads of a node with eight shards. @module */

import { readdirSync, readFileSync } from "node:fs";
import { BUDGETS } from "../budgets.ts";
import type { CreatePlan } from "../load/plan.ts";
import { runLoad, runWrk } from "../load/run.ts";
import { CORES } from "../peers/cores.ts";
import { ours, RUNTIMES } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { type Figures, interleave, type Subject } from "../samples.ts";
import { BYTES, STREAMS } from "./append.ts";
import { each, type Scenario } from "./scenario.ts";

const SHARDS = 8;
/** The kernel spreads connections at random, so a few would be uneven. */
const CONNECTIONS = 1_024;
/** Each shard compiles its code for itself. */
const WARM_SECONDS = 15;

/** Two cores can't show what eight would do, but the busiest thread sets a ceiling. */
export const shardBalance: Scenario = {
  name: "shard-balance",
  about: "CPU time of each thread for a synced append of 256 B, with eight shards",
  async run(settings) {
    const subjects = RUNTIMES.map((runtime): Subject => ({
      name: runtime,
      peer: ours("fsync", { runtime, shards: SHARDS, cores: CORES }),
      measure: (server) => measure(server, settings.seconds),
    }));
    const samples = await interleave(subjects, settings);
    return { samples, verdicts: each(BUDGETS.shardBalance, "busiest : mean", samples) };
  },
};

async function measure({ port, pid, prefix }: Running, seconds: number): Promise<Figures> {
  await runLoad("create.ts", { port, pid, prefix, count: STREAMS } satisfies CreatePlan);
  const work = { port, pid, prefix, streams: STREAMS, bytes: BYTES, connections: CONNECTIONS };
  await runWrk({ ...work, seconds: WARM_SECONDS });
  const before = threadMicros(pid);
  const { perSecond, cpuMicros } = await runWrk({ ...work, seconds });
  // Not every runtime names its threads, but those for I/O and garbage do less than any shard.
  const shards = Array.from(threadMicros(pid), ([id, micros]) => micros - (before.get(id) ?? 0))
    .map((micros) => micros / perSecond / seconds).sort((one, other) => other - one).slice(
      0,
      SHARDS,
    );
  const busiest = Math.max(...shards), mean = shards.reduce((sum, one) => sum + one) / SHARDS;
  return {
    "all threads µs": cpuMicros,
    "busiest µs": busiest,
    "idlest µs": Math.min(...shards),
    "busiest : mean": busiest / mean,
    "ceiling/s": 1e6 / busiest,
  };
}

/** Returns the CPU time of each thread so far, by its id. */
function threadMicros(pid: number): Map<string, number> {
  return new Map(
    readdirSync(`/proc/${pid}/task`).map((id) => {
      const [nanoseconds] = readFileSync(`/proc/${pid}/task/${id}/schedstat`, "utf8").split(" ");
      return [id, Number(nanoseconds) / 1_000];
    }),
  );
}
