import assert from "node:assert/strict";
import v8 from "node:v8";
import { runInNewContext } from "node:vm";
import { eventually } from "../tests/eventually.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { heapLimitBytes, MemoryRoom } from "./heap.ts";

Deno.test("MemoryRoom has V8 collect garbage if there is no room", async () => {
  const MiB = 2 ** 20;
  const clock = new SimClock();
  // Garbage of earlier tests would be freed in the background, and make room. The second collection
  // waits until the first one has finished.
  v8.setFlagsFromString("--expose-gc");
  runInNewContext("gc(); gc()");
  let garbage = Array.from({ length: 16 }, () => new Uint8Array(4 * MiB));
  const { total_heap_size, external_memory } = v8.getHeapStatistics();
  const room = new MemoryRoom(clock, total_heap_size + external_memory + 10 * MiB);
  assert.deepEqual([room.admits(5 * MiB), room.admits(40 * MiB)], [true, false]);
  garbage = [];
  await eventually(() => clock.run(20).then(() => room.admits(40 * MiB)), "the garbage is gone");
  assert.equal(garbage.length, 0);
  assert.ok(new MemoryRoom(clock).admits(Number.MAX_SAFE_INTEGER), "without a limit");
});

Deno.test("heapLimitBytes() believes the last flag, and otherwise leaves out the new objects", () => {
  const flags = "--max-old-space-size=64 --max-semi-space-size=2 --max_old_space_size=128";
  assert.equal(heapLimitBytes(2 ** 34, flags), 128 * 2 ** 20);
  assert.equal(heapLimitBytes(2 ** 34, ""), v8.getHeapStatistics().heap_size_limit - 96 * 2 ** 20);
  const youngOf = (machineMib: number) =>
    (v8.getHeapStatistics().heap_size_limit - heapLimitBytes(machineMib * 2 ** 20, "")) / 2 ** 20;
  assert.deepEqual([512, 2048, 3072].map(youngOf), [12, 48, 96]);
});

Deno.test("limitGarbage() has V8 collect a large heap, but only near the memory limit", async () => {
  const flags =
    "--expose-gc,--heap-growing-percent=300,--no-memory-reducer,--max-old-space-size=4096";
  const script = new URL("../tests/fixtures/large_heap_check.ts", import.meta.url).href;
  const args = ["run", "-A", `--v8-flags=${flags}`, script];
  const { success, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
});
