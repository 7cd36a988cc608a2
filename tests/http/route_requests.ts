/**
 * Requests that succeed, for every route. The table of permissions, the test of guards and the
 * fuzzer all send these, and fail for a route that has none.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Action } from "../../http/action.ts";
import { ROUTES } from "../../http/routes.ts";
import { type CopyStep, parseQuery } from "../../protocol/mod.ts";
import { batchOf } from "../fixtures/batch.ts";
import { ASKING, type GuardedNode, locationIn, type Sent } from "./guarded_node.ts";

/** What a request has besides its method. Its path is that of its route, unless it says otherwise. */
interface Parts extends Partial<Pick<Sent, "path" | "headers" | "body">> {
  readonly query?: string;
}

/** How to use a route. */
export interface Example extends Parts {
  /** Creates what it needs besides the usual data, and returns parts that depend on that. */
  readonly before?: (node: GuardedNode) => Promise<Parts | unknown>;
  /** Its status, if it can't succeed. */
  readonly status?: number;
  /** Whether it needs no token of the auth file, so that its caller is an address. */
  readonly isPublic?: true;
  /** Whether its work goes on after its response. */
  readonly outlasts?: true;
  /** For a route that carries other requests: the status of the one in this example. */
  readonly statusIn?: (text: string) => number;
}

/** Values for the parts of a pattern. */
const PARTS: Readonly<Record<string, string>> = {
  "{bucket}": "orders",
  "{stream}": "1",
  "{offset}": "2".padStart(20, "0"),
  "{id}": "packer",
  "{path}": "orders%2F1",
  "{name}": "app.js",
  "{group}": "1",
  "{node}": "1",
  "{key}": "a/b.json",
};

const JSON_TYPE = { "content-type": "application/json" };
const TEXT = { "content-type": "text/plain" };
const BYTES = { "content-type": "application/octet-stream" };
const LATER = { ...TEXT, "stream-delay": "3600", "stream-message-key": "reminder" };
const CLOSE = { ...TEXT, "stream-closed": "true" };
const STREAM = "/orders/1";
const SNAPSHOT = `${STREAM}/snapshot/${PARTS["{offset}"]}`;
const CHECKPOINT = `${STREAM}/checkpoint/${PARTS["{offset}"]}`;
const DRAFT = `${STREAM}/copy-draft`;
const DOCUMENT = "/v1/yjs/orders/docs/1";
const SUBSCRIPTION = "/v1/stream/__ds/subscriptions/packer";
const SETTINGS = {
  type: "pull-wake",
  pattern: "orders/*",
  wake_stream: "orders/packer/wakes",
  concurrency: 1,
  dead_letter_stream: "orders/packer/failures",
};
/** An empty update of Yjs, after its length. */
const UPDATE = Uint8Array.of(2, 0, 0);
const FOLD = { builtin: "latest-by-key" };
const MODULE = { headers: { "content-type": "application/wasm" }, body: "\0asm" };
const NO_MODULE = { headers: { accept: "application/wasm" }, status: 404 };
const COPIED = { ...TEXT, "stream-copy-progress": "1" };
const BASE = { "stream-copy-start": "2", "stream-copy-base": "snapshot" };

const json = (value: object) => ({ headers: JSON_TYPE, body: JSON.stringify(value) });
const without = (path: string) => (node: GuardedNode) => node.prepare("DELETE", path);
const withWaiting = (node: GuardedNode) => node.prepare("POST", STREAM, LATER, "x");
const withDraft = (node: GuardedNode) => node.prepare("PUT", DRAFT, JSON_TYPE);
const withSnapshot = (node: GuardedNode) => node.prepare("PUT", SNAPSHOT, TEXT, "a");
const withCheckpoint = (node: GuardedNode) => node.prepare("PUT", CHECKPOINT, TEXT, "a");

