import assert from "node:assert/strict";
import type { PeerInfo } from "../../peer/mod.ts";
import { isIsolated } from "./isolation.ts";

/** The isolated nodes. @param links such as `1-2`, which lose large packets */
function isolated(
  nodes: readonly number[],
  links: string,
  down: readonly number[] = [],
  voters = nodes,
) {
  const isBad = (one: number, other: number) =>
    links.includes(`${Math.min(one, other)}-${Math.max(one, other)}`);
  const running = nodes.filter((id) => !down.includes(id));
  return running.filter((self) =>
    isIsolated(self, voters, {
      // Only its existence counts.
      peer: (id) => running.includes(id) ? {} as PeerInfo : undefined,
      hasBadLink: (id) => isBad(self, id),
      reachedBy: (id) => running.filter((other) => other !== id && !isBad(id, other)),
    })
  );
}

Deno.test("isIsolated() only blames a node that a working majority can do without", () => {
  const three = [1, 2, 3];
  assert.deepEqual(isolated(three, "1-3 2-3"), [3]);
  assert.deepEqual(isolated(three, "1-3"), []);
  assert.deepEqual(isolated(three, "1-2 1-3 2-3"), []);
  assert.deepEqual(isolated(three, "1-3", [2]), []);
  assert.deepEqual(isolated([1, 2], "1-2", [], [1]), [2]);
  assert.deepEqual(isolated([1, 2, 3, 4, 5], "1-4 2-4 3-4 1-5 2-5 3-5"), [4, 5]);
});
