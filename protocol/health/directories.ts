/**
 * Nodes that still run after their data directory was deleted or moved.
 *
 * @module
 */

import type { Health } from "../admin/schemas/monitoring.ts";
import type { NodeState } from "./health.ts";
import { named, say } from "./words.ts";

/** Reports the nodes whose data directory has vanished; undefined if there are none. */
export function goneDirectories(nodes: readonly NodeState[]): Health | undefined {
  const ids = nodes.filter(({ metrics }) =>
    metrics?.warnings.some(({ code }) => code === "directory_gone")
  ).map(({ id }) => id);
  if (ids.length === 0) return undefined;
  const sentence =
    `The data directory of ${named(ids)} has vanished, so a restart won't find the ` +
    "data, not even new writes. Copy the streams out first, with ursulactl copy.";
  return say("directory_gone", sentence, ids);
}

/** Adds vanished directories to a worse problem, whose remedy may be a restart. */
export function withGoneDirectories(nodes: readonly NodeState[], health: Health): Health {
  const gone = goneDirectories(nodes);
  if (gone === undefined || gone.code === health.code) return health;
  return { ...health, sentence: `${health.sentence} ${gone.sentence}` };
}
