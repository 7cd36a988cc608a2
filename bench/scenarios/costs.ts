/** What a job and a scheduled message cost, counted in plain appends. @module */

import type { CostsPlan, CostsResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { oursFsync, oursFsyncNode } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { interleave, type Subject } from "../samples.ts";
import { appends, CONNECTIONS, STREAMS } from "./append.ts";
import type { Scenario, Settings } from "./scenario.ts";

const COUNT = 20_000;

function costsOn(peer: Peer, settings: Settings): Subject {
  const plain = appends(peer, settings, peer.name);
  return {
    ...plain,
    async measure(server) {
      const { "CPU µs": appendMicros = NaN } = await plain.measure(server);
      const { port, pid } = server;
      const plan: CostsPlan = {
        port,
        pid,
        connections: CONNECTIONS,
        streams: STREAMS,
        count: COUNT,
      };
      const { jobMicros, scheduledMicros } = await runLoad<CostsResult>("costs.ts", plan);
      return {
        "append CPU µs": appendMicros,
        "appends per job": jobMicros / appendMicros,
        "appends per scheduled message": scheduledMicros / appendMicros,
      };
    },
  };
}

/** The sizing in `docs/operations.md` rests on these figures. */
export const costs: Scenario = {
  name: "costs",
  about: "the CPU time of a whole job and a whole scheduled message, in plain appends",
  seconds: 3,
  run: (settings) =>
    interleave([oursFsyncNode, oursFsync].map((peer) => costsOn(peer, settings)), settings),
};
