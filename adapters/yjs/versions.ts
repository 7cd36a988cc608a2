/**
 * Compares and stores versions of a document. A version is a `Y.Snapshot`: it says which insertions
 * and deletions a document has, without their content.
 *
 * @module
 */

import * as Y from "yjs";

/** Returns the version that has the edits of both. */
export function unionOf(one: Y.Snapshot, other: Y.Snapshot): Y.Snapshot {
  const clocks = new Map(one.sv);
  raiseClocks(clocks, other.sv);
  // Merging can change the sets that it is given.
  const deletions = [one, other].map((version) => Y.decodeSnapshot(Y.encodeSnapshot(version)).ds);
  return Y.createSnapshot(Y.mergeDeleteSets(deletions), clocks);
}

/** Raises each clock of a state vector to that of another. */
export function raiseClocks(clocks: Map<number, number>, other: ReadonlyMap<number, number>): void {
  for (const [client, clock] of other) clocks.set(client, Math.max(clock, clocks.get(client) ?? 0));
}

/** Whether a document has an edit that a version lacks. */
export function hasEditsBeyond(doc: Y.Doc, version: Y.Snapshot): boolean {
  return !Y.equalSnapshots(unionOf(version, Y.snapshot(doc)), version);
}

/** Returns a version as Base64. */
export function encodeVersion(version: Y.Snapshot): string {
  return btoa(Array.from(Y.encodeSnapshot(version), (byte) => String.fromCharCode(byte)).join(""));
}

/** Decodes a stored version. One that is missing or unreadable has no edits. */
export function decodeVersion(stored: unknown): Y.Snapshot {
  if (typeof stored !== "string") return Y.emptySnapshot;
  try {
    return Y.decodeSnapshot(Uint8Array.from(atob(stored), (letter) => letter.charCodeAt(0)));
  } catch {
    return Y.emptySnapshot;
  }
}
