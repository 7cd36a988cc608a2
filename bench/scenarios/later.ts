/** What scheduled messages cost while they wait, and when many are due together. @module */

import { BUDGETS } from "../budgets.ts";
import type { LaterPlan, LaterResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const PLAN = { streams: 10_000, waiting: 1_000_000, due: 100_000 };

/** Messages of 100 bytes, each with a key. */
export const later: Scenario = {
  name: "later",
  about: "a million messages wait in 10,000 streams, and 100,000 more are due in the same second",
  async run(settings) {
    const subject: Subject = {
      name: oursFsync.name,
      peer: oursFsync,
      async measure({ port, pid, prefix }) {
        const plan: LaterPlan = { port, pid, prefix, ...PLAN, idleSeconds: settings.seconds };
        const found = await runLoad<LaterResult>("later.ts", plan);
        return {
          "idle CPU %": 100 * found.idleShare,
          "without them": 100 * found.emptyIdleShare,
          "B/message": found.bytesEach,
          "burst s": found.burstSeconds,
          "p99 ms": found.p99Ms,
        };
      },
    };
    const samples = await interleave([subject], settings);
    const { figures = {}, missing } = samples[0] ?? {};
    const values = [
      [BUDGETS.laterIdle, (figures["idle CPU %"] ?? NaN) / (figures["without them"] ?? NaN)],
      [BUDGETS.laterBytes, figures["B/message"]],
      [BUDGETS.laterBurst, figures["burst s"]],
      [BUDGETS.laterOthers, figures["p99 ms"]],
    ] as const;
    const verdicts = values.map(([budget, value]) =>
      missing ? { budget, missing } : { budget, value }
    );
    return { samples, verdicts };
  },
};
