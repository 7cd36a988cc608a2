/** Calculates the figures of a round. @module */

import type { Figures } from "../samples.ts";
import type { Thread } from "./threads.ts";

/** Requests, items or deliveries in a second of the server's clock. This one is published. */
export const RAW_RATE = "raw/s";

/** What happened in a round. */
export interface Observation {
  /** Its length on a real clock. */
  readonly realMs: number;
  readonly slowdown: number;
  /** The emulated cores of each node. */
  readonly shards: number;
  /** Requests, items or deliveries. */
  readonly count: number;
  readonly syncs: number;
  readonly polls: number;
  /** For each node: what its threads have used, and the ids of those that run shards. */
  readonly nodes: readonly { threads: readonly Thread[]; shardIds: readonly number[] }[];
}

/** Times and calls are for each thing counted, and "busy" is a share of an emulated core. */
export function figuresOf(observation: Observation): Figures {
  const { realMs, slowdown, shards, count, syncs, polls, nodes } = observation;
  const coreMicros = 1_000 * realMs / slowdown;
  const raw = 1e6 * count / coreMicros;
  const ofNodes = nodes.map(({ threads }) => sum(threads.map(({ micros }) => micros)));
  const ofShards = nodes.map(({ threads, shardIds }) =>
    shardIds.map((id) => threads.find((thread) => thread.id === id)?.micros ?? 0)
  );
  const total = sum(ofNodes), totalOfShards = sum(ofShards.flat());
  // Helper threads aren't slowed down, so a node can use more than its cores would give it.
  const overdraft = Math.max(1, Math.max(...ofNodes) / (shards * coreMicros));
  const firstNode = (ofShards[0] ?? []).map((micros, at) => [`busy ${at}`, micros / coreMicros]);
  return {
    [RAW_RATE]: raw,
    "charged/s": raw / overdraft,
    "CPU µs": total / count,
    "helpers µs": (total - totalOfShards) / count,
    "syncs": syncs / count,
    "polls": polls / count,
    "mean busy": totalOfShards / (nodes.length * shards * coreMicros),
    ...Object.fromEntries(firstNode),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
