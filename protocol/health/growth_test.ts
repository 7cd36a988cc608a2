import assert from "node:assert/strict";
import { growthOf } from "./growth.ts";
import type { GroupMetrics } from "../admin/api.ts";

/** A group that its first voter leads. @param match how much each learner has of 1,000 entries */
function group(voters: readonly number[], match: Readonly<Record<number, number>> = {}) {
  const followers = Object.entries(match).map(([id, match_index]) => ({
    node_id: Number(id),
    match_index,
    silent_ms: 0,
  }));
  const learners = followers.map(({ node_id }) => node_id);
  return {
    leads: true,
    voters,
    learners,
    followers,
    committed_index: 1_000,
  } as unknown as GroupMetrics; // all that is used
}

Deno.test("growthOf() has nothing to say about a single server, or one that has grown", () => {
  assert.equal(growthOf([group([1]), group([1])], [1]), undefined);
  assert.equal(growthOf([group([1, 2, 3])], [1, 2, 3]), undefined);
});

Deno.test("growthOf() says that the loss of the first server stops writes, and for how long", () => {
  const copying = growthOf([group([1], { 2: 1_000 }), group([1], { 2: 5 }), group([1])], [1, 2]);
  assert.deepEqual([copying?.needed, copying?.isCopying], [[1], true]);
  assert.match(copying?.sentence ?? "", /loss of node 1 would stop writes until .* \(33 %\)\.$/);
  const pair = growthOf([group([1], { 2: 990 })], [1, 2]);
  assert.equal(pair?.isCopying, false);
  assert.match(pair?.sentence ?? "", /^Everything works, but .* From a third node on/);
  const third = growthOf([group([1, 2, 3]), group([1], { 2: 1_000, 3: 0 })], [1, 2, 3]);
  assert.match(third?.sentence ?? "", /other nodes have copied everything \(50 %\)\.$/);
});
