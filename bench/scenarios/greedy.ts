/** What one greedy client does to others. @module */

import { BUDGETS } from "../budgets.ts";
import type { PolitePlan, PoliteResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import { each, type Scenario } from "./scenario.ts";

const MIB = 1024 * 1024;
const GREEDY: Readonly<Record<string, PolitePlan["greedy"]>> = {
  "alone": { connections: 0, bytes: 1, reads: false },
  "2,000 connections append 256 B": { connections: 2_000, bytes: 256, reads: false },
  "64 connections append 1 MiB": { connections: 64, bytes: MIB, reads: false },
  "500 connections read 1 MiB": { connections: 500, bytes: MIB, reads: true },
};

/** Without any limits. */
export const greedy: Scenario = {
  name: "greedy",
  about: "synced appends of 100 clients, 2 per second each, beside a greedy one",
  async run(settings) {
    const subjects = Object.entries(GREEDY).map(([name, greedy]): Subject => ({
      name,
      peer: oursFsync,
      async measure({ port, pid, prefix }) {
        const { seconds } = settings;
        const plan: PolitePlan = { port, pid, prefix, clients: 100, seconds, greedy };
        const found = await runLoad<PoliteResult>("polite.ts", plan);
        const { p50Ms, p99Ms, refused, greedyPerSecond } = found;
        return { "p50 ms": p50Ms, "p99 ms": p99Ms, refused, "greedy/s": greedyPerSecond };
      },
    }));
    const samples = await interleave(subjects, settings);
    return { samples, verdicts: each(BUDGETS.greedy, "p99 ms", samples) };
  },
};
