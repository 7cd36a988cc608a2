/**
 * A row of the route table: its handler, its schema, and the properties that `guards.ts` enforces.
 *
 * @module
 */

import type { Query, Route } from "../protocol/mod.ts";
import type { MaybePromise } from "../shard/mod.ts";
import type { Need } from "./auth/mod.ts";
import type { Exchange } from "./exchange.ts";
import type { Documentation } from "./openapi/description.ts";
import type { Reply } from "./reply.ts";
import type { HttpHeaders } from "./request.ts";
import type { Precondition } from "./streams/write_request.ts";

/** The scopes and permissions that a token needs. If `scopes` is empty, no token is needed. */
export type Access = Pick<Need, "scopes" | "permissions">;

/** What a method does on a path. `Context` is the part of the context that its handler uses. */
export interface Action<Context> extends Handling<Context>, Documentation {}

/** How a request is checked and handled. */
export interface Handling<Context> {
  /**
   * The permissions needed for the bucket and stream in the path. A protocol with its own
   * credentials has a function, which sets `exchange.credentials` and returns any rejection.
   */
  readonly access:
    | Access
    | ((context: Context, exchange: Exchange, route: Route) => Promise<Reply | undefined>);
  /**
   * What the request stores, for the caller's quota:
   *
   * - `body`: its body, at its path. The request is rejected if there is no room.
   * - `elsewhere`: data whose location or size only the handler knows. It must ask the limiter.
   * - `nothing`: at most settings of a fixed size, which a full bucket accepts.
   */
  readonly stores: "nothing" | "body" | "elsewhere";
  /**
   * How long the response stays open. `long` counts against the caller's connection limit, and so
   * does `if live` if the request has the parameter `live`.
   */
  readonly open: "briefly" | "if live" | "long";
  /** The request type under which metrics count these requests: a value of `OPERATION`. */
  readonly operation: number;
  /**
   * Exemption from rate limits. `none` is for health checks, and for finishing work that was
   * counted when it began. `items` is for a request whose items are each counted instead.
   */
  readonly limits?: "none" | "items";
  /** Whether `handle` uses the queue for writes. The request then waits in no other queue. */
  readonly usesWriteQueue?: true;
  /**
   * The precondition header, such as `If-Match`, that `handle` checks. A write with any other
   * precondition header is refused.
   */
  readonly precondition?: Precondition | "ignored";
  /**
   * Whether `handle` accepts scheduled messages. If it doesn't, a write that has the headers
   * of a scheduled message is refused.
   */
  readonly canWait?: true;
  /**
   * Alternative handling for requests with a certain parameter or header. These requests
   * don't skip the guards: they are checked by the variant's own rules.
   */
  readonly variant?: Variant<Context>;
  /** Returns the response, or undefined if the handler replies through the exchange itself. */
  readonly handle: (
    context: Context,
    exchange: Exchange,
    route: Route,
    query: Query,
  ) => MaybePromise<Reply> | void;
}

/** Alternative handling of a route's method, which a query parameter or header selects. */
export interface Variant<Context> extends Omit<Handling<Context>, "variant"> {
  /** The parameter or header that selects the variant, such as `?awareness`. */
  readonly name: string;
  readonly isAsked: (query: Query, headers: HttpHeaders) => boolean;
}

/** The supported HTTP methods, in the order in which the `Allow` header lists them. */
export const METHODS = ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"] as const;

/** A path's actions, by HTTP method. If there is none for `HEAD`, the `GET` action is used. */
export type Actions<Context> = { readonly [Method in typeof METHODS[number]]?: Action<Context> };

/** A part of the routing table: maps each path pattern to its actions. */
export type Routes<Context> = Readonly<Record<string, Actions<Context>>>;

export const READ: Access = { scopes: ["read"], permissions: ["read"] };
export const APPEND: Access = { scopes: ["write"], permissions: ["append"] };
/**
 * Admits a token that may append or close. The handler then checks which of the two the
 * request needs, with `missingWritePermission()`.
 */
export const APPEND_OR_CLOSE: Access = { scopes: ["write"], permissions: ["append", "close"] };
/**
 * For cancelling a scheduled message: admits a token that may append or delete. The group
 * then requires `delete` unless the caller wrote the message.
 */
export const APPEND_OR_DELETE: Access = { scopes: ["write"], permissions: ["append", "delete"] };
export const CREATE: Access = { scopes: ["write"], permissions: ["create"] };
/** For routes whose handler decides whether a request needs the `create` or `read` permission. */
export const CREATE_OR_READ: Access = {
  scopes: ["write", "read"],
  permissions: ["create", "read"],
};
export const DELETE: Access = { scopes: ["write"], permissions: ["delete"] };
export const SNAPSHOT: Access = { scopes: ["write"], permissions: ["snapshot"] };
export const CHECKPOINT: Access = { scopes: ["write"], permissions: ["checkpoint"] };
/**
 * For sending signals (transient messages to a stream's listeners). Nothing is stored, but the
 * `write` scope is needed because other clients receive them.
 */
export const SIGNAL: Access = { scopes: ["write"], permissions: ["signal"] };
export const MANAGE: Access = { scopes: ["write"], permissions: ["manage"] };
/** For routes that only need the `read` scope up front. Their handler checks each stream itself. */
export const READ_CHECKED_BY_ROUTE: Access = { scopes: ["read"], permissions: [] };
export const WRITE_CHECKED_BY_ROUTE: Access = { scopes: ["write"], permissions: [] };
/**
 * Accepts tokens of readers and of operators. The route's handler must leave out the buckets that
 * the token has no access to.
 */
export const READ_OR_ADMIN: Access = { scopes: ["read", "admin"], permissions: ["read"] };
export const EVERYBODY: Access = { scopes: [], permissions: [] };
