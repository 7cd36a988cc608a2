/** How throughput grows with cores and nodes. `scaling/slow_cores.c` explains the method. @module */

import { scratchFolder } from "../peers/process.ts";
import type { Sample } from "../samples.ts";
import { setsOf } from "../scaling/choices.ts";
import { compileLibrary } from "../scaling/clock.ts";
import { LoadGenerator } from "../scaling/generator.ts";
import { takeTurns } from "../scaling/turns.ts";
import type { Scenario } from "./scenario.ts";

/** Each set of servers ends before the next begins, because a set needs much memory. */
export const scaling: Scenario = {
  name: "scaling",
  about: "synced appends a second on 2 to 24 emulated cores, in one to six nodes",
  seconds: 3,
  withoutWrk: true,
  async run(settings) {
    const scratch = await scratchFolder(), generator = new LoadGenerator();
    try {
      const rig = { scratch, generator, library: compileLibrary(scratch) };
      const samples: Sample[] = [];
      for (const entrants of setsOf(settings.scaling)) {
        samples.push(...await takeTurns(entrants, rig, settings));
      }
      return samples;
    } finally {
      await generator.stop();
      await Deno.remove(scratch, { recursive: true });
    }
  },
};
