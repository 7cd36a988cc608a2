/**
 * Describes the admin routes for single Raft groups for OpenAPI.
 *
 * @module
 */

import { GROUP_MEMBERS, LEADER_TRANSFERRED, LOG_PURGED, RAFT_SNAPSHOT_TAKEN } from "../../../protocol/admin/schemas/raft.ts";
import { type Description, type Feature, inPath, inQuery, json, required } from "../../openapi/description.ts";
import { integer, text } from "../../../protocol/schema.ts";
import { NODE } from "./nodes.ts";

const GROUP = inPath("group", integer("The number of a group, from 0.", { examples: [0] }));
const TO_LEADER = "Send it to the leader of the group. Other nodes respond with `not_leader`.";

const CHANGE: Omit<Description, "id"> = {
  details: `${TO_LEADER} After \`not_caught_up\` or \`outcome_unknown\`, repeat the request ` +
    "until it succeeds.",
  parameters: [GROUP, NODE],
  responses: {
    200: json(
      "The members after the change.",
      GROUP_MEMBERS,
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
          RAFT_SNAPSHOT_TAKEN,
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
          LOG_PURGED,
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
          LEADER_TRANSFERRED,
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
