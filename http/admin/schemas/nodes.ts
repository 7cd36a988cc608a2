/**
 * Describes the admin routes for nodes, their checks and upgrades for OpenAPI.
 *
 * @module
 */

import { MAINTENANCE, NODE_LIST, PLACEMENT_REPORT, UPGRADE_FINISHED } from "../../../protocol/admin/schemas/nodes.ts";
import { SECRET_CHECK, TLS_CHECK } from "../../../protocol/admin/schemas/peer_checks.ts";
import { type Description, type Feature, inPath, inQuery, json, type Parameter, required } from "../../openapi/description.ts";
import { integer } from "../../../protocol/schema.ts";

/** `{node}` in a path. */
export const NODE: Parameter = inPath(
  "node",
  integer("The id of a node.", { minimum: 1, maximum: 0xffff_ffff, examples: [1] }),
);


const PLACED: Omit<Description, "id"> = {
  responses: { 200: json("Where the groups are.", PLACEMENT_REPORT) },
  errors: ["no_cluster", "invalid_node", "too_few_nodes", "node_outdated", "membership_busy"],
};

const DRAINED = {
  200: json(
    "How far the node is.",
    MAINTENANCE,
  ),
};


/** The nodes of a cluster. */
export const NODE_SCHEMAS: Feature = {
  title: "Nodes",
  routes: {
    "GET /__ursula/nodes": {
      id: "listNodes",
      responses: {
        200: json(
          "The nodes.",
          NODE_LIST,
        ),
      },
    },
    "DELETE /__ursula/nodes/{node}": { id: "removeNode", parameters: [NODE], ...PLACED },
    "POST /__ursula/nodes/{node}": { id: "keepNode", parameters: [NODE], ...PLACED },
    "GET /__ursula/placement": { id: "getPlacement", ...PLACED, errors: ["no_cluster"] },
    "POST /__ursula/placement": {
      id: "setReplicas",
      parameters: [
        required(
          inQuery("replicas", integer("Voters for each group.", { minimum: 1, maximum: 9 })),
        ),
      ],
      ...PLACED,
      errors: [...PLACED.errors ?? [], "invalid_replicas"],
    },
    "POST /__ursula/leadership-shed/maintenance": { id: "drain", responses: DRAINED },
    "DELETE /__ursula/leadership-shed/maintenance": { id: "undrain", responses: DRAINED },
    "POST /__ursula/upgrade": {
      id: "finishUpgrade",
      details: "After this, you can't go back to the previous release.",
      responses: {
        200: json(
          "All groups use the newest formats.",
          UPGRADE_FINISHED,
        ),
      },
      errors: ["node_absent", "node_outdated", "node_unreachable"],
    },
    "GET /__ursula/checks/secret": {
      id: "checkSecrets",
      responses: {
        200: json(
          "The result for each other node.",
          SECRET_CHECK,
        ),
      },
    },
    "GET /__ursula/checks/tls": {
      id: "checkTls",
      responses: {
        200: json(
          "The result for each other node.",
          TLS_CHECK,
        ),
      },
    },
  },
};
