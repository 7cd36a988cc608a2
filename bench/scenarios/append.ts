/**
 * What the append scenarios share: the workload.
 *
 * @module
 */

import { runLoad, runWrk } from "../load/run.ts";
import type { CreatePlan } from "../load/plan.ts";
import type { Peer, Running } from "../peers/peer.ts";
import { type Figures, OTHERS, type Subject } from "../samples.ts";
import type { Settings } from "./scenario.ts";

const WARM_SECONDS = 10;

/** The default size of an append. */
export const BYTES = 256;
/** The default number of streams. */
export const STREAMS = 500;
/** The default number of connections. */
export const CONNECTIONS = 64;
/** Enough connections to saturate any of the servers. */
export const MANY = 256;

/** A server under a closed loop of appends. */
export function appends(peer: Peer, settings: Settings, name: string): Subject {
  return {
    name,
    peer,
    async measure(server: Running): Promise<Figures> {
      const { port, pid, prefix } = server;
      const create: CreatePlan = { port, pid, prefix, count: STREAMS };
      await runLoad("create.ts", create);
      const work = { port, pid, prefix, streams: STREAMS, connections: CONNECTIONS, bytes: BYTES };
      await runWrk({ ...work, seconds: WARM_SECONDS });
      const result = await runWrk({ ...work, seconds: settings.seconds });
      return {
        "appends/s": result.perSecond,
        "CPU µs": result.cpuMicros,
        "p50 ms": result.p50Ms,
        "p99 ms": result.p99Ms,
        "load share": result.loadShare,
        [OTHERS]: result.othersShare,
      };
    },
  };
}
