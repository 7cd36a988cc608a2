/**
 * What a route can do, and what a token needs for it.
 *
 * @module
 */

import type { Query, Route } from "../protocol/mod.ts";
import type { MaybePromise } from "../shard/mod.ts";
import type { Need } from "./auth/mod.ts";
import type { Exchange } from "./exchange.ts";
import type { Reply } from "./reply.ts";
import type { HttpHeaders } from "./request.ts";
import type { Precondition } from "./streams/write_request.ts";

/** What a token needs. Without scopes, no token is needed. */
export type Access = Pick<Need, "scopes" | "rights">;

/** What a method does on a path. `Context` is the part of the context that its handler uses. */
export interface Action<Context> {
  /** For the documentation, with links to its sections. */
  readonly purpose: string;
  /** Permissions for the bucket and stream in the path. */
  readonly access: Access;
  /** Type of request for metrics. */
  readonly operation: number;
  /**
   * Whether it adds its body to the bucket in the path, which may be full. A function if that depends
   * on the request.
   */
  readonly storesBody?: true | ((query: Query, headers: HttpHeaders) => boolean);
  /**
   * `none` for health checks, and for the end of work that was counted when it began. `own` if the route
   * checks the token, and then applies the limits of its sender.
   */
  readonly limits?: "none" | "own";
  /** The precondition that `handle` checks. Writes with any other one are refused. */
  readonly precondition?: Precondition;
  /** Returns the response, or undefined if it uses the exchange itself. */
  readonly handle: (
    context: Context,
    exchange: Exchange,
    route: Route,
    query: Query,
  ) => MaybePromise<Reply> | void;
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
/** The handler checks whether a request needs the right to append or to signal. */
export const APPEND_OR_SIGNAL: Access = { scopes: ["write"], rights: ["append", "signal"] };
export const MANAGE: Access = { scopes: ["write"], rights: ["manage"] };
/** The route itself checks the rights for streams. */
export const READ_CHECKED_BY_ROUTE: Access = { scopes: ["read"], rights: [] };
export const WRITE_CHECKED_BY_ROUTE: Access = { scopes: ["write"], rights: [] };
/** The route itself leaves out the buckets that the token doesn't cover. */
export const READ_OR_ADMIN: Access = { scopes: ["read", "admin"], rights: ["read"] };
export const EVERYBODY: Access = { scopes: [], rights: [] };
