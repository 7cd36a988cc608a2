/**
 * Describes the admin routes for nodes, their checks and upgrades for OpenAPI.
 *
 * @module
 */

import type {
  Maintenance,
  NodeList,
  PlacedNodeReport,
  PlacementMove,
  PlacementReport,
  UpgradeFinished,
} from "../../../protocol/admin/api.ts";
import type { PeerCheck, SecretComparison } from "../../../protocol/admin/peer_checks.ts";
import {
  type Description,
  type Feature,
  inPath,
  inQuery,
  json,
  type Parameter,
  required,
} from "../../openapi/description.ts";
import {
  choice,
  flag,
  integer,
  list,
  named,
  nullable,
  object,
  optional,
  text,
} from "../../openapi/schema.ts";

/** `{node}` in a path. */
export const NODE: Parameter = inPath(
  "node",
  integer("The id of a node.", { minimum: 1, maximum: 0xffff_ffff, examples: [1] }),
);

const PLACEMENT = named(
  "Placement",
  object<PlacementReport>({
    replicas: nullable(integer("The voters of each group; `null` if all nodes have all groups.")),
    replace_after_ms: nullable(integer("When the groups of a lost node get new replicas.")),
    nodes: list(
      object<PlacedNodeReport>({
        node_id: integer(),
        url: text("Its address for clients."),
        zone: text("Its `--zone`."),
        role: choice(["full", "reader"]),
        state: choice(
          ["active", "absent", "lost", "leaving", "removable"],
          "`absent`: no node reaches it. `lost`: others have got its groups. `leaving`: its " +
            "groups are moving. `removable`: it has none left, so its machine can go.",
        ),
        groups: integer("Groups that it has."),
        groups_planned: integer("Groups that it should have."),
        leads: integer("Groups that it leads."),
      }),
      "Empty if all nodes have all groups.",
    ),
    moving: integer("Groups that are on their way to other nodes."),
    moves: optional(list(
      object<PlacementMove>({ reason: text("For people."), groups: integer() }),
      "What these groups are doing.",
    )),
    groups_short: integer("Groups with fewer voters than `replicas`."),
    groups_in_one_zone: integer(
      "Groups with several voters in one zone, although there are others.",
    ),
    nodes_max: integer("How many nodes can have replicas."),
  }),
);

const PLACED: Omit<Description, "id"> = {
  responses: { 200: json("Where the groups are.", PLACEMENT) },
  errors: ["no_cluster", "invalid_node", "too_few_nodes", "node_outdated", "membership_busy"],
};

const DRAINED = {
  200: json(
    "How far the node is.",
    named(
      "Maintenance",
      object<Maintenance>({
        node_id: integer(),
        draining: flag("Whether it gives its groups to other leaders."),
        leaderships: integer("Groups that it still leads."),
      }),
    ),
  ),
};

const CHECK = { node_id: integer(), problem: nullable(text("Why the check has failed.")) };
const MATCHES = ["secret", "other_secret", "none"];

/** The nodes of a cluster. */
export const NODE_SCHEMAS: Feature = {
  title: "Nodes",
  routes: {
    "GET /__ursula/nodes": {
      id: "listNodes",
      responses: {
        200: json(
          "The nodes.",
          named(
            "NodeList",
            object<NodeList>({
              node_id: integer("The node that responds."),
              nodes: list(object<NodeList["nodes"][number]>({
                node_id: integer(),
                reachable: flag("Whether the responding node has a connection to it."),
                problem: nullable(text("Why it has none, if that is known.")),
              })),
            }),
          ),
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
          object<UpgradeFinished>({
            command_version: integer("The newest version of log entries."),
            groups: integer("Groups that used an older one before."),
          }),
        ),
      },
      errors: ["node_absent", "node_outdated", "node_unreachable"],
    },
    "GET /__ursula/checks/secret": {
      id: "checkSecrets",
      responses: {
        200: json(
          "The result for each other node.",
          object({
            nodes: list(object<SecretComparison>({
              ...CHECK,
              secret: nullable(choice(MATCHES, "What this node's secret is to the other node.")),
              other_secret: nullable(
                choice(MATCHES, "What its next or previous secret is to the other node."),
              ),
            })),
          }),
        ),
      },
    },
    "GET /__ursula/checks/tls": {
      id: "checkTls",
      responses: {
        200: json(
          "The result for each other node.",
          object({ nodes: list(object<PeerCheck>(CHECK)) }),
        ),
      },
    },
  },
};
