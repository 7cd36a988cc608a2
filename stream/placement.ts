/**
 * Which nodes are in the cluster, and which of them should have each group. Only group 0 stores
 * this. The format of the table is up to `node/placement/`. Here, it is only text.
 *
 * @module
 */

import type { CommandOf } from "./commands.ts";
import type { Outcome } from "./outcomes.ts";
import { copyText } from "./text.ts";

/** The table of nodes and groups. */
export interface Placement {
  /** Increases with each change. 0 without a table. */
  readonly version: number;
  readonly table: string;
}

/** The state before there is a table. */
export const NO_PLACEMENT: Placement = { version: 0, table: "" };

/** Replaces the table, unless it has changed since `version`. */
export function applyPlace(
  state: { placement: Placement },
  { version, table }: CommandOf<"place">,
): Outcome {
  if (version === state.placement.version) {
    state.placement = { version: version + 1, table: copyText(table) };
  }
  return { ok: "done" };
}
