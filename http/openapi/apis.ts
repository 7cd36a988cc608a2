/**
 * Joins the descriptions of all features with the tables of routes, for clients and for operators.
 *
 * @module
 */

import { ADMIN_PREFIX } from "../../protocol/mod.ts";
import type { Action } from "../action.ts";
import { ADMIN_ROUTES } from "../admin/routes.ts";
import { BACKUP_SCHEMAS } from "../admin/schemas/backups.ts";
import { FOLD_ADMIN_SCHEMAS } from "../admin/schemas/folds.ts";
import { MONITORING_SCHEMAS } from "../admin/schemas/monitoring.ts";
import { NODE, NODE_SCHEMAS } from "../admin/schemas/nodes.ts";
import { RAFT_SCHEMAS } from "../admin/schemas/raft.ts";
import { SUBSCRIPTION_ADMIN_SCHEMAS } from "../admin/schemas/subscriptions.ts";
import { COPY_SCHEMAS } from "../copies/schemas.ts";
import { FOLD_SCHEMAS } from "../folds/schemas.ts";
import { LATER_SCHEMAS } from "../later/schemas.ts";
import { LIVE_SCHEMAS } from "../live/schemas.ts";
import { SERVER_SCHEMAS } from "../metrics/schemas.ts";
import { MULTI_WRITE_SCHEMAS } from "../multi_write/schemas.ts";
import { PROXY_SCHEMAS } from "../proxy/schemas.ts";
import { ROUTES } from "../routes.ts";
import { SIGNAL_SCHEMAS } from "../signals/schemas.ts";
import { BUCKET_SCHEMAS, SNAPSHOT_SCHEMAS, STREAM_SCHEMAS } from "../streams/schemas.ts";
import { SUBSCRIPTION_SCHEMAS } from "../subscriptions/schemas.ts";
import { YJS_SCHEMAS } from "../yjs/schemas.ts";
import type { Alias, Api, Endpoint } from "./document.ts";
import { about } from "../../protocol/schema.ts";

/** The API at `--listen`. */
export const CLIENT_API: Api = {
  title: "Ursula",
  introduction: "A server for the Durable Streams Protocol, with buckets, batches, snapshots, " +
    "folds, signals and subscriptions. `HEAD` works wherever `GET` does. After 408, 429 and 503, " +
    "wait for `Retry-After` and try again. The admin address describes its own routes at the " +
    "same path as this document.",
  features: [
    STREAM_SCHEMAS,
    SNAPSHOT_SCHEMAS,
    BUCKET_SCHEMAS,
    MULTI_WRITE_SCHEMAS,
    LATER_SCHEMAS,
    LIVE_SCHEMAS,
    SIGNAL_SCHEMAS,
    FOLD_SCHEMAS,
    YJS_SCHEMAS,
    SUBSCRIPTION_SCHEMAS,
    PROXY_SCHEMAS,
    COPY_SCHEMAS,
    SERVER_SCHEMAS,
  ],
  endpoints: Object.entries(ROUTES).flatMap(([pattern, actions]) =>
    pathsOf(pattern).flatMap(([path, alias]) =>
      Object.entries(actions).map(([method, action]): Endpoint => ({
        ...{ route: `${method} ${pattern}`, method, path, alias, purpose: action.purpose },
        needs: needsOf(action.access),
        isSignable: method === "GET" || method === "HEAD",
        staysOpen: action.open !== "briefly",
        stores: action.stores !== "nothing" || action.variant !== undefined,
      }))
    )
  ),
};

/** The API at `--admin-listen`, without the routes for clients that it passes on. */
export const ADMIN_API: Api = {
  title: "Ursula Admin",
  introduction: "The routes for operators. `ursulactl` uses them, and checks that the cluster " +
    "stays available. This address also has the routes for clients, which their address " +
    "describes at the same path as this document.",
  features: [
    MONITORING_SCHEMAS,
    NODE_SCHEMAS,
    BACKUP_SCHEMAS,
    SUBSCRIPTION_ADMIN_SCHEMAS,
    FOLD_ADMIN_SCHEMAS,
    RAFT_SCHEMAS,
  ],
  endpoints: ADMIN_ROUTES.flatMap(({ path, onNode, methods, access }) =>
    Object.entries(methods).flatMap(([method, { purpose }]): Endpoint[] => {
      if (method === "HEAD") return [];
      const forClients = method === "GET" ? ROUTES[path]?.GET : undefined;
      const isOpen = forClients !== undefined && needsOf(forClients.access) === undefined;
      const needs = access === undefined
        ? "A token needs the scope `admin`."
        : "A token needs the scopes `admin` and `read`, for all buckets.";
      const endpoint = {
        ...{ route: `${method} ${path}`, method, path, staysOpen: false, stores: false },
        purpose: purpose || (forClients?.purpose ?? ""),
        needs: isOpen ? undefined : needs,
      };
      if (onNode === undefined) return [endpoint];
      const other = `${ADMIN_PREFIX}/nodes/{via}${onNode}`;
      return [endpoint, { ...endpoint, path: other, needs, alias: onOtherNode() }];
    })
  ),
};

/**
 * The paths that lead to a pattern. Generated clients encode the slashes in a parameter, so `/v1/` has
 * the bucket in one of its own.
 */
function pathsOf(pattern: string): [path: string, alias?: Alias][] {
  if (pattern.startsWith("/__ds/")) {
    const remark = "For the subscriptions of one bucket. Paths of streams leave the bucket out.";
    return [[`/v1/stream${pattern}`], [`/{bucket}${pattern}`, { suffix: "InBucket", remark }]];
  }
  const prefix = {
    "/{bucket}/{stream}": "/v1/stream",
    "/{bucket}/{stream}/append-batch": "/v1/append-batch",
  }[pattern];
  if (prefix === undefined) return [[pattern]];
  const remark = "At this path, creating a stream also creates its bucket.";
  return [[pattern], [`${prefix}/{bucket}/{stream}`, { suffix: "V1", remark }]];
}

function onOtherNode(): Alias {
  return {
    suffix: "OnNode",
    remark: "Any node passes this request on to the node `via`.",
    parameters: [{ ...NODE, name: "via", schema: about(NODE.schema, "The node to ask.") }],
    errors: ["invalid_node", "node_unreachable", "node_outdated"],
  };
}

function needsOf(access: Action<never>["access"]): string | undefined {
  if (typeof access === "function" || access.scopes.length === 0) return undefined;
  const either = (names: readonly string[]) => names.map((name) => `\`${name}\``).join(" or ");
  const rights = access.rights.length === 0 ? "" : `, and the right ${either(access.rights)}`;
  return `A token needs the scope ${either(access.scopes)}${rights}.`;
}