async function withEmpty(node: GuardedNode): Promise<void> {
  await node.prepare("DELETE", STREAM);
  await node.prepare("PUT", STREAM, TEXT);
}

async function withJson(node: GuardedNode): Promise<void> {
  await node.prepare("DELETE", STREAM);
  await node.prepare("PUT", STREAM, JSON_TYPE, "1");
}

async function withFold(node: GuardedNode): Promise<void> {
  await withJson(node);
  await node.prepare("PUT", `${STREAM}/fold`, JSON_TYPE, JSON.stringify(FOLD));
}

function withBucketFold(node: GuardedNode): Promise<unknown> {
  return node.prepare("PUT", "/orders/streams/fold", JSON_TYPE, JSON.stringify(FOLD));
}

async function withDocument(node: GuardedNode): Promise<void> {
  await node.prepare("DELETE", STREAM);
  await node.prepare("PUT", DOCUMENT, BYTES);
  await node.prepare("POST", DOCUMENT, BYTES, UPDATE);
  await node.prepare("DELETE", `${DOCUMENT}?awareness=new`);
  await node.prepare("PUT", `${DOCUMENT}?awareness=cursors`);
}

async function withSubscription(node: GuardedNode): Promise<void> {
  await node.prepare("PUT", SUBSCRIPTION, JSON_TYPE, JSON.stringify(SETTINGS));
  await node.prepare("POST", STREAM, TEXT, "c");
}

/** A worker has claimed the subscription. */
async function withClaim(node: GuardedNode): Promise<Parts> {
  await withSubscription(node);
  const claimed = await node.prepare("POST", `${SUBSCRIPTION}/claim`, JSON_TYPE, '{"worker":"a"}');
  const { token, wake_id, generation, streams: [{ path, tail_offset }] } = JSON.parse(claimed.text);
  return {
    headers: { ...JSON_TYPE, authorization: `Bearer ${token}` },
    body: JSON.stringify({ wake_id, generation, acks: [{ stream: path, offset: tail_offset }] }),
  };
}

/** A step of a copy with two messages, for the stream or for a draft that replaces it. */
function stepping(more: Partial<CopyStep>): Example {
  const headers = { ...JSON_TYPE, ...more.publish && { "stream-copy-draft": "true" } };
  const before = async (node: GuardedNode): Promise<Parts> => {
    await withJson(node);
    if (more.publish) await withDraft(node);
    const find = async (headers: object) => {
      const { stream } = JSON.parse(
        (await node.prepare("GET", `${STREAM}/copy-state`, headers)).text,
      );
      return {
        incarnation: stream.incarnation,
        tail: stream.tail_position,
        written_ms: stream.written_ms,
      };
    };
    const { incarnation, tail } = await find(headers);
    const publish = more.publish && { ...more.publish, replaces: await find({}) };
    const step = { incarnation, tail, revision: 0, progress: "1", note: "", ...more, publish };
    return { body: `${JSON.stringify(step)}\n[1,2]` };
  };
  // Tests choose the requests with a body before they prepare them.
  return { before, headers, body: "" };
}

function withNewName(): Promise<Parts> {
  return Promise.resolve({ headers: { ...ASKING, "stream-attempt": crypto.randomUUID() } });
}

/** An answer that is still running. */
function withAnswer(isSigned: boolean): Example {
  const before = async (node: GuardedNode) => {
    const url = locationIn(await node.prepare("POST", "/v1/proxy", ASKING));
    return { path: isSigned ? url : url.split("?")[0] };
  };
  return isSigned ? { before, isPublic: true } : { before };
}

/** The example, and the same as both kinds of live read. */
function alsoLive(name: string, example: Example): Record<string, Example> {
  const live = (mode: string) => ({
    [`${name} as ${mode}`.trim()]: {
      ...example,
      query: [example.query, `offset=now&live=${mode}`].filter(Boolean).join("&"),
    },
  });
  return { [name]: example, ...live("sse"), ...live("long-poll") };
}

