/** What the proxy's answers cost while there are only a few. @module */

import type { ProxyPlan, ProxyResult } from "../load/proxy.ts";
import { runLoad } from "../load/run.ts";
import { ours } from "../peers/ours.ts";
import { freePort } from "../peers/process.ts";
import { interleave, OTHERS, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const RUNTIMES = ["Node", "Deno"] as const;
const WARM_SECONDS = 4;
const LOADS = [
  { answers: 1, perSecond: 50 },
  { answers: 5, perSecond: 50 },
  { answers: 15, perSecond: 50 },
];

/** Has no budget: the figures mostly depend on what a sync costs. */
export const proxy: Scenario = {
  name: "proxy",
  about: "a few answers through the proxy, each synced and with a live reader",
  async run(settings) {
    const modelPort = freePort();
    const flags = ["--proxy-allow", `http://127.0.0.1:${modelPort}/*`];
    const subjects = RUNTIMES.flatMap((runtime) =>
      LOADS.map((load): Subject => ({
        name: `${load.answers} of ${load.perSecond} tokens/s, on ${runtime}`,
        peer: ours("fsync", { runtime, flags }),
        async measure({ port, pid }) {
          const times = { warmSeconds: WARM_SECONDS, seconds: settings.seconds };
          const plan: ProxyPlan = { port, pid, modelPort, ...load, ...times };
          const result = await runLoad<ProxyResult>("proxy.ts", plan);
          const { serverMicros, p50Ms, othersShare } = result;
          return { "server µs": serverMicros, "p50 ms": p50Ms, [OTHERS]: othersShare };
        },
      }))
    );
    return { samples: await interleave(subjects, settings), verdicts: [] };
  },
};
