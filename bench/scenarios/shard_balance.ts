/** How evenly appends load the threads of a node, and those of a cluster. @module */

import { readdirSync, readFileSync } from "node:fs";
import { BUDGETS } from "../budgets.ts";
import { runWrkOnNodes } from "../load/run.ts";
import { quiet } from "../load/window.ts";
import { createStreams } from "../peers/nodes.ts";
import { OurNodes } from "../peers/our_nodes.ts";
import { type Runtime, RUNTIMES } from "../peers/ours.ts";
import { brief, type Figures, medians, OTHERS_SHARE_MAX, type Sample } from "../samples.ts";
import { BYTES, STREAMS } from "./append.ts";
import { each, type Scenario, type Settings } from "./scenario.ts";

interface Shape {
  readonly nodes: number;
  readonly shards: number;
}

const SHAPES: readonly Shape[] = [
  { nodes: 1, shards: 8 },
  { nodes: 3, shards: 4 },
  { nodes: 3, shards: 8 },
];
/** The kernel spreads connections at random, so a few would be uneven. */
const CONNECTIONS_PER_SHARD = 128;
/** Each shard compiles its code for itself. That takes so long that all rounds use one server. */
const WARM_SECONDS_PER_SHARD = 2;

/** Two cores can't show what many would do, but the busiest thread sets a ceiling. */
export const shardBalance: Scenario = {
  name: "shard-balance",
  about: "CPU time of each thread for a synced append of 256 B, on one node and on three",
  async run(settings) {
    const single: Sample[] = [], clusters: Sample[] = [];
    for (const shape of SHAPES) {
      const samples = shape.nodes === 1 ? single : clusters;
      for (const runtime of RUNTIMES) samples.push(await measure(shape, runtime, settings));
    }
    const verdicts = [
      ...each(BUDGETS.shardBalance, "busiest : mean", single),
      ...each(BUDGETS.clusterBalance, "busiest : mean", clusters),
    ];
    return { samples: [...single, ...clusters], verdicts };
  },
};

async function measure(shape: Shape, runtime: Runtime, settings: Settings): Promise<Sample> {
  const subject = `${shape.nodes} × ${shape.shards} on ${runtime}`, rounds: Figures[] = [];
  const { seconds, progress } = settings, threads = shape.nodes * shape.shards;
  await quiet(OTHERS_SHARE_MAX, settings.patienceMs);
  const cluster = await OurNodes.start({ ...shape, runtime });
  try {
    const nodes = await createStreams(cluster, STREAMS), { prefix } = cluster;
    const work = { nodes, prefix, bytes: BYTES, connections: threads * CONNECTIONS_PER_SHARD };
    // Until their code is compiled, so many threads on two cores can only serve a few connections.
    const connections = work.connections / 8;
    await runWrkOnNodes({ ...work, connections, seconds: threads * WARM_SECONDS_PER_SHARD });
    while (rounds.length < settings.rounds) {
      const before = new Map(nodes.flatMap(({ pid }) => [...threadMicros(pid)]));
      const { perSecond, cpuMicros } = await runWrkOnNodes({ ...work, seconds });
      // Not every runtime names its threads, but those for I/O and garbage do less than any shard.
      const shards = nodes.flatMap(({ pid }) =>
        Array.from(threadMicros(pid), ([id, micros]) => micros - (before.get(id) ?? 0))
          .sort((one, other) => other - one).slice(0, shape.shards)
      );
      const figures = figuresOf(shards.map((micros) => micros / perSecond / seconds), cpuMicros);
      progress(`${rounds.push(figures)}/${settings.rounds} ${subject}: ${brief(figures)}`);
    }
  } finally {
    await cluster.stop();
  }
  return { subject, rounds, figures: medians(rounds), failures: [] };
}

/** @param shards the CPU time of each shard for an append, in µs */
function figuresOf(shards: readonly number[], allMicros: number): Figures {
  const busiest = Math.max(...shards);
  const mean = shards.reduce((sum, one) => sum + one) / shards.length;
  return {
    "all threads µs": allMicros,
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
