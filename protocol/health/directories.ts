/**
 * Nodes that still run after their data directory was deleted or moved.
 *
 * @module
 */

import type { Health } from "../admin/schemas/monitoring.ts";
import { count, type GroupHealth } from "./groups.ts";
import type { NodeState } from "./health.ts";
import { named, say, writes } from "./words.ts";

/** What a node whose data directory has vanished advises, without knowing about the others. */
export const IF_GONE: string = "put it back; if it is lost, and no other node has the data, " +
  "copy the streams out with ursulactl copy before a restart";

/** Reports the nodes whose data directory has vanished; undefined if there are none. */
export function goneDirectories(
  nodes: readonly NodeState[],
  groups: readonly GroupHealth[],
): Health | undefined {
  const ids = nodes.filter(({ metrics }) =>
    metrics?.warnings.some(({ code }) => code === "directory_gone")
  ).map(({ id }) => id);
  if (ids.length === 0) return undefined;
  const stopped = groups.filter(({ voters, quorum }) =>
    count(voters.filter(({ id }) => !ids.includes(id)), "up") < quorum
  );
  const advice = stopped.length > 0
    ? `${writes(stopped, groups)} stopped until it is back, and a restart won't find the data. ` +
      "Put it back. Copy the streams out first, with ursulactl copy, if you have to restart."
    : "Writes continue on the other nodes. Put it back. If it is lost, restart the node and run " +
      "ursulactl replace-node, which gives it a new copy of the data.";
  return say("directory_gone", `The data directory of ${named(ids)} has vanished. ${advice}`, ids);
}

/** Adds vanished directories to a worse problem, whose remedy may be a restart. */
export function withGoneDirectories(gone: Health | undefined, health: Health): Health {
  if (gone === undefined || gone.code === health.code) return health;
  return { ...health, sentence: `${health.sentence} ${gone.sentence}` };
}
