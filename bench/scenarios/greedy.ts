/** What one greedy client does to others, and what limits cost those that stay within them. @module */

import type { CreatePlan, PolitePlan, PoliteResult } from "../load/plan.ts";
import { runLoad, runWrk } from "../load/run.ts";
import { ours, oursFsync } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import { CONNECTIONS, STREAMS } from "./append.ts";
import type { Scenario } from "./scenario.ts";

const MIB = 1024 * 1024;
const GREEDY: Readonly<Record<string, PolitePlan["greedy"]>> = {
  "alone": { connections: 0, bytes: 1, reads: false },
  "2,000 connections append 256 B": { connections: 2_000, bytes: 256, reads: false },
  "64 connections append 1 MiB": { connections: 64, bytes: MIB, reads: false },
  "500 connections read 1 MiB": { connections: 500, bytes: MIB, reads: true },
};
const LIMITS: Readonly<Record<string, readonly string[]>> = {
  "no limits": [],
  "a limit of requests": ["--limit-requests", "1000000/s"],
  "limits of requests, bytes and buckets": [
    ...["--limit-requests", "1000000/s", "--limit-bytes", "1GiB/s"],
    ...["--limit-bucket-bytes", "1TiB"],
  ],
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
    return { samples: await interleave(subjects, settings), verdicts: [] };
  },
};

/** Limits for each address, which need more work than those of tokens. */
export const limits: Scenario = {
  name: "limits",
  about: "CPU per append of 256 B in memory, with limits that are never reached",
  async run(settings) {
    const subjects = Object.entries(LIMITS).map(([name, flags]): Subject => ({
      name,
      peer: ours("memory", { flags }),
      async measure({ port, pid, prefix }) {
        await runLoad("create.ts", { port, pid, prefix, count: STREAMS } satisfies CreatePlan);
        const plan = { port, pid, prefix, streams: STREAMS, bytes: 256, connections: CONNECTIONS };
        await runWrk({ ...plan, seconds: 2 });
        const { cpuMicros } = await runWrk({ ...plan, seconds: settings.seconds });
        return { "CPU µs": cpuMicros };
      },
    }));
    return { samples: await interleave(subjects, settings), verdicts: [] };
  },
};
