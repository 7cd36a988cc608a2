import { hasReplicas, type PlacedNode, type PlacementTable } from "./table.ts";

/** What the nodes see of a node now. */
export interface Sighting {
  /** Whether any node reaches it. */
  readonly isPresent: boolean;
  /** Its data directory, if that is known. */
  readonly store?: string | undefined;
}

/**
 * If more nodes than this are absent at the same time, the network is the likelier cause: a third of a
 * small cluster, and a tenth of a large one.
 */
function absentMax(nodes: number): number {
  return Math.max(1, Math.min(Math.floor(nodes / 3), Math.max(2, Math.floor(nodes / 10))));
}

/**
 * Notes which nodes have gone or come back, and gives up those that have been absent for too long.
 * Returns undefined if nothing changes. A node is only given up if enough others are there to take its
 * groups.
 *
 * A node that comes back with another data directory still counts as absent, because its disk may only
 * not be mounted. Once that has lasted too long, its new directory takes the place of the old one.
 *
 * @param see what the nodes see of a node now
 * @param nowMs group time
 */
export function observed(
  table: PlacementTable,
  see: (node: PlacedNode) => Sighting,
  nowMs: number,
): PlacementTable | undefined {
  const isThere = (node: PlacedNode) => {
    const { isPresent, store = node.store } = see(node);
    return isPresent && store === node.store;
  };
  const full = table.nodes.filter(hasReplicas);
  const gone = full.filter((node) => !isThere(node));
  const canGiveUp = (node: PlacedNode) =>
    hasReplicas(node) && gone.length <= absentMax(full.length) && !isZoneGone(node, full, gone);
  const nodes = table.nodes.map((node): PlacedNode => {
    const { absentSinceMs, ...rest } = node;
    if (node.state === "lost") {
      const { isPresent, store = node.store } = see(node);
      return isPresent ? { ...rest, store, state: "active" } : node;
    }
    if (isThere(node)) return absentSinceMs === undefined ? node : rest;
    if (absentSinceMs === undefined) return { ...node, absentSinceMs: nowMs };
    const isLate = nowMs - absentSinceMs >= table.replaceAfterMs;
    if (!isLate || !canGiveUp(node)) return node;
    const { isPresent, store = node.store } = see(node);
    if (isPresent) return { ...rest, store };
    return full.length - gone.length >= table.replicas ? { ...node, state: "lost" } : node;
  });
  const isSame = nodes.every((node, at) => node === table.nodes[at]);
  return isSame ? undefined : { ...table, nodes };
}

/** Whether a zone of several nodes is gone. It comes back as a whole, and the others have no room for it. */
function isZoneGone(
  { zone }: PlacedNode,
  full: readonly PlacedNode[],
  gone: readonly PlacedNode[],
): boolean {
  const inZone = (node: PlacedNode) => node.zone === zone;
  const count = full.filter(inZone).length;
  return count > 1 && count < full.length && gone.filter(inZone).length === count;
}
