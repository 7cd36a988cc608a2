/** How the growth of V8's heaps affects live readers and memory over ten minutes. @module */

import { setTimeout } from "node:timers/promises";
import { residentBytes } from "../load/window.ts";
import { ours, type Runtime } from "../peers/ours.ts";
import { interleave, type Subject } from "../samples.ts";
import { liveReaders } from "./live.ts";
import { AGED_SSE } from "./live_spread.ts";
import type { Scenario } from "./scenario.ts";

const MiB = 2 ** 20;
const SECONDS = 600;
/** What `--trace-gc` prints for a full collection. */
const FULL_COLLECTION = /ms: (Incremental )?Mark-Compact/g;

/** The subjects by name. With a growth of 0, V8 chooses it. */
export const GROWTHS: Readonly<Record<string, readonly [Runtime, ...v8Flags: string[]]>> = {
  "Node, V8's default": ["Node", "--heap-growing-percent=0"],
  "Node, as the server sets it": ["Node"],
  "Deno, V8's default": ["Deno"],
  "Deno, with `DENO_V8_FLAGS`": ["Deno", "--heap-growing-percent=300"],
};

export const garbageCollection: Scenario = {
  name: "garbage-collection",
  about: "the SSE load of live-spread with each heap growth; has one round of ten minutes",
  roundsMin: 1,
  run(settings) {
    const subjects = Object.entries(GROWTHS).map(([name, [runtime, ...v8Flags]]) =>
      traced(name, runtime, v8Flags)
    );
    return interleave(subjects, { ...settings, rounds: 1 });
  },
};

function traced(name: string, runtime: Runtime, v8Flags: readonly string[]): Subject {
  let trace = "";
  const peer = ours("memory", {
    runtime,
    v8Flags: ["--trace-gc", ...v8Flags],
    onOutput: (text) => trace += text,
  });
  const readers = liveReaders(peer, { ...AGED_SSE, seconds: SECONDS });
  return {
    name,
    peer,
    async measure(server) {
      const watch = async (): Promise<number> => {
        await setTimeout(2 * AGED_SSE.warmSeconds * 1_000);
        trace = "";
        let sum = 0;
        for (let second = 0; second < SECONDS; second++) {
          sum += residentBytes(server.pid);
          await setTimeout(1_000);
        }
        return sum / SECONDS;
      };
      const [figures, meanBytes] = await Promise.all([readers.measure(server), watch()]);
      return {
        "full collections": trace.match(FULL_COLLECTION)?.length ?? 0,
        "mean MiB": meanBytes / MiB,
        "peak MiB": residentBytes(server.pid, "VmHWM") / MiB,
        ...figures,
      };
    },
  };
}
