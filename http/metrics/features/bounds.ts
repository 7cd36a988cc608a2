import { RAFT_TIMING } from "../../../group/mod.ts";
import { LIMIT_NAMES } from "../../../protocol/mod.ts";
import type { BoundFacts, GroupFacts, ShardFacts } from "../../../shard/mod.ts";
import { type JsonObject, sum } from "../json.ts";
import { counter, gauge, type Section } from "../metric.ts";

/** Metrics of the node's resource limits, and of per-caller limits. */
export const BOUND_METRICS: Section = {
  title: "Bounds",
  metrics: [
    gauge("ursula_bound_value", "bounds.*.now", "Current value of a limited resource.", "bound"),
    gauge(
      "ursula_bound_limit",
      "bounds.*.max",
      "The limit: a minimum for disk_free_bytes, a maximum for all others.",
      "bound",
    ),
    counter(
      "ursula_bound_refused_total",
      "bounds.*.refused",
      "Requests that got 503 because of this limit.",
      "bound",
    ),
    counter(
      "ursula_sender_refused_total",
      "limits.*.refused",
      "Requests rejected because their caller reached a rate limit, a quota or its connection " +
        "limit.",
      "limit",
    ),
  ],
  notes: [
    "The label `bound` is one of these:",
    "",
    "- `hot_bytes`: memory for data that is not in cold storage yet",
    "- `state_bytes`: memory for streams, subscriptions and all else that stays until it is deleted",
    "- `writes_in_flight`: writes in progress, and those that their queue has rejected (`--max-append-wait`)",
    "- `body_bytes_in_flight`: memory for request bodies (`--max-body-bytes-in-flight`)",
    "- `live_readers`: SSE and long-poll readers, limited by `--max-live-readers`, memory and file descriptors",
    "- `bootstrap_kept_bytes`: deleted data that running bootstraps still need",
    "- `proposals_in_flight`, `proposal_bytes_in_flight`: writes that wait for a quorum, in the " +
    "group that has the most",
    "- `disk_free_bytes`: free disk space",
  ],
};

/** `bounds` in the JSON report: how much of each limited resource is used. */
export function boundsReport(
  shards: readonly ShardFacts[],
  groups: readonly GroupFacts[],
): JsonObject {
  const total = (bounds: readonly (BoundFacts | undefined)[]): BoundFacts => ({
    now: sum(bounds, (bound) => bound?.now ?? 0),
    max: sum(bounds, (bound) => bound?.max ?? 0),
    refused: sum(bounds, (bound) => bound?.refused ?? 0),
  });
  // Report the maximum over all groups. The limits on the number and on the bytes of Raft
  // proposals share one count of rejections.
  const refused = sum(groups, ({ overloads }) => overloads);
  const most = (field: "proposals" | "proposalBytes", max: number): BoundFacts => ({
    now: groups.reduce((most, group) => Math.max(most, group[field]), 0),
    max,
    refused,
  });
  const disk = shards.find(({ disk }) => disk.freeBytes !== undefined)?.disk;
  const bounds: Record<string, BoundFacts> = {
    hot_bytes: total(shards.map(({ hotBytes }) => hotBytes)),
    writes_in_flight: total(shards.map(({ writes }) => writes)),
    body_bytes_in_flight: total(shards.map(({ plane }) => plane?.bodies)),
    live_readers: total(shards.map(({ plane }) => plane?.liveReaders)),
    bootstrap_kept_bytes: total(shards.map(({ kept }) => kept)),
    proposals_in_flight: most("proposals", RAFT_TIMING.uncommittedEntriesMax),
    proposal_bytes_in_flight: most("proposalBytes", RAFT_TIMING.uncommittedBytesMax),
  };
  const memory = shards[0]?.memory;
  if (memory !== undefined && memory.bytesMax < Infinity) {
    const refused = sum(shards, ({ memory }) => memory?.refused ?? 0);
    bounds["state_bytes"] = { now: memory.bytes, max: memory.bytesMax, refused };
  }
  if (disk?.freeBytes !== undefined) {
    const refused = sum(shards, ({ disk }) => disk.refused);
    bounds["disk_free_bytes"] = { now: disk.freeBytes, max: disk.freeBytesMin, refused };
  }
  return bounds;
}

/** `limits` in the JSON report: the number of requests that each per-caller limit has rejected. */
export function limitsReport(shards: readonly ShardFacts[]): JsonObject {
  return Object.fromEntries(
    LIMIT_NAMES.map((
      name,
    ) => [name, { refused: sum(shards, ({ plane }) => plane?.limited?.[name] ?? 0) }]),
  );
}
