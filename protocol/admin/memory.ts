/**
 * Metrics and wording for the memory that a node uses for its streams and subscriptions.
 *
 * @module
 */

/** The categories of a node's state memory. */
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
  /** Bytes of long-lived state, which stays in memory until it is deleted. */
  readonly state_bytes: number;
  /** From this size on, the node refuses new streams and subscriptions. */
  readonly state_bytes_max: number;
  /** How `state_bytes` is divided among the categories of state. */
  readonly uses: Readonly<Record<MemoryUse, number>>;
  /** Time until the limit is reached at the last hour's rate; null if the state isn't growing. */
  readonly full_in_ms: number | null;
  /** Large requests that were refused because the whole process was near its limit. */
  readonly large_refused: number;
}

/** The fraction of the limit at which warnings begin. */
export const MEMORY_WARNING_PART = 0.8;

/** The growth of one hour says nothing about a later time than this. */
const FORECAST_MS_MAX = 30 * 86_400_000;

/** For each category of memory use: a description, and advice on how to free that memory. */
const WORDS: Readonly<Record<MemoryUse, readonly [what: string, help: string]>> = {
  streams: ["streams", "delete streams or give them a TTL"],
  producers: ["the producers and inputs of streams", "delete streams that have many of them"],
  subscriptions: ["subscriptions", "delete subscriptions whose jobs are done"],
  positions: [
    "events that workers of subscriptions haven't acknowledged",
    "start the workers, or delete subscriptions whose jobs you don't need",
  ],
  buckets: ["buckets", "delete buckets"],
  folds: ["folds and their modules", "remove folds"],
  references: ["references to cold storage", "delete streams or set a retention policy"],
  later: ["scheduled messages", "cancel them, delete their streams"],
};

/** Returns the category that uses the most memory. */
export function largestUse(uses: MemoryMetrics["uses"]): MemoryUse {
  const names = Object.keys(WORDS) as MemoryUse[];
  return names.reduce((most, use) => uses[use] > uses[most] ? use : most);
}

/**
 * Returns the description and the advice for a category of memory use.
 *
 * @param use the category, which may be one that this release doesn't know
 */
export function memoryWords(use: string): { readonly what: string; readonly help: string } {
  const [what, help] = WORDS[use as MemoryUse] ?? WORDS.streams;
  return { what, help: `${help}, or add memory` };
}

/** How full the memory is, in whole percent of its limit. */
export function memoryPercent({ state_bytes, state_bytes_max }: MemoryMetrics): number {
  return Math.floor(100 * state_bytes / state_bytes_max);
}

/** Completes "The memory is …" with how full it is, its largest use, and when it will be full. */
export function memoryFullness(memory: MemoryMetrics): string {
  const percent = memoryPercent(memory);
  // In an empty memory, the largest use means nothing.
  const mostly = percent === 0 ? "" : `, mostly with ${memoryWords(largestUse(memory.uses)).what}`;
  if (percent >= 100) return `full${mostly}`;
  const { full_in_ms: ms } = memory;
  const when = ms === null || ms > FORECAST_MS_MAX
    ? ""
    : `, and at this rate it will be full in ${roughly(ms)}`;
  return `${percent} % full${mostly}${when}`;
}

function roughly(ms: number): string {
  const minutes = Math.ceil(ms / 60_000);
  if (minutes <= 1) return "a minute";
  if (minutes < 120) return `${minutes} minutes`;
  const hours = Math.round(minutes / 60);
  return hours < 48 ? `${hours} hours` : `${Math.round(hours / 24)} days`;
}
