/** Appends to three nodes that sync each before it is acknowledged. @module */

import { runWrkOnNodes } from "../load/run.ts";
import { createStreams, type RunningNodes } from "../peers/nodes.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { RUNTIMES } from "../peers/ours.ts";
import { GROUPS, ursulaNodes } from "../peers/ursula_nodes.ts";
import { type Figures, oneByOne, OTHERS, type WarmSubject } from "../samples.ts";
import { BYTES, CONNECTIONS, MANY, STREAMS } from "./append.ts";
import type { Scenario, Settings } from "./scenario.ts";

/** Each node gets a third of the appends, and the JIT compiler needs tens of thousands. */
const WARM_SECONDS = 30;

export const threeNodes: Scenario = {
  name: "three-nodes",
  about: "256 B appends to 500 streams on three nodes, a third of 64 and 256 connections to each",
  seconds: 3,
  run(settings) {
    const ours = RUNTIMES.map((runtime) => ourNodes(runtime, { runtime, groups: GROUPS }));
    const subjects = [...ours, ursulaNodes].map((peer): WarmSubject<RunningNodes> => ({
      name: peer.name,
      peer,
      measure: (cluster) => measure(cluster, settings),
    }));
    return oneByOne(subjects, settings);
  },
};

/** One warm-up serves all rounds, and both numbers of connections. */
async function measure(cluster: RunningNodes, { rounds, seconds }: Settings): Promise<Figures[]> {
  const shares = await createStreams(cluster, STREAMS);
  const work = { nodes: shares, prefix: cluster.prefix, bytes: BYTES };
  await runWrkOnNodes({ ...work, connections: CONNECTIONS, seconds: WARM_SECONDS });
  const figures: Figures[] = [];
  while (figures.length < rounds) {
    const few = await runWrkOnNodes({ ...work, connections: CONNECTIONS, seconds });
    const many = await runWrkOnNodes({ ...work, connections: MANY, seconds });
    figures.push({
      "64: appends/s": few.perSecond,
      "64: CPU µs": few.cpuMicros,
      "64: p99 ms": few.p99Ms,
      "256: appends/s": many.perSecond,
      "256: CPU µs": many.cpuMicros,
      "256: p99 ms": many.p99Ms,
      "load share": Math.max(few.loadShare, many.loadShare),
      [OTHERS]: Math.max(few.othersShare, many.othersShare),
    });
  }
  // wrk counts a redirect as a success, so check that no leader has changed.
  const after = await createStreams(cluster, STREAMS);
  if (!shares.every(({ streams }, at) => isSame(streams, after[at]?.streams ?? []))) {
    throw new Error("leaderships moved meanwhile, and appends went astray");
  }
  return figures;
}

function isSame(one: readonly number[], other: readonly number[]): boolean {
  const numbers = new Set(one);
  return one.length === other.length && other.every((n) => numbers.has(n));
}