/** A multi-write with one item. */
function carrying(
  method: string,
  headers: object,
  body: string,
  before?: Example["before"],
): Example {
  const items = JSON.stringify([{ method, path: STREAM, headers, length: body.length }]);
  return { before, body: `${items}\n${body}`, statusIn: (text) => JSON.parse(text).status };
}

const only = (example: Example = {}) => ({ "": example });
const PUBLIC = only({ isPublic: true });
const UNPROVEN: Example = { before: withSubscription, ...json({}), isPublic: true, status: 401 };
const AWARENESS = { before: withDocument, query: "awareness=cursors" };
const IN_BUCKET = { query: "prefix=orders/" };
const FOLLOWED = "stream=orders/1&from=now&stream=orders/1//typing&pattern=orders/new/*";

/** Examples by request, and by what is special about them. */
const EXAMPLES: Readonly<Record<string, Readonly<Record<string, Example>>>> = {
  "PUT /{bucket}/{stream}": {
    "": { before: without(STREAM), headers: TEXT },
    "with a message": { before: without(STREAM), headers: TEXT, body: "x" },
    "closed": { before: without(STREAM), headers: CLOSE },
    "as a fork": {
      before: without(STREAM),
      headers: { ...TEXT, "stream-forked-from": "/orders/2" },
    },
  },
  "POST /{bucket}/{stream}": {
    "": { headers: TEXT, body: "x" },
    "as a producer": {
      before: withJson,
      headers: { ...JSON_TYPE, "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" },
      body: '[{"a":[1,"b"]},2]',
    },
    "with only an input": { headers: { "stream-input": "orders/2 -1 00000000000000000001~1" } },
    "with a recovered input": {
      headers: {
        "stream-input": "orders/3 -1 00000000000000000001~1",
        "stream-input-recovery": "- a1",
      },
    },
    "for later": { headers: { ...TEXT, "stream-delay": "3600" }, body: "x" },
    "to close": { headers: CLOSE },
    "to close with a message": { headers: CLOSE, body: "x" },
  },
  "GET /{bucket}/{stream}": alsoLive("", {}),
  "HEAD /{bucket}/{stream}": only(),
  "DELETE /{bucket}/{stream}": only(),
  "PATCH /{bucket}/{stream}": only({ headers: { "stream-max-bytes": "1000000" } }),
  "POST /{bucket}/{stream}/append-batch": only({ headers: TEXT, body: batchOf(["x", "y"]) }),
  "GET /{bucket}/{stream}/snapshot": only({ before: withSnapshot }),
  "GET /{bucket}/{stream}/snapshot/{offset}": only({ before: withSnapshot }),
  "PUT /{bucket}/{stream}/snapshot/{offset}": only({ headers: TEXT, body: "long" }),
  "DELETE /{bucket}/{stream}/snapshot/{offset}": only({ status: 404 }),
  "GET /{bucket}/{stream}/checkpoint": only({ before: withCheckpoint }),
  "DELETE /{bucket}/{stream}/checkpoint": only({ before: withCheckpoint }),
  "PUT /{bucket}/{stream}/checkpoint/{offset}": only({ headers: TEXT, body: "long" }),
  "GET /{bucket}/{stream}/bootstrap": only({ before: withSnapshot }),
  "GET /": only(),
  "GET /{bucket}/streams": only({ query: "limit=10" }),
  "PUT /{bucket}": {
    "": {},
    "with settings": { headers: { "stream-default-ttl": "none", "stream-folder-quota": "1GiB" } },
    "?folder": { query: "folder=2", headers: { "stream-folder-quota": "1GiB" } },
  },
  "GET /{bucket}": { "": {}, "?folder": { query: "folder=packer" } },
  "DELETE /{bucket}": only({ status: 409 }),
  "POST /{bucket}/{stream}/later": {
    "": { headers: { ...TEXT, "stream-deliver-at": "2999-01-31T12:00:00Z" }, body: "x" },
    "with another sender's key": { before: withWaiting, headers: LATER, body: "long" },
  },
  "GET /{bucket}/{stream}/later": only({ before: withWaiting, query: "limit=10" }),
  "DELETE /{bucket}/{stream}/later": only({ before: withWaiting, query: "key=reminder" }),
  "PUT /{bucket}/{stream}/fold": {
    "": { before: withJson, ...MODULE },
    "built-in": { before: withJson, ...json(FOLD) },
  },
  "GET /{bucket}/{stream}/fold": {
    "": { before: withFold },
    "as a module": { before: withFold, ...NO_MODULE },
  },
  "DELETE /{bucket}/{stream}/fold": only({ before: withFold }),
  "GET /{bucket}/{stream}/state": only({ before: withFold }),
  "PUT /{bucket}/streams/fold": { "": MODULE, "built-in": json(FOLD) },
  "GET /{bucket}/streams/fold": {
    "": { before: withBucketFold },
    "as a module": { before: withBucketFold, ...NO_MODULE },
  },
  "DELETE /{bucket}/streams/fold": only({ before: withBucketFold }),
  "GET /{bucket}/{stream}/copy": only(),
  "PUT /{bucket}/{stream}/copy": {
    "": { before: withEmpty, headers: { ...COPIED, ...BASE }, body: "long" },
    "without a progress": { headers: { ...TEXT, ...BASE }, body: "long" },
  },
  "POST /{bucket}/{stream}/copy": {
    "": { headers: COPIED, body: batchOf(["x", "y"]) },
    "to close": { before: withJson, headers: { ...COPIED, ...CLOSE, ...JSON_TYPE }, body: "[1,2]" },
  },
  "GET /{bucket}/{stream}/copy/{offset}": only({ path: `${STREAM}/copy/-1` }),
  "GET /{bucket}/{stream}/copy-base/{offset}": only({ before: withSnapshot }),
  "PUT /{bucket}/{stream}/copy-draft": only({ headers: TEXT }),
  "DELETE /{bucket}/{stream}/copy-draft": only({ before: withDraft }),
  "GET /{bucket}/{stream}/copy-state": only({ before: withWaiting, query: "since=0" }),
  "POST /{bucket}/{stream}/copy-state": {
    "": stepping({ times: [1, 5], producers: [{ id: "p", epoch: 1, seq: 2 }] }),
    "to replace": stepping({
      lineage: [{ incarnation: "a.0.1", shift: 0, to: 4, recovery: "a1" }],
      scheduled: [{ at_ms: 5, index: 1, body: btoa("[3]") }],
      publish: { ttl: 3_600 },
    }),
  },
  "GET /__ursula/copy/changes": only(),
  "GET /__ursula/copy/subscriptions": only({ before: withSubscription }),
  "GET /__ursula/copy/quotas": only(IN_BUCKET),
  "GET /__ursula/copy/resume": only(IN_BUCKET),
  "POST /__ursula/copy/resume": only(IN_BUCKET),
  "GET /__ursula/copy/transfers": only(),
  "PUT /__ursula/copy/transfers": only({
    ...IN_BUCKET,
    ...json({ kind: "restore", from: "orders/", source: "a backup" }),
  }),
  "DELETE /__ursula/copy/transfers": only(IN_BUCKET),
  "POST /{bucket}/{stream}/signals/{channel}": only({ headers: TEXT, body: "x" }),
  "GET /{bucket}/{stream}/signals/{channel}": only(),
  "PUT /v1/yjs/{bucket}/docs/{stream}": {
    "": { before: without(STREAM), headers: BYTES },
    "that exists": { before: withDocument, headers: BYTES },
    "?awareness": { ...AWARENESS, query: "awareness=new" },
  },
  "POST /v1/yjs/{bucket}/docs/{stream}": {
    "": { before: withDocument, headers: BYTES, body: UPDATE },
    "?awareness": { ...AWARENESS, headers: BYTES, body: UPDATE },
  },
  "GET /v1/yjs/{bucket}/docs/{stream}": {
    ...alsoLive("", { before: withDocument }),
    ...alsoLive("?awareness", AWARENESS),
  },
  "HEAD /v1/yjs/{bucket}/docs/{stream}": { "": { before: withDocument }, "?awareness": AWARENESS },
  "DELETE /v1/yjs/{bucket}/docs/{stream}": {
    "": { before: withDocument },
    "?awareness": AWARENESS,
  },
  "GET /__ds/subscriptions": only({ before: withSubscription }),
  "PUT /__ds/subscriptions/{id}": {
    "": { before: without(`/v1/stream/${SETTINGS.dead_letter_stream}`), ...json(SETTINGS) },
    "as a copy": {
      ...json(SETTINGS),
      headers: { ...JSON_TYPE, "stream-copy-of": `7 ${"0".repeat(64)} source` },
    },
  },
  "PATCH /__ds/subscriptions/{id}": only({
    before: async (node) => {
      await withSubscription(node);
      await node.prepare("DELETE", "/v1/stream/orders/packer/others");
    },
    ...json({ dead_letter_stream: "orders/packer/others" }),
  }),
  "GET /__ds/subscriptions/{id}": only({ before: withSubscription }),
  "DELETE /__ds/subscriptions/{id}": only({ before: withSubscription }),
  "POST /__ds/subscriptions/{id}/streams": only({
    before: withSubscription,
    ...json({ streams: ["orders/1"] }),
  }),
  "DELETE /__ds/subscriptions/{id}/streams/{path}": only({ before: withSubscription }),
  "POST /__ds/subscriptions/{id}/claim": only({
    before: withSubscription,
    ...json({ worker: "a" }),
  }),
  "POST /__ds/subscriptions/{id}/ack": {
    "": { before: withClaim, isPublic: true },
    "without a claim": UNPROVEN,
  },
  "POST /__ds/subscriptions/{id}/release": {
    "": { before: withClaim, isPublic: true },
    "without a claim": UNPROVEN,
  },
  "POST /__ds/subscriptions/{id}/retry": only({ before: withSubscription, ...json({}) }),
  "GET /__ds/subscriptions/{id}/failed": only({ before: withSubscription }),
  "POST /__ds/subscriptions/{id}/retry-one": only({
    before: withSubscription,
    ...json({ id: "a.0" }),
  }),
  "POST /__ds/subscriptions/{id}/discard": only({
    before: withSubscription,
    ...json({ id: "a.0" }),
  }),
  // With the token of a webhook, this is the same as `ack`.
  "POST /__ds/subscriptions/{id}/callback": only(UNPROVEN),
  "GET /__ds/jwks.json": PUBLIC,
  "GET /v1/proxy": only({ headers: { "stream-attempt": "nobody has this name" }, status: 404 }),
  "POST /v1/proxy": {
    "": { headers: ASKING, body: "Hello", outlasts: true },
    "with a name": { before: withNewName, body: "Hello", outlasts: true },
  },
  "PATCH /v1/proxy": only({
    headers: { "stream-attempt": "an attempt to stop" },
    query: "action=abort",
  }),
  "GET /v1/proxy/{id}": {
    ...alsoLive("", withAnswer(false)),
    ...alsoLive("signed", withAnswer(true)),
  },
  "HEAD /v1/proxy/{id}": only(withAnswer(false)),
  "PATCH /v1/proxy/{id}": {
    "": { ...withAnswer(true), query: "action=abort" },
    "without a signature": {
      ...withAnswer(false),
      query: "action=abort",
      isPublic: true,
      status: 401,
    },
  },
  "DELETE /v1/proxy/{id}": only(withAnswer(false)),
  "GET /__ursula/live": {
    "": { query: FOLLOWED },
    "as long-poll": { query: "stream=orders/1&from=00000000000000000002&live=long-poll" },
  },
  "POST /__ursula/live": only({ body: FOLLOWED }),
  "POST /__ursula/writes": {
    "to append": carrying("POST", TEXT, "xyz"),
    "to create": carrying("PUT", TEXT, "", without(STREAM)),
    "to close": carrying("POST", CLOSE, ""),
    "for metadata": carrying("HEAD", {}, ""),
  },
  "GET /__ursula/console/{name}": PUBLIC,
  "GET /__ursula/openapi.json": PUBLIC,
  "GET /healthz": PUBLIC,
  "GET /readyz": PUBLIC,
  "GET /metrics": only(),
  "GET /__ursula/metrics": only(),
  "GET /__ursula/health": only(),
  "GET /__ursula/address": only(),
};

