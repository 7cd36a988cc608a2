/**
 * All requests for clients. `docs/http-api.md` is generated from this file. Those of the admin API
 * are in `admin/routes.ts`.
 *
 * @module
 */

import {
  bucketOf,
  CONTENT_TYPE,
  type ErrorCode,
  IF_MATCH,
  IF_NONE_MATCH,
  parsePath,
  parseStreamReference,
  type Query,
  type Route,
  STREAM_FORKED_FROM,
} from "../protocol/mod.ts";
import { isJson } from "../stream/mod.ts";
import {
  type Access,
  type Action,
  type Actions,
  APPEND,
  APPEND_OR_CLOSE,
  CREATE,
  DELETE,
  EVERYBODY,
  MANAGE,
  METHODS,
  READ,
  READ_CHECKED_BY_ROUTE,
  READ_OR_ADMIN,
  SNAPSHOT,
  WRITE_CHECKED_BY_ROUTE,
} from "./action.ts";
import { respondError } from "./reply.ts";
import { append } from "./streams/append.ts";
import { appendBatch } from "./streams/append_batch.ts";
import type { Need } from "./auth/mod.ts";
import { bootstrap } from "./streams/bootstrap.ts";
import {
  createBucket,
  deleteBucket,
  describeBucket,
  listBuckets,
  listStreams,
} from "./streams/buckets.ts";
import { consoleFile } from "./console/mod.ts";
import { create, remove } from "./streams/create.ts";
import { OPERATION } from "./exchange.ts";
import { deleteFold, getFold, getState, putFold } from "./folds/folds.ts";
import { respondPublicHealth } from "./metrics/health.ts";
import { health, readiness } from "./metrics/readiness.ts";
import { readLive } from "./live/multiplex/mod.ts";
import { metricsJson, metricsText } from "./metrics/mod.ts";
import { PROXY_ROUTES } from "./proxy/mod.ts";
import { head } from "./streams/head.ts";
import { read } from "./streams/read.ts";
import { changeStream } from "./streams/retention.ts";
import { SIGNAL_ROUTES } from "./signals/mod.ts";
import {
  deleteSnapshot,
  locateSnapshot,
  publishSnapshot,
  readSnapshot,
} from "./streams/snapshots.ts";
import type { HttpHeaders } from "./request.ts";
import { listSubscriptions } from "./subscriptions/list.ts";
import { acknowledge, claim, release, retry } from "./subscriptions/work.ts";
import {
  changeSubscription,
  deleteSubscription,
  getSubscription,
  linkStreams,
  putSubscription,
  unlinkStream,
  webhookKeys,
} from "./subscriptions/manage.ts";
import { YJS_ROUTES } from "./yjs/routes.ts";

