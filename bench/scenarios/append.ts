/**
 * What the append scenarios share: the workload.
 *
 * @module
 */

import { runLoad, runWrk, type WrkResult } from "../load/run.ts";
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
/** Connections that keep a server busy whatever it does. */
export const MANY = 256;

/** A server under a closed loop of appends. */
export function appends(
  peer: Peer,
  settings: Settings,
  { streams = STREAMS, connections = CONNECTIONS, name = peer.name, batch }: {
    streams?: number;
    connections?: number;
    name?: string;
    /** Appends in one request, and where such requests go to instead of the server's prefix. */
    batch?: { items: number; prefix: string };
  } = {},
): Subject {
  return {
    name,
    peer,
    async measure(server: Running): Promise<Figures> {
      const { port, pid, prefix } = server;
      const create: CreatePlan = { port, pid, prefix, count: streams };
      await runLoad("create.ts", create);
      const target = { prefix: batch?.prefix ?? prefix, items: batch?.items };
      const work = { port, pid, ...target, streams, connections, bytes: BYTES };
      await runWrk({ ...work, seconds: WARM_SECONDS });
      const result = await runWrk({ ...work, seconds: settings.seconds });
      return {
        "appends/s": result.perSecond * (batch?.items ?? 1),
        "CPU µs": result.cpuMicros / (batch?.items ?? 1),
        "p50 ms": result.p50Ms,
        "p99 ms": result.p99Ms,
        "load share": result.loadShare,
        [OTHERS]: result.othersShare,
      };
    },
  };
}

/** What is reported of a measurement with this number of connections. */
export type FiguresOf = (result: WrkResult, connections: number) => Figures;

/** Measures one server with each number of connections in turn: one warm-up is enough for all. */
export async function measureEach(
  { port, pid, prefix }: Running,
  connections: readonly number[],
  figuresOf: FiguresOf,
  { seconds, warmSeconds = WARM_SECONDS }: { seconds: number; warmSeconds?: number },
): Promise<Figures> {
  const create: CreatePlan = { port, pid, prefix, count: STREAMS };
  await runLoad("create.ts", create);
  const work = { port, pid, prefix, streams: STREAMS, bytes: BYTES };
  await runWrk({ ...work, connections: MANY, seconds: warmSeconds });
  const figures: Figures = {};
  let [loadShare, othersShare] = [0, 0];
  for (const count of connections) {
    const result = await runWrk({ ...work, connections: count, seconds });
    Object.assign(figures, figuresOf(result, count));
    loadShare = Math.max(loadShare, result.loadShare);
    othersShare = Math.max(othersShare, result.othersShare);
  }
  return { ...figures, "load share": loadShare, [OTHERS]: othersShare };
}