/** An example with its route. */
export interface RouteRequest extends Example {
  /** Such as `POST /{bucket}/{stream} to close`. */
  readonly name: string;
  readonly method: string;
  readonly pattern: string;
  /** Its row in the table of routes. */
  readonly row: Pick<Action<never>, "limits" | "stores" | "usesWriteQueue">;
}

/** All examples, in the order of the routes. @throws Error if a row or a variant has none */
export function routeRequests(): RouteRequest[] {
  return Object.entries(ROUTES).flatMap(([pattern, actions]) =>
    Object.entries(actions).flatMap(([method, action]) => {
      const request = `${method} ${pattern}`;
      const requests = Object.entries(EXAMPLES[request] ?? {}).map(([name, example]) => {
        const query = parseQuery(example.query ?? "");
        assert.ok(typeof query !== "string");
        const { variant } = action;
        const row = variant?.isAsked(query, new Headers(example.headers)) ? variant : action;
        return { ...example, name: `${request} ${name}`.trim(), method, pattern, row };
      });
      for (const wanted of [action, action.variant ?? action]) {
        const what = wanted === action ? request : `${request} ${action.variant?.name}`;
        const isThere = requests.some(({ row }) => row === wanted);
        assert.ok(isThere, `add an example for ${what} to tests/http/route_requests.ts`);
      }
      return requests;
    })
  );
}

