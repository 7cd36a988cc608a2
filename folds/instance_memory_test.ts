import assert from "node:assert/strict";
import { InstanceMemory } from "./instance_memory.ts";

const MIB = 1024 * 1024;

Deno.test("InstanceMemory frees the memory of old instances when there is much of it", () => {
  let collected = 0;
  const memory = new InstanceMemory(128 * MIB, () => collected++);
  for (const [mib, expected] of [[100, 0], [27, 0], [1, 1], [127, 1], [128, 2]] as const) {
    memory.use(1);
    memory.use(mib * MIB);
    memory.replace();
    memory.replace();
    assert.equal(collected, expected);
  }
});

Deno.test("InstanceMemory can start V8's garbage collection", async () => {
  const memory = new InstanceMemory(128 * MIB);
  const garbage = new WeakRef({});
  // A new reference keeps its object until the end of the task.
  await new Promise((next) => setTimeout(next));
  memory.use(128 * MIB);
  memory.replace();
  assert.equal(garbage.deref(), undefined);
});
