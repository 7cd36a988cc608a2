/**
 * Describes the admin routes for single Raft groups for OpenAPI.
 *
 * @module
 */

import type {
  GroupMembers,
  LeaderTransferred,
  LogPurged,
  RaftSnapshotTaken,
} from "../../../protocol/admin/api.ts";
import {
  type Description,
  type Feature,
  inPath,
  inQuery,
  json,
  required,
} from "../../openapi/description.ts";
import { integer, list, named, object, text } from "../../openapi/schema.ts";
import { NODE } from "./nodes.ts";

const GROUP = inPath("group", integer("The number of a group, from 0.", { examples: [0] }));
const group = integer("The number of the group.");
const TO_LEADER = "Send it to the leader of the group. Other nodes respond with `not_leader`.";

const CHANGE: Omit<Description, "id"> = {
  details: `${TO_LEADER} After \`not_caught_up\` or \`outcome_unknown\`, repeat the request ` +
    "until it succeeds.",
  parameters: [GROUP, NODE],
  responses: {
    200: json(
      "The members after the change.",
      named(
        "GroupMembers",
        object<GroupMembers>({
          group,
          voters: list(integer(), "The nodes that vote."),
          learners: list(integer(), "The nodes that have a replica, but don't vote."),
        }),
      ),
    ),
  },
  errors: [
    ...["invalid_group", "invalid_node", "not_leader", "node_absent", "node_outdated"] as const,
    ...["membership_busy", "not_caught_up", "too_few_nodes", "transfer_failed"] as const,
    ...["no_cluster", "not_a_voter"] as const,
  ],
};

/** Single Raft groups. */
export const RAFT_SCHEMAS: Feature = {
  title: "Raft groups",
  routes: {
    "POST /__ursula/raft/{group}/snapshot": {
      id: "takeRaftSnapshot",
      parameters: [GROUP],
      responses: {
        200: json(
          "This node has written the snapshot.",
          object<RaftSnapshotTaken>({ group, index: integer("The last log entry in it.") }),
        ),
      },
      errors: ["invalid_group", "not_leader"],
    },
    "POST /__ursula/raft/{group}/purge": {
      id: "purgeLog",
      parameters: [GROUP],
      responses: {
        200: json(
          "This node has removed the entries.",
          object<LogPurged>({ group, first_index: integer("The first entry that is left.") }),
        ),
      },
      errors: ["invalid_group", "not_leader"],
    },
    "POST /__ursula/raft/{group}/leader/transfer/{node}": {
      id: "transferLeader",
      details: TO_LEADER,
      parameters: [GROUP, NODE],
      responses: {
        200: json(
          "The node leads the group.",
          object<LeaderTransferred>({ group, leader_id: integer("The new leader.") }),
        ),
      },
      errors: [
        ...["invalid_group", "invalid_node", "not_a_voter", "not_leader", "node_absent"] as const,
        ...["node_outdated", "transfer_failed"] as const,
      ],
    },
    "POST /__ursula/raft/{group}/learners/{node}": {
      id: "addLearner",
      ...CHANGE,
      details:
        `${CHANGE.details} A cluster that a node has joined, or whose number of replicas was set, ` +
        "chooses the nodes of each group by itself, and removes other learners within seconds.",
    },
    "POST /__ursula/raft/{group}/replace/{node}": { id: "replaceMember", ...CHANGE },
    "POST /__ursula/raft/{group}/membership": {
      id: "setVoters",
      ...CHANGE,
      details:
        `${CHANGE.details} If it is refused, the group doesn't move to these voters later, ` +
        "but it may already have added new nodes as learners, and removed the members that " +
        "these replace.",
      parameters: [
        GROUP,
        required(inQuery(
          "voters",
          text("The ids of the nodes, such as `1,2,3`.", {
            pattern: "^[1-9][0-9]*(,[1-9][0-9]*)*$",
          }),
        )),
      ],
      errors: [...CHANGE.errors ?? [], "invalid_voters"],
    },
  },
};
