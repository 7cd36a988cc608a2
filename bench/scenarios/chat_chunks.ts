/** The chat adapter's CPU time for each kind of chunk. @module */

import { BUDGETS } from "../budgets.ts";
import { CHUNK_KINDS } from "../load/chunk_kinds.ts";
import { runLoad } from "../load/run.ts";
import { oursMemory } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

/** If the cost is linear, a chunk costs the same at both sizes. */
export const chatChunks: Scenario = {
  name: "chat-chunks",
  about: "CPU time of the chat adapter per chunk, in answers of 1,000 and 10,000 chunks",
  async run(settings) {
    const subjects = Object.keys(CHUNK_KINDS).map((kind): Subject => ({
      name: kind,
      peer: oursMemory,
      measure: ({ port }) => runLoad("chat_chunks.ts", { port, kind }, { hasTestPackages: true }),
    }));
    const samples = await interleave(subjects, settings);
    const growth = samples.map(({ figures }) =>
      (figures["with a page µs, 10,000"] ?? NaN) / (figures["with a page µs, 1,000"] ?? NaN)
    );
    return { samples, verdicts: [{ budget: BUDGETS.chatChunks, value: Math.max(...growth) }] };
  },
};
