/**
 * What the mock of a provider's API consists of. No live service was called to write or run these
 * mocks: their formats follow the provider packages, and each rule cites a public source.
 *
 * @module
 */

import type { Untyped } from "../../adapters/libraries.ts";

/**
 * A piece of a response. The provider runs `search`, and `mcp` after an approval. An API skips what it
 * doesn't have.
 */
export type Block = "reasoning" | "text" | "blank" | "search" | "mcp" | AppTool;

/** The backend runs `lookup`, and `refund` after an approval. The page runs `locate`. */
export const APP_TOOLS = ["lookup", "refund", "locate"] as const;
type AppTool = typeof APP_TOOLS[number];

/** A response, with a unique id for each block. */
export interface Reply {
  readonly blocks: readonly { readonly kind: Block; readonly id: string }[];
  readonly finish: "stop" | "tools" | "length";
}

/** One API, with the state of one account. */
export interface Api {
  /** Returns the options of `streamText()` that select the real package. */
  options(access: { baseURL: string; apiKey: string }): Untyped;
  /** Yields each rule that a request breaks. */
  violations(request: Untyped): Iterable<string>;
  /** Yields the events of a response. @param run records a side effect of an approval */
  events(reply: Reply, request: Untyped, run: (id: string) => void): Iterable<object>;
  /** Called before the last event is sent. */
  complete?(events: readonly Untyped[]): void;
  /** Reports an outage, as an event or as a body. */
  readonly outage: object;
}

export function isAppTool(kind: Block): boolean {
  return APP_TOOLS.some((name) => name === kind);
}

/** A text begins with white space, so that a cut can leave nothing else. */
export function deltasOf({ kind, id }: Reply["blocks"][number]): string[] {
  if (kind === "blank") return ["\n"];
  return kind === "text" || kind === "reasoning"
    ? ["\n", `${kind} ${id}`]
    : ['{"query":', `"${id}"}`];
}

/** Whether each call has exactly one result, and each result a call. */
export function arePaired(calls: readonly string[], results: readonly string[]): boolean {
  return String(calls.toSorted()) === String(results.toSorted());
}
