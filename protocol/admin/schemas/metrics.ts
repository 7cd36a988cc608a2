/** Schemas and types for the metrics of a node. @module */

import {
  flag,
  type Infer,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
} from "../../schema.ts";
import { TRANSFER } from "./backups.ts";

/** Allows extra properties, because these objects also have a field for each metric. */
const AND_MORE = { additionalProperties: true };

/** Something that an operator should know or repair. */
export type NodeWarning = Infer<typeof NODE_WARNING>;
export const NODE_WARNING = object({
  code: text("The subject, such as `disk` or `clock`."),
  node_id: integer("The node that is affected."),
  message: text("The problem, and what to do."),
});

/** The documented fields of `GroupMetrics`. */
export const GROUP_METRICS = named(
  "GroupMetrics",
  object(
    {
      id: integer("The number of the group."),
      leader_id: nullable(integer("The leader, if this node knows it.")),
      leads: flag("Whether this node leads it."),
      voters: list(integer(), "The nodes that vote."),
      learners: list(integer(), "The nodes that have a replica, but don't vote."),
      current_term: integer("The Raft term."),
      last_log_index: integer("The last entry in this node's log."),
      committed_index: integer("The last entry that a quorum has."),
      last_applied_index: integer("The last entry that this node has applied."),
      lag: integer("How many entries this node lacks, as far as it knows."),
      streams: integer("How many streams the group has."),
      parked_streams: optional(integer("How many of them this replica has parked.")),
      hot_bytes: integer("Their bytes that are not in cold storage yet."),
      cold_bytes: integer("Their bytes in cold storage."),
    },
    undefined,
    AND_MORE,
  ),
);

/** The documented fields of `NodeMetrics`. */
export const NODE_METRICS = named(
  "NodeMetrics",
  object(
    {
      node_id: integer("The node that responds."),
      cluster_id: text("The name of its cluster."),
      version: text("Its release."),
      uptime_ms: integer("The time since it started."),
      ready: flag("Whether `/readyz` responds with 200."),
      draining: flag("Whether an operator has drained it."),
      stopping: flag("Whether it is shutting down."),
      erased_within_ms: nullable(
        integer("How long it keeps deleted data, with `--erase-interval`."),
      ),
      transfers: optional(
        list(
          TRANSFER,
          "Unfinished restores, and copies into the cluster, if the node leads group 0.",
        ),
      ),
      warnings: list(
        NODE_WARNING,
        "What an operator should know.",
      ),
      raft_groups: list(GROUP_METRICS, "The groups that it has a replica of."),
    },
    "Also has the values of all metrics for Prometheus.",
    AND_MORE,
  ),
);