/**
 * Creates the data for a request, which earlier ones may have changed, and returns it.
 *
 * @param token the headers with the token of its caller, unless it is public
 */
export async function prepared(
  node: GuardedNode,
  request: RouteRequest,
  token: Readonly<Record<string, string>>,
): Promise<Sent> {
  await node.endAnswers();
  for (const path of [SUBSCRIPTION, "/orders/streams/fold", STREAM, DRAFT]) {
    await without(path)(node);
  }
  for (const path of ["1", "2"]) await node.prepare("PUT", `/v1/stream/orders/${path}`, TEXT, "ab");
  await node.prepare("PUT", `/v1/stream/${SETTINGS.wake_stream}`, JSON_TYPE);
  const made = await request.before?.(node) as Parts | undefined;
  // Results of requests have headers, too.
  const parts = made === undefined || "status" in made ? request : { ...request, ...made };
  const { method, pattern, isPublic } = request;
  const { path = pathOf(pattern), query, headers, body } = parts;
  return {
    method,
    path: query === undefined ? path : `${path}${path.includes("?") ? "&" : "?"}${query}`,
    headers: { ...(isPublic ? {} : token), ...headers },
    body,
  };
}

/** Fills in the parts of a pattern, such as `/{bucket}/{stream}`. */
export function pathOf(pattern: string, parts: Readonly<Record<string, string>> = {}): string {
  const whole = pattern.startsWith("/__ds") ? `/v1/stream${pattern}` : pattern;
  return whole.replace(/\{\w+\}/g, (part) => parts[part] ?? PARTS[part] ?? "0a");
}
