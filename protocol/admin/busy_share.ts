import type { NodeMetrics } from "./api.ts";

/** The busy share of a node's busiest shard, from 0 to 1; null if the node doesn't report any. */
export function busiestShare({ cores }: Pick<NodeMetrics, "cores">): number | null {
  const shares = cores.flatMap(({ load }) => load?.busy ?? []);
  return shares.length === 0 ? null : Math.max(...shares);
}