/** By pattern. `/v1/stream/{path}` is another form of `/{bucket}/{stream}`, also for batches. */
export const ROUTES: Readonly<Record<string, Actions>> = {
  "/{bucket}/{stream}": {
    PUT: {
      purpose: "[Create a stream](#create-a-stream) or a [fork](#fork-a-stream)",
      access: CREATE,
      operation: OPERATION.create,
      checks: IF_NONE_MATCH,
      stores: true,
      handle: create,
    },
    POST: {
      purpose: "[Append](#append), or close the stream",
      access: APPEND_OR_CLOSE,
      operation: OPERATION.append,
      checks: IF_MATCH,
      stores: true,
      handle: append,
    },
    GET: {
      purpose:
        "[Read](#read), [long-poll](#long-poll) or [server-sent events](#server-sent-events)",
      access: READ,
      operation: OPERATION.read,
      handle: read,
    },
    HEAD: {
      purpose: "[Get metadata](#get-metadata)",
      access: READ,
      operation: OPERATION.head,
      handle: head,
    },
    DELETE: {
      purpose: "[Delete a stream](#delete-a-stream)",
      access: DELETE,
      operation: OPERATION.delete,
      handle: remove,
    },
    PATCH: {
      purpose: "[Change how much is kept](#delete-old-messages)",
      access: MANAGE,
      operation: OPERATION.other,
      handle: changeStream,
    },
  },
  "/{bucket}/{stream}/append-batch": {
    POST: {
      purpose: "[Append a batch](#append-a-batch)",
      access: APPEND,
      operation: OPERATION.append_batch,
      checks: IF_MATCH,
      stores: true,
      handle: appendBatch,
    },
  },
  "/{bucket}/{stream}/snapshot": {
    GET: {
      purpose: "[Find the snapshot](#snapshots)",
      access: READ,
      operation: OPERATION.snapshot_read,
      handle: locateSnapshot,
    },
  },
  "/{bucket}/{stream}/snapshot/{offset}": {
    GET: {
      purpose: "[Read the snapshot](#snapshots)",
      access: READ,
      operation: OPERATION.snapshot_read,
      handle: readSnapshot,
    },
    PUT: {
      purpose: "[Publish a snapshot](#snapshots)",
      access: SNAPSHOT,
      operation: OPERATION.snapshot_publish,
      stores: true,
      handle: publishSnapshot,
    },
    DELETE: {
      purpose: "[Not possible](#snapshots)",
      access: SNAPSHOT,
      operation: OPERATION.snapshot_delete,
      handle: deleteSnapshot,
    },
  },
  "/{bucket}/{stream}/bootstrap": {
    GET: {
      purpose: "[Read the snapshot and all later messages](#bootstrap)",
      access: READ,
      operation: OPERATION.bootstrap,
      handle: bootstrap,
    },
  },
  "/{bucket}/{stream}/fold": {
    PUT: {
      purpose: "[Fold a stream into a state](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      stores: hasModule,
      handle: putFold,
    },
    GET: {
      purpose: "[See how far the fold is](#folds)",
      access: READ,
      operation: OPERATION.fold,
      handle: getFold,
    },
    DELETE: {
      purpose: "[End that](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
  ...SIGNAL_ROUTES,
  "/{bucket}/{stream}/state": {
    GET: {
      purpose: "[Get the state of a stream](#folds)",
      access: READ,
      operation: OPERATION.state,
      handle: getState,
    },
  },
  "/{bucket}/streams/fold": {
    PUT: {
      purpose: "[Fold all streams of a bucket](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      stores: hasModule,
      handle: putFold,
    },
    GET: {
      purpose: "[Get the fold of a bucket](#folds)",
      access: READ,
      operation: OPERATION.fold,
      handle: getFold,
    },
    DELETE: {
      purpose: "[End that](#folds)",
      access: MANAGE,
      operation: OPERATION.fold,
      handle: deleteFold,
    },
  },
  "/": {
    GET: {
      purpose: "[List buckets](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.bucket_list,
      handle: listBuckets,
    },
  },
  "/{bucket}/streams": {
    GET: {
      purpose: "[List streams](#list-buckets-and-streams)",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.stream_list,
      handle: listStreams,
    },
  },
  "/{bucket}": {
    PUT: {
      purpose: "[Create a bucket](#buckets)",
      access: MANAGE,
      operation: OPERATION.bucket_create,
      handle: createBucket,
    },
    GET: {
      purpose: "[Describe a bucket](#buckets)",
      access: READ,
      operation: OPERATION.bucket_read,
      handle: describeBucket,
    },
    DELETE: {
      purpose: "[Delete an empty bucket](#buckets)",
      access: MANAGE,
      operation: OPERATION.bucket_delete,
      handle: deleteBucket,
    },
  },
  ...YJS_ROUTES,
  "/__ds/subscriptions": {
    GET: {
      purpose: "[List subscriptions that the token covers](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: listSubscriptions,
    },
  },
  "/__ds/subscriptions/{id}": {
    PUT: {
      purpose: "[Create a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: putSubscription,
    },
    PATCH: {
      purpose: "[Change its settings](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: changeSubscription,
    },
    GET: {
      purpose: "[Get a subscription and its streams](#subscriptions)",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: getSubscription,
    },
    DELETE: {
      purpose: "[Delete a subscription](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: deleteSubscription,
    },
  },
  "/__ds/subscriptions/{id}/streams": {
    POST: {
      purpose: "[Add streams by name](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: linkStreams,
    },
  },
  "/__ds/subscriptions/{id}/streams/{path}": {
    DELETE: {
      purpose: "[Remove a stream that was added by name](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: unlinkStream,
    },
  },
  "/__ds/subscriptions/{id}/claim": {
    POST: {
      purpose: "[Get streams with new events](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: claim,
    },
  },
  "/__ds/subscriptions/{id}/ack": {
    POST: {
      purpose: "[Acknowledge events, with the token of the claim](#subscriptions)",
      access: EVERYBODY,
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("claim"),
    },
  },
  "/__ds/subscriptions/{id}/release": {
    POST: {
      purpose: "[Give up a claim, with its token](#subscriptions)",
      access: EVERYBODY,
      operation: OPERATION.subscription,
      limits: "none",
      handle: release,
    },
  },
  "/__ds/subscriptions/{id}/retry": {
    POST: {
      purpose: "[Process events once more that were given up](#subscriptions)",
      access: WRITE_CHECKED_BY_ROUTE,
      operation: OPERATION.subscription,
      handle: retry,
    },
  },
  "/__ds/subscriptions/{id}/callback": {
    POST: {
      purpose: "[Acknowledge events, with the token of the webhook](#subscriptions)",
      access: EVERYBODY,
      operation: OPERATION.subscription,
      limits: "none",
      handle: acknowledge("callback"),
    },
  },
  "/__ds/jwks.json": {
    GET: {
      purpose: "[Get the public keys of webhooks](#subscriptions)",
      access: EVERYBODY,
      operation: OPERATION.subscription,
      handle: webhookKeys,
    },
  },
  ...PROXY_ROUTES,
  "/__ursula/live": {
    GET: {
      purpose: "[Read many streams](#many-streams-at-once) with one live response",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.sse,
      handle: readLive,
    },
    POST: {
      purpose: "[The same](#many-streams-at-once) for longer lists",
      access: READ_CHECKED_BY_ROUTE,
      operation: OPERATION.sse,
      handle: readLive,
    },
  },
  "/__ursula/console/{name}": {
    GET: {
      purpose: "[Get a file of the console](#web-pages)",
      access: EVERYBODY,
      operation: OPERATION.other,
      handle: ({ settings }, { request }, { offset: name }) =>
        settings.console ? consoleFile(name, request) : respondError("not_found"),
    },
  },
  "/healthz": {
    GET: {
      purpose: "[Check whether the process is up](#health-and-metrics)",
      access: EVERYBODY,
      operation: OPERATION.healthz,
      limits: "none",
      handle: health,
    },
  },
  "/readyz": {
    GET: {
      purpose: "[Check whether the node is ready](#health-and-metrics)",
      access: EVERYBODY,
      operation: OPERATION.readyz,
      limits: "none",
      handle: ({ facts }) => facts().then(readiness),
    },
  },
  "/metrics": {
    GET: {
      purpose: "[Metrics for Prometheus](#health-and-metrics)",
      access: READ_OR_ADMIN,
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsText(await facts(), credentials),
    },
  },
  "/__ursula/metrics": {
    GET: {
      purpose: "[Metrics as JSON](#health-and-metrics)",
      access: READ_OR_ADMIN,
      operation: OPERATION.metrics,
      handle: async ({ facts }, { credentials }) => metricsJson(await facts(), credentials),
    },
  },
  "/__ursula/health": {
    GET: {
      purpose: "[How the cluster is, in one sentence](#health-and-metrics)",
      access: READ_OR_ADMIN,
      operation: OPERATION.metrics,
      handle: ({ facts }) => facts().then(({ health }) => respondPublicHealth(health)),
    },
  },
};

/** Whether a request for a fold brings a module. A full bucket accepts built-in folds, which can make room. */
function hasModule(_query: Query, headers: HttpHeaders): boolean {
  return !isJson(headers.get(CONTENT_TYPE) ?? "");
}

const PATTERNS: ReadonlySet<string> = new Set(Object.keys(ROUTES));
/** Without the proxy, its paths are those of streams. */
const OWN_PATTERNS: ReadonlySet<string> = new Set(
  Object.keys(ROUTES).filter((pattern) => !Object.hasOwn(PROXY_ROUTES, pattern)),
);

/**
 * Returns the route or an error code.
 *
 * @param rawPath as in the request line, without the query
 * @param hasProxy whether the proxy is on
 */
export function routeOf(rawPath: string, hasProxy = false): Route | ErrorCode {
  return parsePath(rawPath, hasProxy ? PATTERNS : OWN_PATTERNS);
}

/** Returns undefined if the path doesn't support the method. */
export function actionOf({ pattern }: Route, method: string): Action | undefined {
  const actions = ROUTES[pattern];
  // Use no look-up by name, because clients can send any method, such as `constructor`.
  switch (method) {
    case "POST":
      return actions?.POST;
    case "GET":
      return actions?.GET;
    case "HEAD":
      return actions?.HEAD ?? actions?.GET;
    case "PUT":
      return actions?.PUT;
    case "PATCH":
      return actions?.PATCH;
    case "DELETE":
      return actions?.DELETE;
  }
}

/** Type of a request for metrics. Live reads have types of their own. */
export function operationOf(action: Action | undefined, live: string | undefined): number {
  if (action === undefined) return OPERATION.other;
  const { operation } = action;
  if (operation === OPERATION.sse && live === "long-poll") return OPERATION.long_poll;
  if (operation !== OPERATION.read || live === undefined) return operation;
  return live === "sse" ? OPERATION.sse : OPERATION.long_poll;
}

/** Returns the supported methods for `Allow`. */
export function methodsOf(route: Route): string {
  return [...METHODS.filter((method) => actionOf(route, method)), "OPTIONS"].join(", ");
}

/**
 * What a token needs for a request; empty if it needs none. Unsupported methods also need a token,
 * so that others don't learn which ones a path supports.
 */
export function needsOf(route: Route, method: string, headers: HttpHeaders): Need[] {
  const action = actionOf(route, method);
  const { scopes, rights } = action?.access ?? accessOf(route, method);
  if (scopes.length === 0) return [];
  // Subscriptions also have keys, but no stream.
  const stream = route.key || undefined;
  const need = { scopes, bucket: route.bucket || undefined, rights, stream };
  // A fork contains the data of its source. If the header isn't valid, the request fails later.
  const from = action?.operation === OPERATION.create ? headers.get(STREAM_FORKED_FROM) : null;
  const source = from === null ? undefined : parseStreamReference(from);
  return source === undefined
    ? [need]
    : [need, { ...READ, bucket: bucketOf(source), stream: source }];
}

/** Permissions for a method that the path doesn't support. */
function accessOf({ bucket, pattern }: Route, method: string): Access {
  if (bucket === "") return ROUTES[pattern]?.GET?.access ?? EVERYBODY;
  return method === "GET" || method === "HEAD" ? READ : WRITE_CHECKED_BY_ROUTE;
}
