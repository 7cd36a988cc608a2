/** How soon the official client shows the rows of a long stream. @module */

import type { RowsPlan, RowsResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

/** With and without `compact`. */
export const rows: Scenario = {
  name: "rows",
  about: "@durable-streams/state opens a stream with 1,000 rows and a million changes",
  async run(settings) {
    const subjects = [false, true].map((compact): Subject => ({
      name: compact ? "compacted" : "all messages",
      peer: oursFsync,
      async measure({ port, pid, prefix }) {
        const plan: RowsPlan = { port, pid, prefix, rows: 1_000, changes: 1_000_000, compact };
        const { ms, requests, bytes, needed, cpuMicros } = await runLoad<RowsResult>(
          "rows.ts",
          plan,
          {
            hasTestPackages: true,
          },
        );
        return {
          ms,
          requests,
          bytes,
          "times the rows": bytes / needed,
          "CPU µs per read": cpuMicros,
        };
      },
    }));
    return { samples: await interleave(subjects, settings), verdicts: [] };
  },
};
