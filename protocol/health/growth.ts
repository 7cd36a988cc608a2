/**
 * Groups with a single voter, although there are other nodes: a single server has grown, and the others
 * still copy its data, or there is only one of them.
 *
 * @module
 */

import type { GroupMetrics } from "../admin/api.ts";
import { named } from "./words.ts";

/** A learner that lacks fewer log entries keeps up. */
const LAG_MAX = 256;

/** What a growing cluster can lose. */
export interface Growth {
  /** For people. */
  readonly sentence: string;
  /** The nodes that writes need. */
  readonly needed: readonly number[];
  /** Whether other nodes still copy data. */
  readonly isCopying: boolean;
}

/** Says which nodes writes need; undefined if the cluster isn't growing. @param nodes that run */
export function growthOf(
  groups: readonly GroupMetrics[],
  nodes: readonly number[],
): Growth | undefined {
  const led = groups.filter(({ leads }) => leads);
  const alone = led.filter(({ voters }) => voters.length === 1);
  const hasOthers = led.some(({ voters, learners }) => voters.length + learners.length > 1);
  if (alone.length === 0 || !hasOthers) return undefined;
  const needed = [...new Set(alone.flatMap(({ voters }) => voters))].sort((a, b) => a - b);
  const isPair = nodes.length === 2;
  const left = isPair ? alone.filter((group) => !hasCopy(group)) : alone;
  const loss = `the loss of ${named(needed)} would stop writes`;
  if (left.length === 0) {
    const sentence =
      `Everything works, but ${loss}. From a third node on, the cluster survives it.`;
    return { sentence, needed, isCopying: false };
  }
  const percent = Math.floor(100 * (1 - left.length / led.length));
  const sentence = `Everything works, but ${loss} until the other ` +
    `${isPair ? "node has" : "nodes have"} copied everything (${percent} %).`;
  return { sentence, needed, isCopying: true };
}

function hasCopy({ learners, followers = [], committed_index }: GroupMetrics): boolean {
  return followers.some(({ node_id, match_index }) =>
    learners.includes(node_id) && committed_index - match_index <= LAG_MAX
  );
}
