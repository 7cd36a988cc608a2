/**
 * A row of the table of routes: its handler, its schema, and the facts from which `guards.ts` checks it.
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

/** What a token needs. Without scopes, no token is needed. */
export type Access = Pick<Need, "scopes" | "rights">;

/** What a method does on a path. `Context` is the part of the context that its handler uses. */
export interface Action<Context> extends Handling<Context>, Documentation {}

/** How a request is checked and handled. */
export interface Handling<Context> {
  /**
   * Whose data it touches: the permissions for the bucket and stream in the path. A function if its
   * protocol has other credentials; it sets those of the exchange, and returns the refusal, if any.
   */
  readonly access:
    | Access
    | ((context: Context, exchange: Exchange, route: Route) => Promise<Reply | undefined>);
  /**
   * What it stores for its sender:
   *
   * - `body`: its body, at its path. It is refused if there is no room.
   * - `elsewhere`: something whose place or size only the handler learns, which then asks the limiter.
   * - `nothing`: at most settings of a fixed size, which a full bucket accepts.
   */
  readonly stores: "nothing" | "body" | "elsewhere";
  /**
   * How long it stays open. With `long`, and with `if live` and the parameter `live`, it takes one of
   * its sender's connections.
   */
  readonly open: "briefly" | "if live" | "long";
  /** Type of request for metrics. */
  readonly operation: number;
  /**
   * `none` for health checks, and for the end of work that was counted when it began. `items` if it
   * only carries other requests, each of which is counted.
   */
  readonly limits?: "none" | "items";
  /** The precondition that `handle` checks. Writes with any other one are refused. */
  readonly precondition?: Precondition | "ignored";
  /** Whether `handle` accepts scheduled messages. Other writes with their headers are refused. */
  readonly canWait?: true;
  /** Another row for some of its requests. Parameters select a whole row, and never lift a guard. */
  readonly variant?: Variant<Context>;
  /** Returns the response, or undefined if it uses the exchange itself. */
  readonly handle: (
    context: Context,
    exchange: Exchange,
    route: Route,
    query: Query,
  ) => MaybePromise<Reply> | void;
}

/** A row that a parameter or header selects. */
export interface Variant<Context> extends Omit<Handling<Context>, "variant"> {
  /** What its requests have, such as `?awareness`. */
  readonly name: string;
  readonly isAsked: (query: Query, headers: HttpHeaders) => boolean;
}

/** Methods, in the order of `Allow`. */
export const METHODS = ["GET", "HEAD", "PUT", "POST", "PATCH", "DELETE"] as const;

/** Actions by method. Without `HEAD`, that of `GET` is used. */
export type Actions<Context> = { readonly [Method in typeof METHODS[number]]?: Action<Context> };

/** Rows of the table of routes: the actions for each pattern of a path. */
export type Routes<Context> = Readonly<Record<string, Actions<Context>>>;

export const READ: Access = { scopes: ["read"], rights: ["read"] };
export const APPEND: Access = { scopes: ["write"], rights: ["append"] };
/** The handler checks which of the rights a request needs, with `missingWritePermission()`. */
export const APPEND_OR_CLOSE: Access = { scopes: ["write"], rights: ["append", "close"] };
/** The group checks whether a message is the sender's own, or needs the right to delete. */
export const APPEND_OR_DELETE: Access = { scopes: ["write"], rights: ["append", "delete"] };
export const CREATE: Access = { scopes: ["write"], rights: ["create"] };
/** The handler checks whether a request needs the right to create or to read. */
export const CREATE_OR_READ: Access = {
  scopes: ["write", "read"],
  rights: ["create", "read"],
};
export const DELETE: Access = { scopes: ["write"], rights: ["delete"] };
export const SNAPSHOT: Access = { scopes: ["write"], rights: ["snapshot"] };
/** Signals change nothing, but others see them. */
export const SIGNAL: Access = { scopes: ["write"], rights: ["signal"] };
export const MANAGE: Access = { scopes: ["write"], rights: ["manage"] };
/** The route itself checks the rights for streams. */
export const READ_CHECKED_BY_ROUTE: Access = { scopes: ["read"], rights: [] };
export const WRITE_CHECKED_BY_ROUTE: Access = { scopes: ["write"], rights: [] };
/** The route itself leaves out the buckets that the token doesn't cover. */
export const READ_OR_ADMIN: Access = { scopes: ["read", "admin"], rights: ["read"] };
export const EVERYBODY: Access = { scopes: [], rights: [] };
