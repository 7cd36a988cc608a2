import assert from "node:assert/strict";
import { FITNESS } from "../../peer/mod.ts";
import { NodeFitness, sharedFitness } from "./node_fitness.ts";

Deno.test("every shard tells its peers what any shard has found, until all have cleared it", () => {
  const cells = sharedFitness(3), lines: string[] = [];
  const planes = [{ fitness: 0 }, { fitness: 0 }, { fitness: 0 }];
  const shards = planes.map((plane, at) =>
    new NodeFitness(cells, at, plane, (line) => lines.push(line))
  );
  const toldAfter = (shard: number, isSet: boolean) => {
    shards[shard]?.set(FITNESS.fileHandles, isSet);
    for (const one of shards) one.refresh();
    return planes.map(({ fitness }) => fitness === FITNESS.fileHandles);
  };
  assert.deepEqual(toldAfter(1, true), [true, true, true]);
  toldAfter(2, true);
  assert.deepEqual(toldAfter(1, false), [true, true, true]);
  assert.deepEqual(toldAfter(2, false), [false, false, false]);
  assert.equal(lines.length, 2);
});
