/**
 * What a route of the admin API consists of, and what its handlers get.
 *
 * @module
 */

import type { ShardRuntime } from "../../node/runtime.ts";
import { type ErrorCode, type Health, parseDecimal } from "../../protocol/mod.ts";
import { integer } from "../../protocol/schema.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import type { Routes } from "../action.ts";
import type { Need } from "../auth/mod.ts";
import { type Documentation, inPath, type Parameter } from "../openapi/description.ts";
import type { HttpContext } from "../plane_context.ts";
import type { Reply } from "../reply.ts";

const NODE_ID_MAX = 0xffff_ffff;

/** `{node}` in a path. */
export const NODE: Parameter = inPath(
  "node",
  integer("The id of a node.", { minimum: 1, maximum: NODE_ID_MAX, examples: [1] }),
);

/** The id of an operation, a request or a life. */
export const HEX_ID: RegExp = /^[0-9a-f]{1,64}$/;

/** The part of a node that a handler uses: these members of its first shard. */
export interface OnNode<Member extends keyof ShardRuntime> {
  readonly nodeId: number;
  readonly node: Pick<ShardRuntime, Member>;
}

/** The part of the context of clients' requests that a handler uses. */
export interface InContext<Member extends keyof HttpContext> {
  readonly context: Pick<HttpContext, Member>;
}

/** This node, with everything that a handler can ask for. */
export interface AdminTarget {
  readonly nodeId: number;
  readonly node: ShardRuntime;
  readonly context: HttpContext;
}

/** A request without its path. */
export interface AdminRequest {
  readonly method: string;
  /** The query with its `?`. */
  readonly search: string;
}

/** What a method does on a path. `Values` are the parsed parameters of the path. */
export interface AdminAction<Values extends object = object> extends Documentation {
  readonly handle: (target: AdminTarget, request: AdminRequest & Values) => MaybePromise<Reply>;
  /** Replies until the cluster has formed. Without it, the reply is `not_ready`. */
  readonly handleUnformed?: (health: () => Health | undefined) => Reply;
}

/** The text of each `{name}` in a path, as in the request line. */
export type Segments = Readonly<Record<string, string>>;

/** A row of the table of admin routes. `Values` are the parsed parameters of its path. */
export interface AdminRoute<Values extends object = object> {
  /** `{name}` stands for a segment. */
  readonly path: string;
  /** Whether the last `{name}` stands for the rest of the path, including slashes. */
  readonly takesRest?: true;
  /** Checks and parses the segments. `groupCount` is infinite until the cluster has formed. */
  readonly parameters?: (segments: Segments, groupCount: number) => Values | ErrorCode;
  /** An example for the documentation. */
  readonly query?: string;
  /**
   * Path below `/__ursula/nodes/{node}`, if any node can be asked for it. Nodes send this path to
   * each other, so it must not change. They forward no query, and only replies that are text.
   */
  readonly onNode?: string;
  /** What a token needs besides the scope `admin`, and the message for one that lacks it. */
  readonly access?: { readonly need: Need; readonly message: string };
  /** Whether the audit log gets the query. By default it doesn't, since it could contain secrets. */
  readonly auditsQuery?: true;
  /** Whether the audit log gets a request that only reads. It gets all others. */
  readonly auditsRead?: (values: NoInfer<Values>) => boolean;
  /** Actions by method, in the order of `Allow`. */
  readonly methods: Readonly<Record<string, AdminAction<NoInfer<Values>>>>;
}

/** Makes a row for a path with parameters, and checks that its handlers expect these. */
export function withParameters<Values extends object>(
  route: AdminRoute<Values> & Required<Pick<AdminRoute<Values>, "parameters">>,
): AdminRoute {
  // The functions of a row only ever get the values that the same row has parsed.
  return route as unknown as AdminRoute;
}

/** The documentation of a client route's `GET`, for the same path at the admin address. */
export function documentationOf(routes: Routes<never>, path: string): Documentation {
  const action = routes[path]?.GET;
  if (action === undefined) throw new Error(`invariant: clients can GET ${path}`);
  const { id, purpose, details, responses } = action;
  return { id, purpose, details, responses };
}

/** Makes the row for `GET` and `HEAD` of a path that clients have, too. */
export function likeClientRoute(
  routes: Routes<never>,
  path: string,
  handlers: Omit<AdminAction, keyof Documentation>,
): AdminRoute {
  const action = { ...documentationOf(routes, path), ...handlers };
  return { path, methods: { GET: action, HEAD: action } };
}

/** Parses the id of a node. Returns undefined if no node can have it. */
export function parseNodeId(text: string): number | undefined {
  const id = parseDecimal(text);
  return id !== undefined && id >= 1 && id <= NODE_ID_MAX ? id : undefined;
}

/** Parses `{node}` in a path. */
export function nodeIn({ node: text = "" }: Segments): { readonly node: number } | ErrorCode {
  const node = parseNodeId(text);
  return node === undefined ? "invalid_node" : { node };
}
