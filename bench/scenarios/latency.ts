/** The latency of synced appends on three nodes, at fixed rates. @module */

import { execFileSync } from "node:child_process";
import { BUDGETS, type Verdict } from "../budgets.ts";
import type { PacedPlan, PacedResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { CORES } from "../peers/cores.ts";
import { createStreams, type RunningNodes } from "../peers/nodes.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { ursulaNodes } from "../peers/ursula_nodes.ts";
import { type Figures, interleave, OTHERS, type Sample, type Subject } from "../samples.ts";
import { STREAMS } from "./append.ts";
import { ratio, type Scenario } from "./scenario.ts";

const RUNTIMES = ["Node", "Deno"] as const;
const HIGH_RATE = 2_000;
const LOW_RATE = 500;
const COLD_SECONDS = 8;
/** Before each rate. The runtimes keep compiling long after the first appends. */
const WARM_SECONDS = 8;
const COLD_START = "cold : warm p99";

/** See the budgets `latency…`. */
export const latency: Scenario = {
  name: "latency",
  about: "256 B appends at 500 and 2,000 a second, on three nodes that share both cores",
  async run(settings) {
    const peers = [ursulaNodes, ...RUNTIMES.map((runtime) => ourNodes(runtime, { runtime }))];
    const subjects = peers.map((peer): Subject<RunningNodes> => ({
      name: peer.name,
      peer,
      measure: (cluster) => measure(cluster, settings.seconds),
    }));
    const samples = await interleave(subjects, settings);
    return { samples, verdicts: samples.slice(1).flatMap((own) => verdictsOf(own, samples[0])) };
  },
};

async function measure(cluster: RunningNodes, seconds: number): Promise<Figures> {
  // Servers start on one core, which three nodes would saturate.
  for (const { pid } of cluster.nodes) execFileSync("taskset", ["-apc", CORES.join(), `${pid}`]);
  const { port, pid, prefix } = cluster, nodes = await createStreams(cluster, STREAMS);
  const work = { port, pid, prefix, nodes, streams: STREAMS, connections: 128, messageBytes: 256 };
  const load = (pace: Pick<PacedPlan, "perSecond" | "warmSeconds" | "seconds">) =>
    runLoad<PacedResult>("paced.ts", { ...work, ...pace } satisfies PacedPlan);
  const cold = await load({ perSecond: HIGH_RATE, warmSeconds: 0, seconds: COLD_SECONDS });
  const high = await load({ perSecond: HIGH_RATE, warmSeconds: WARM_SECONDS, seconds });
  const low = await load({ perSecond: LOW_RATE, warmSeconds: WARM_SECONDS, seconds });
  return {
    ...figuresAt(LOW_RATE, low),
    ...figuresAt(HIGH_RATE, high),
    [COLD_START]: cold.p99Ms / high.p99Ms,
    [OTHERS]: Math.max(low.othersShare, high.othersShare),
  };
}

function figuresAt(rate: number, { p50Ms, p99Ms, maxMs, cpuMicros }: PacedResult): Figures {
  return {
    [`${rate}/s p50 ms`]: p50Ms,
    [`${rate}/s p99 ms`]: p99Ms,
    [`${rate}/s max ms`]: maxMs,
    [`${rate}/s CPU µs`]: cpuMicros,
  };
}

function verdictsOf(own: Sample, theirs: Sample | undefined): Verdict[] {
  const named = (verdict: Verdict, rate: number): Verdict => ({
    ...verdict,
    budget: { ...verdict.budget, work: `${own.subject}, ${rate}/s: ${verdict.budget.work}` },
  });
  const rows = { p50: BUDGETS.latencyP50, p99: BUDGETS.latencyP99, max: BUDGETS.latencyMax };
  const cold = {
    budget: BUDGETS.latencyCold,
    value: own.figures[COLD_START],
    missing: own.missing,
  };
  return [
    ...[LOW_RATE, HIGH_RATE].flatMap((rate) =>
      Object.entries(rows).map(([name, budget]) =>
        named(ratio(budget, `${rate}/s ${name} ms`, own, theirs), rate)
      )
    ),
    named(ratio(BUDGETS.latencyCpu, `${LOW_RATE}/s CPU µs`, own, theirs), LOW_RATE),
    named(cold, HIGH_RATE),
  ];
}
