/**
 * Run by `heap_test.ts` on Node. Fails if the bookkeeping of short requests leaves garbage in V8's old
 * generation, which only a full collection frees.
 */

import assert from "node:assert/strict";
import v8 from "node:v8";
import { Watches } from "../../group/watch.ts";
import { BodyReader } from "../../http/transport/body.ts";
import { BodyBudget } from "../../http/transport/body_budget.ts";
import { GroupState } from "../../stream/mod.ts";
import { SimClock } from "../sim/clock.ts";

const STEPS = 10_000;
/** A `Set` that is emptied allocates a table of 80 bytes or more. */
const BYTES_PER_STEP_MAX = 20;

const collect = Reflect.get(globalThis, "gc") as () => void;

function oldBytes(): number {
  const space = v8.getHeapSpaceStatistics().find(({ space_name }) => space_name === "old_space");
  return space?.space_used_size ?? NaN;
}

async function assertStaysYoung(name: string, step: () => unknown): Promise<void> {
  for (let n = 0; n < STEPS; n++) await step();
  // Whatever lives now moves to the old generation.
  for (let n = 0; n < 3; n++) collect();
  const before = oldBytes();
  for (let n = 0; n < STEPS; n++) await step();
  const bytes = (oldBytes() - before) / STEPS;
  assert.ok(bytes <= BYTES_PER_STEP_MAX, `${name}: ${bytes} bytes for each`);
}

const state = new GroupState({ group: 0, formation: "f0000000" });
const watches = new Watches();
await assertStaysYoung("changed streams", () => {
  state.changed.add("demo/a");
  watches.notify(state);
});

const reader = new BodyReader(new SimClock(), new BodyBudget({ bytesMax: 2 ** 20 }));
const request = Object.assign(
  new Request("http://localhost/", { method: "POST", headers: { "content-length": "1" } }),
  { bytes: () => Promise.resolve(new Uint8Array(1)) },
);
await assertStaysYoung("arriving bodies", () => reader.read(request, 1));
