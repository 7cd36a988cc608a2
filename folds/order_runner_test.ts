import assert from "node:assert/strict";
import { moduleWith } from "../tests/folds/modules.ts";
import { MESSAGE_MS } from "./bounds.ts";
import { OrderRunner } from "./order_runner.ts";
import type { Order } from "./orders.ts";

/** Folds one message of 16 MiB, which takes a little longer than a small one may. */
async function foldLarge(fold: Extract<Order, { type: "fold" }>["fold"]) {
  const message = new TextEncoder().encode(`{"a":1}`.padEnd(16 << 20));
  const runner = new OrderRunner({
    now: () => 0,
    ranMs: () => undefined,
    checkHeap() {
      for (const end = performance.now() + 1.2 * MESSAGE_MS; performance.now() < end;);
    },
  });
  const order: Order = {
    type: "fold",
    isQuick: false,
    fold,
    state: new ArrayBuffer(0),
    messages: message.buffer,
    ends: Uint32Array.of(message.length).buffer,
  };
  await runner.prepare(order);
  const reply = runner.reply(order);
  assert.ok(reply.type === "folded", reply.type);
  return reply.result;
}

Deno.test("OrderRunner gives a built-in fold more time for a large message", async () => {
  const { state, failure } = await foldLarge("json-merge-patch");
  assert.equal(failure, undefined);
  assert.equal(new TextDecoder().decode(state), `{"a":1}`);
});

Deno.test("OrderRunner stops a module that loops after a second, whatever the message", async () => {
  const bytes = moduleWith({ alloc: [0x03, 0x40, 0x0c, 0, 0x0b, 0x41, 0] }).slice().buffer;
  const { failure } = await foldLarge({ digest: "loop", bytes });
  assert.deepEqual(failure, { reason: "timeout", detail: "it took longer than 1000 ms" });
});
