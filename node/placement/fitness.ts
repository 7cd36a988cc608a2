/**
 * Notes in the table which nodes are impaired, so that every plan avoids them, whichever node makes it.
 *
 * @module
 */

import type { Impairment } from "../../protocol/mod.ts";
import type { PlacedNode, PlacementTable } from "./table.ts";

/** Returns a node's current faults, such as a full disk; undefined if it isn't connected. */
export type ImpairmentsOf = (id: number) => readonly Impairment[] | undefined;

/** Returns the placement table with each node's current faults; undefined if none changed. */
export function withImpairments(
  table: PlacementTable,
  impairmentsOf: ImpairmentsOf,
): PlacementTable | undefined {
  const nodes = table.nodes.map((node): PlacedNode => {
    const { impairments: before = [], ...rest } = node;
    const impairments = impairmentsOf(node.id) ?? before;
    if (`${impairments}` === `${before}`) return node;
    return impairments.length === 0 ? rest : { ...rest, impairments };
  });
  return nodes.every((node, at) => node === table.nodes[at]) ? undefined : { ...table, nodes };
}

/** The nodes that can't store data in `next`, and could in `table`. */
export function newlyFull(table: PlacementTable, next: PlacementTable): number[] {
  const fullIn = ({ nodes }: PlacementTable) =>
    nodes.filter(({ impairments = [] }) =>
      impairments.includes("full_disk") || impairments.includes("directory_gone")
    ).map(({ id }) => id);
  return fullIn(next).filter((id) => !fullIn(table).includes(id));
}

/**
 * Cancels unfinished moves to the nodes `ids`, because they would never complete. The
 * replica stays where it is, or goes elsewhere if that node is leaving.
 *
 * @param voters by group: the nodes that are its voters now, as far as they are known
 */
export function withoutMovesTo(
  table: PlacementTable,
  ids: readonly number[],
  voters: ReadonlyMap<number, readonly number[]>,
): PlacementTable {
  const groups = table.groups.map((planned, group) => {
    const present = voters.get(group) ?? planned;
    const leaving = present.filter((id) => !planned.includes(id));
    return planned.flatMap((id) =>
      ids.includes(id) && !present.includes(id) ? leaving.shift() ?? [] : id
    );
  });
  return { ...table, groups };
}
