import assert from "node:assert/strict";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import type { Context } from "../context.ts";
import { removeNode } from "./nodes.ts";

/** Removes node 4, which has this many groups at each look. Returns the lines of progress. */
async function remove(groups: readonly number[]): Promise<string[]> {
  using time = new VirtualTime();
  const left = [...groups];
  const report = () => {
    const groups = (left.length > 1 ? left.shift() : left[0]) ?? 0;
    const nodes = [{ node_id: 4, state: groups === 0 ? "removable" : "leaving", groups }];
    const moves = [{ reason: "waiting for node 5", groups }];
    return Promise.resolve({ replicas: 3, moving: groups, moves, nodes });
  };
  const lines: string[] = [];
  const context = {
    cluster: () => ({
      nodes: [{ id: 1, placement: report, setLeaving: report }],
      view: () => ({ atMs: time.nowMs, nodes: [] }),
    }),
    screen: { progress: (line: string) => lines.push(line), line() {}, result() {} },
  } as unknown as Context; // the only parts that are used
  await time.until(removeNode(context, { node: 4, timeout: 3_000 }));
  return lines;
}

Deno.test("removeNode() waits beyond its time limit while groups move", async () => {
  const lines = await remove([8, 8, 7, 7, 6, 6, 5, 5, 4, 3, 2, 1, 0]);
  assert.equal(lines.at(-1), "waiting: node 4 still has 1 group; 1 waiting for node 5");
});

Deno.test("removeNode() gives up if no group moves, and says why and what to do", async () => {
  await assert.rejects(remove([8]), /no progress for 3.0 s: .*waiting for node 5; .*--undo/);
});
