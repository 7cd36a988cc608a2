import assert from "node:assert/strict";
import { fanOutOf } from "../../tests/fixtures/fan_out.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { Outgoing } from "../transport/outgoing.ts";
import { StalledClients } from "../transport/stalled_clients.ts";
import { EventQueue } from "./event_queue.ts";

function given() {
  const clock = new SimClock(), fanOut = fanOutOf(clock), stalled = new StalledClients(clock);
  const outgoing = new Outgoing(clock, 1 << 20, stalled);
  const queue = new EventQueue({ fanOut, outgoing, stalled }, "demo/a", () => {});
  return { clock, fanOut, outgoing, stalled, queue, reader: queue.body.getReader() };
}

Deno.test("EventQueue only writes directly while nothing waits in its body", async () => {
  const { queue, reader, outgoing } = given();
  const sent: unknown[] = [];
  let hasRoom = true;
  const write = ([number]: Uint8Array): boolean => hasRoom && sent.push(`direct ${number}`) > 0;
  const take = async (): Promise<void> => {
    sent.push((await reader.read()).value?.[0]);
    queue.offer(write);
  };
  queue.add(Uint8Array.of(1));
  queue.offer(write);
  queue.add(Uint8Array.of(2));
  await take();
  await take();
  queue.add(Uint8Array.of(3));
  hasRoom = false;
  queue.add(Uint8Array.of(4));
  hasRoom = true;
  queue.add(Uint8Array.of(5));
  await take();
  await take();
  queue.add(Uint8Array.of(6));
  assert.deepEqual(sent, [1, 2, "direct 3", 4, 5, "direct 6"]);
  assert.equal(outgoing.bytes, 0);
});

Deno.test("EventQueue.close() waits for its turn, and does nothing if the client has left", async () => {
  for (const hasLeft of [false, true]) {
    const { clock, fanOut, queue, reader } = given();
    fanOut.charge(Infinity);
    queue.close(Uint8Array.of(1));
    assert.equal(fanOut.waiting, 1);
    if (hasLeft) await reader.cancel();
    await clock.run(0);
    assert.deepEqual((await reader.read()).value, hasLeft ? undefined : Uint8Array.of(1));
    assert.ok((await reader.read()).done);
  }
});

Deno.test("on Deno, EventQueue counts a large last event until it is sent", async () => {
  const { clock, queue, reader, outgoing, stalled } = given();
  const { promise: completed, resolve } = Promise.withResolvers<void>();
  const request = new Request("http://node/", { headers: { host: "node" } });
  stalled.note(queue.body, request, { remoteAddr: { hostname: "10.0.0.1", port: 1 }, completed });
  queue.close(new Uint8Array(500_000));
  await clock.until(reader.read());
  await clock.run(60_000);
  assert.ok(outgoing.bytes >= 500_000);
  resolve();
  await clock.run(0);
  assert.equal(outgoing.bytes, 0);
});
