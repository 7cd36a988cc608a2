/**
 * Records of restores and copies. Clusters store them, because the next command can run elsewhere.
 *
 * @module
 */

import { CONTENT_TYPE, COPY_PATHS, type Transfer } from "../../protocol/mod.ts";
import type { StreamSelection } from "./stream_selection.ts";
import type { Remote } from "./remote.ts";
import { jsonFor } from "./source/ursula_reader.ts";

/** A cluster's records of copies and restores into it, the latest first. */
export interface Transfers {
  readonly cluster: string;
  readonly transfers: readonly Transfer[];
  /** The clusters that any streams were copied from. */
  readonly sources?: readonly string[];
}

/** Fetches the records of the copies and restores that overlap the selected streams. */
export function transfersIn(remote: Remote, place: StreamSelection): Promise<Transfers> {
  return jsonFor(remote, COPY_PATHS.transfers, { prefix: place.text });
}

/** Stores the record of a copy or restore. It replaces any with the same kind and prefix. */
export async function storeTransfer(remote: Remote, transfer: Transfer): Promise<void> {
  const headers = { [CONTENT_TYPE]: "application/json" };
  await remote.send(pathFor(transfer), { method: "PUT", headers, body: JSON.stringify(transfer) });
}

/** Removes the record of a restore. */
export async function forgetRestore(remote: Remote, transfer: Transfer): Promise<void> {
  await remote.send(pathFor(transfer), { method: "DELETE" });
}

function pathFor({ to }: Transfer): string {
  return `${COPY_PATHS.transfers}?prefix=${encodeURIComponent(to)}`;
}
