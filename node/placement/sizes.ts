/**
 * Tells the groups how many voters and copies an operator wants. Their leaders don't take a table's word
 * for a lower number, so call this only for an operator's command.
 *
 * @module
 */

import { isSameSize, isUnavailable, type Unavailable } from "../../group/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import { hasReplicas, type PlacementTable } from "./table.ts";

/**
 * Sets each group's size from the table's nodes and replication factor. Idempotent.
 *
 * @param groups their present members
 */
export async function resizeGroups(
  access: Pick<GroupAccess, "submit">,
  { nodes, replicas }: PlacementTable,
  groups: readonly ResultOf<"members">[],
): Promise<Unavailable | undefined> {
  const copies = Math.min(replicas, nodes.filter(hasReplicas).length);
  const results = await Promise.all(groups.map(({ voters, size: before }, group) => {
    // With only two nodes, the second one is a learner, because two voters tolerate no failure.
    const isPair = copies === 2 && replicas > 2 && voters.length === 1;
    const size = { voters: isPair ? 1 : copies, copies };
    if (before === undefined || isSameSize(size, before)) return undefined;
    return access.submit(group, { type: "resize", ...size });
  }));
  // Report an unknown outcome, not a rejection, because the table has already changed.
  return results.some(isUnavailable) ? { unavailable: "outcome_unknown" } : undefined;
}
