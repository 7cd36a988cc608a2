/**
 * Ids of Raft members. An id contains the node *and* its data directory. So a node that has lost
 * its data is a different member, and can't vote a second time in the same term.
 *
 * @module
 */

/** Returns the member id that consists of a node id and a store id. */
export function memberOf(
  { nodeId, storeId }: { readonly nodeId: number; readonly storeId: string },
): string {
  return `${nodeId}.${storeId}`;
}

/** Returns the node id in a member id, or NaN if the member id isn't valid. */
export function nodeOf(member: string): number {
  return Number.parseInt(member, 10);
}

/** Returns the store id in a member id. */
export function storeIdOf(member: string): string {
  return member.slice(member.indexOf(".") + 1);
}

/** A data directory that replaces another one has the id `NEW-for-OLD`. This is the separator. */
const REPLACES = "-for-";

/**
 * Returns the id for a data directory that replaces `storeId`, whose data the node can't use any
 * more. It contains the old id, so that the leaders of its groups know that the old member won't
 * return.
 *
 * @param id a new id without `-`
 */
export function replacementOf(storeId: string, id: string): string {
  const [own = ""] = storeId.split(REPLACES);
  return `${id}${REPLACES}${own}`;
}

/** Whether a member has replaced an earlier one on the same node; see {@linkcode replacementOf}. */
export function hasReplaced(member: string): boolean {
  return member.includes(REPLACES);
}

/** Whether `member` is the replacement of `other` on the same node. */
export function replaces(member: string, other: string): boolean {
  const [, replaced] = storeIdOf(member).split(REPLACES);
  const [own] = storeIdOf(other).split(REPLACES);
  return replaced !== undefined && replaced === own && nodeOf(member) === nodeOf(other);
}
