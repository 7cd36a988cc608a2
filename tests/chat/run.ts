/**
 * Clicks at random in the starter, with many seeds:
 *
 * ```sh
 * deno run -A --config tests/deno.json tests/chat/run.ts --from 1 --seeds 300
 * ```
 *
 * With `--seconds`, it begins no more seeds after that time.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { groupsOf, play } from "./rounds.ts";
import { Stage } from "./stage.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    from: { type: "string", default: "1" },
    seeds: { type: "string", default: "300" },
    seconds: { type: "string", default: "Infinity" },
  },
});
let passed = 0;
let failed = 0;
{
  await using stage = await Stage.start();
  for (const seeds of groupsOf(Number(values.from), Number(values.seeds))) {
    if (performance.now() > Number(values.seconds) * 1000) break;
    for (const { seed, steps, problem } of await play(stage, seeds)) {
      console.log(`seed ${seed}: ${steps.join(", ")}`);
      if (problem === undefined) passed++;
      else {
        console.log(`FAILED: ${problem}\nThe backend's log ends with:\n${stage.log.slice(-500)}`);
        failed++;
      }
    }
  }
}
console.log(`${passed} passed, ${failed} failed`);
Deno.exit(failed > 0 ? 1 : 0);
