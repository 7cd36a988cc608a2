/** What the scenarios of live reading share. @module */

import type { LivePlan, LiveResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import type { Peer } from "../peers/peer.ts";
import { DELIVERED, OTHERS, type WarmSubject } from "../samples.ts";

/** The part of a {@linkcode LivePlan} that a scenario chooses. */
export type LiveShape = Omit<LivePlan, "port" | "pid" | "prefix">;

const MIB = 1024 * 1024;

/** A server with live readers and their writers. */
export function liveReaders(peer: Peer, shape: LiveShape, name = peer.name): WarmSubject {
  return {
    name,
    peer,
    async measure({ port, pid, prefix }) {
      const results = await runLoad<LiveResult[]>("live.ts", { ...shape, port, pid, prefix });
      return results.map((result) => ({
        "CPU µs/delivery": result.cpuMicros,
        "MiB for readers": result.addedBytes / MIB,
        "p50 ms": result.p50Ms,
        "p99 ms": result.p99Ms,
        "p99.9 ms": result.p999Ms,
        "server share": result.serverShare,
        [DELIVERED]: result.deliveredShare,
        "load share": result.loadShare,
        [OTHERS]: result.othersShare,
      }));
    },
  };
}
