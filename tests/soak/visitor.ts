import type { Cluster } from "../cluster/cluster.ts";
import { pause } from "../http/expect.ts";
import { type Following, LiveReader } from "../writers/live_reader.ts";
import type { StreamModel } from "../writers/stream_model.ts";

const FOLLOW_MS = 8_000;
const PAUSE_MS = 50;

/** Follows one random stream after another, on random nodes. */
export interface Visitor {
  /** Size of the data that it has read. */
  bytes: number;
  run(stop: AbortSignal): Promise<void>;
}

/** @param streams returns the current streams @param next random numbers from 0 to 1 */
export function visitor(
  cluster: Cluster,
  streams: () => readonly StreamModel[],
  following: Following,
  next: () => number,
): Visitor {
  const pick = <T>(among: readonly T[]): T | undefined => among[Math.floor(next() * among.length)];
  return {
    bytes: 0,
    async run(stop) {
      for (; !stop.aborted; await pause(PAUSE_MS)) {
        const model = pick(streams());
        if (model === undefined) continue;
        const reader = new LiveReader(model, following, () => pick(cluster.running));
        const from = reader.offset;
        await reader.run(AbortSignal.any([stop, AbortSignal.timeout(FOLLOW_MS)]));
        this.bytes += reader.offset - from;
      }
    },
  };
}
