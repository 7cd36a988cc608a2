/** Jobs of a queue, beside pg-boss. @module */

import type { JobsPlan, JobsResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync, oursFsyncNode } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { MODULES, postgres } from "../peers/postgres.ts";
import { interleave, type Subject } from "../samples.ts";
import type { Scenario, Settings } from "./scenario.ts";

const WORKERS = 10;

function jobs(peer: Peer, { seconds }: Settings, modules?: string): Subject {
  return {
    name: peer.name,
    peer,
    async measure({ port, pid }) {
      const plan: JobsPlan = { port, pid, workers: WORKERS, seconds, modules };
      const result = await runLoad<JobsResult>("jobs.ts", plan, { modules });
      return {
        "jobs/s": result.perSecond,
        "server CPU µs": result.serverCpuMicros,
        "worker CPU µs": result.workerCpuMicros,
        "p50 ms": result.p50Ms,
        "p99 ms": result.p99Ms,
      };
    },
  };
}

/** Each job has a stream of its own. The latency is from sending a job to its handler. */
export const jobQueue: Scenario = {
  name: "jobs",
  about: "jobs that 10 workers take, each synced, and how soon they get one",
  seconds: 3,
  run: (settings) =>
    interleave([
      jobs(oursFsyncNode, settings),
      jobs(oursFsync, settings),
      jobs(postgres, settings, MODULES),
    ], settings),
};
