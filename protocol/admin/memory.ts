/**
 * What a node reports about the memory for its streams and subscriptions, and how to say it.
 *
 * @module
 */

/** What can take that memory. */
export type MemoryUse =
  | "streams"
  | "producers"
  | "subscriptions"
  | "positions"
  | "buckets"
  | "folds"
  | "references"
  | "later";

/** `memory` in the metrics of a node. */
export interface MemoryMetrics {
  /** Bytes of all that stays in memory until it is deleted. */
  readonly state_bytes: number;
  /** From this size on, the node refuses new streams and subscriptions. */
  readonly state_bytes_max: number;
  /** The parts of `state_bytes`. */
  readonly uses: Readonly<Record<MemoryUse, number>>;
  /** When the limit is reached at the rate of the last hour; null if the state doesn't grow. */
  readonly full_in_ms: number | null;
  /** Large requests that were refused because the whole process was near its limit. */
  readonly large_refused: number;
}

/** From this part of the limit on, people are warned. */
export const MEMORY_WARNING_PART = 0.8;

/** For each use: what it is, and what frees it. */
const WORDS: Readonly<Record<MemoryUse, readonly [what: string, help: string]>> = {
  streams: ["streams", "delete streams or give them a TTL"],
  producers: ["the producers and inputs of streams", "delete streams that have many of them"],
  subscriptions: ["subscriptions", "delete subscriptions"],
  positions: [
    "events that workers of subscriptions haven't acknowledged",
    "start the workers, delete their subscriptions",
  ],
  buckets: ["buckets", "delete buckets"],
  folds: ["folds and their modules", "remove folds"],
  references: ["references to cold storage", "delete streams or set a retention policy"],
  later: ["scheduled messages", "cancel them, delete their streams"],
};

/** The use that takes the most. */
export function largestUse(uses: MemoryMetrics["uses"]): MemoryUse {
  const names = Object.keys(WORDS) as MemoryUse[];
  return names.reduce((most, use) => uses[use] > uses[most] ? use : most);
}

/** What a use is and what helps, for people. @param use can be one that only a newer node knows */
export function memoryWords(use: string): { readonly what: string; readonly help: string } {
  const [what, help] = WORDS[use as MemoryUse] ?? WORDS.streams;
  return { what, help: `${help}, or add memory` };
}

/** How full the memory is, in whole percent of its limit. */
export function memoryPercent({ state_bytes, state_bytes_max }: MemoryMetrics): number {
  return Math.floor(100 * state_bytes / state_bytes_max);
}

/** Continues "The memory is": how full, with what, and when it will be full. */
export function memoryFullness(memory: MemoryMetrics): string {
  const percent = memoryPercent(memory);
  const mostly = `mostly with ${memoryWords(largestUse(memory.uses)).what}`;
  if (percent >= 100) return `full, ${mostly}`;
  const { full_in_ms: ms } = memory;
  const when = ms === null ? "" : `, and at this rate it will be full in ${roughly(ms)}`;
  return `${percent} % full, ${mostly}${when}`;
}

function roughly(ms: number): string {
  const minutes = Math.ceil(ms / 60_000);
  if (minutes <= 1) return "a minute";
  if (minutes < 120) return `${minutes} minutes`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} hours` : `${Math.round(hours / 24)} days`;
}
