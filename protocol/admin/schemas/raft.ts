/** Schemas and types for single Raft groups. @module */

import { type Infer, integer, list, named, object } from "../../schema.ts";

const group = integer("The number of the group.");

/** This node has written a RaftSnapshot of the group. */
export type RaftSnapshotTaken = Infer<typeof RAFT_SNAPSHOT_TAKEN>;
export const RAFT_SNAPSHOT_TAKEN = object({ group, index: integer("The last log entry in it.") });

/** This node has removed the log entries that its RaftSnapshot covers. */
export type LogPurged = Infer<typeof LOG_PURGED>;
export const LOG_PURGED = object({ group, first_index: integer("The first entry that is left.") });

/** The requested node leads the group now. */
export type LeaderTransferred = Infer<typeof LEADER_TRANSFERRED>;
export const LEADER_TRANSFERRED = object({ group, leader_id: integer("The new leader.") });

/** Members of a group after a completed change. */
export type GroupMembers = Infer<typeof GROUP_MEMBERS>;
export const GROUP_MEMBERS = named(
  "GroupMembers",
  object({
    group,
    voters: list(integer(), "The nodes that vote."),
    learners: list(integer(), "The nodes that have a replica, but don't vote."),
  }),
);
