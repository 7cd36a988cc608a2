/** Jobs of a queue, one by one and in batches, beside pg-boss. @module */

import { BUDGETS } from "../budgets.ts";
import type { JobsPlan, JobsResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { MODULES, postgres } from "../peers/postgres.ts";
import { interleave, type Subject } from "../samples.ts";
import { ratio, type Scenario, type Settings } from "./scenario.ts";

const WORKERS = [1, 10, 100];

function jobs(peer: Peer, workers: number, { seconds }: Settings, modules?: string): Subject {
  return {
    name: `${peer.name}, ${workers} workers`,
    peer,
    async measure({ port, pid }) {
      const plan: JobsPlan = { port, pid, workers, seconds, modules };
      const result = await runLoad<JobsResult>("jobs.ts", plan, { modules });
      return {
        "jobs/s": result.perSecond,
        "jobs/s in batches": result.batchedPerSecond,
        ...result.consumedPerSecond && { "the same, singly": result.consumedPerSecond },
        "server CPU µs": result.serverCpuMicros,
        "worker CPU µs": result.workerCpuMicros,
        "p50 ms": result.p50Ms,
        "p99 ms": result.p99Ms,
      };
    },
  };
}

/**
 * Each job, or each batch of 100, has a stream of its own. For a batch, pg-boss updates a row per job,
 * and Ursula stores one position. The latency is that of single jobs, from sending one to its handler.
 */
export const jobQueue: Scenario = {
  name: "jobs",
  about: "jobs that 1, 10 and 100 workers take, each synced, and how soon they get one",
  async run(settings) {
    const subjects = WORKERS.flatMap((workers) => [
      jobs(oursFsync, workers, settings),
      jobs(postgres, workers, settings, MODULES),
    ]);
    const samples = await interleave(subjects, settings);
    const [, , ours, theirs] = samples;
    return { samples, verdicts: [ratio(BUDGETS.jobs, "jobs/s", ours, theirs)] };
  },
};
