import assert from "node:assert/strict";
import { figuresOf } from "./figures.ts";

/** Two shards for 0.1 s of the server's time. The second is half busy. */
function figuresWith(helperMicros: number) {
  const threads = [100_000, 50_000, helperMicros].map((micros, id) => ({ id, name: "", micros }));
  const nodes = [{ threads, shardIds: [0, 1] }];
  const calls = { syncs: 100, polls: 500 };
  return figuresOf({ realMs: 1_000, slowdown: 10, shards: 2, count: 1_000, ...calls, nodes });
}

Deno.test("figuresOf() counts on the server's clock", () => {
  assert.deepEqual(figuresWith(10_000), {
    "raw/s": 10_000,
    "charged/s": 10_000,
    "CPU µs": 160,
    "helpers µs": 10,
    "syncs": 0.1,
    "polls": 0.5,
    "mean busy": 0.75,
    "busy 0": 1,
    "busy 1": 0.5,
  });
});

Deno.test("figuresOf() charges a node whose helpers don't fit into its cores", () => {
  const figures = figuresWith(100_000);
  assert.deepEqual([figures["raw/s"], figures["charged/s"]], [10_000, 8_000]);
});
