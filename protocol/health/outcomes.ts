/**
 * Health by outcome: requests, cold storage and backups that fail, whatever the cause.
 *
 * @module
 */

import type { Health } from "../admin/schemas/monitoring.ts";
import type { NodeState } from "./health.ts";
import { impairedBy } from "./impairments.ts";
import { named, say } from "./words.ts";

/** How many seconds back a node's report of failed requests reaches. */
export const FAILURE_WINDOW_SECONDS = 90;

/**
 * An error counts as persistent once it has occurred in this many different seconds, which span at
 * least `STREAK_SECONDS_MIN`.
 */
const STREAK_LENGTH_MIN = 3;
const STREAK_SECONDS_MIN = 15;
/**
 * A streak of errors ends after this time without an error. That keeps the errors of separate
 * failovers from counting as one lasting problem.
 */
const QUIET_SECONDS = 10;
/**
 * Like `QUIET_SECONDS`, for the errors in {@linkcode FAULTS}. It is longer, because a cold read
 * takes 20 s to time out, so these errors can be that far apart.
 */
const FAULT_QUIET_SECONDS = 30;

/** Errors that neither a failover nor a peak of load explains, and what to do about each. */
const FAULTS: Readonly<Record<string, string>> = {
  cold_unavailable: "Check cold storage, and the nodes' access to it.",
  cold_damaged: "The log names the objects that are damaged or missing.",
  keys_unavailable: "Check that the nodes can reach the issuer of the tokens.",
  internal: "The log has the cause.",
};
const SEE_WARNINGS = "Check the warnings of ursulactl status, and the log.";

/** Reports server errors that persist. Returns undefined if there are none. */
export function failingRequests(nodes: readonly NodeState[]): Health | undefined {
  const failuresOn = ({ metrics }: NodeState) => metrics?.recent_failures ?? {};
  const codes = [...new Set(nodes.flatMap((node) => Object.keys(failuresOn(node))))]
    .filter((code) => persists(code, nodes.flatMap((node) => failuresOn(node)[code] ?? []))).sort();
  if (codes.length === 0) return undefined;
  const ids = nodes.filter((node) =>
    codes.some((code) => failuresOn(node)[code]?.some((age) => age <= quietSecondsOf(code)))
  ).map(({ id }) => id);
  const advice = codes.flatMap((code) => FAULTS[code] ?? []).join(" ") || SEE_WARNINGS;
  const sentence = `Requests keep failing on ${named(ids)}, with ${codes.join(", ")}. ${advice}`;
  return say("requests_failing", sentence, ids);
}

/** Reports that requests to cold storage keep failing. Returns undefined if they don't. */
export function failingStore(nodes: readonly NodeState[]): Health | undefined {
  const ids = withFailingStore(nodes);
  if (ids.length === 0) return undefined;
  // The error names the store, and any token can read this sentence.
  const sentence = `Cold storage keeps failing on ${named(ids)}. Writes continue until their ` +
    `backlog is full, but backups and reads of older data may fail. ${SEE_WARNINGS}`;
  return say("cold_failing", sentence, ids);
}

/** Adds failing cold storage to the summary of another problem, so that this can't hide it. */
export function withStoreFailure(nodes: readonly NodeState[], health: Health): Health {
  const impaired = impairedBy(nodes, "cold_store");
  const ids = withFailingStore(nodes).filter((id) => !impaired.includes(id));
  if (ids.length === 0 || health.code === "cold_failing") return health;
  const sentence = `${health.sentence} Also, cold storage keeps failing on ${named(ids)}.`;
  return { ...health, sentence };
}

function withFailingStore(nodes: readonly NodeState[]): number[] {
  return nodes.filter(({ metrics }) =>
    metrics?.warnings.some(({ code }) => code === "cold_failing")
  )
    .map(({ id }) => id);
}

/** Reports that the latest automatic backup has failed, or has found a listing incomplete. */
export function failingBackups(nodes: readonly NodeState[]): Health | undefined {
  const ids = nodes.filter(({ metrics }) => metrics?.backups?.failing).map(({ id }) => id);
  if (ids.length === 0) return undefined;
  const sentence = `On ${named(ids)}, the latest backup failed or the store's listing is ` +
    "incomplete. That node's log says which. This clears with the next successful backup or listing.";
  return say("backups_failing", sentence, ids);
}

/**
 * Whether an error has kept occurring for long enough to count as persistent.
 *
 * @param ages how many seconds ago requests failed with this code
 */
function persists(code: string, ages: readonly number[]): boolean {
  const streak: number[] = [];
  for (const age of [...new Set(ages)].sort((one, other) => one - other)) {
    if (age - (streak.at(-1) ?? 0) > quietSecondsOf(code)) break;
    streak.push(age);
  }
  return streak.length >= STREAK_LENGTH_MIN &&
    Math.max(...streak) - Math.min(...streak) >= STREAK_SECONDS_MIN;
}

function quietSecondsOf(code: string): number {
  return code in FAULTS ? FAULT_QUIET_SECONDS : QUIET_SECONDS;
}
