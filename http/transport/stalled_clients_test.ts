import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import type { Connections, RemoteAddress } from "../../io/connections.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { StalledClients } from "./stalled_clients.ts";

/** Clients by port, with the bytes that each hasn't received. */
function given(untaken: Record<number, number> = {}) {
  const clock = new SimClock();
  const closed: number[] = [];
  const connections: Connections = {
    close: (remotes) => void closed.push(...remotes.map(({ port }) => port)),
    untaken: (remotes) =>
      new Map(remotes.flatMap((remote): [RemoteAddress, number][] => {
        const bytes = untaken[remote.port];
        return bytes === undefined ? [] : [[remote, bytes]];
      })),
  };
  const stalled = new StalledClients(clock, connections);
  const body = (port: number, headers: HeadersInit = { host: "node" }) => {
    const taken = new ReadableStream();
    const request = new Request("http://node/", { headers });
    stalled.note(taken, request, { remoteAddr: { hostname: "10.0.0.1", port } });
    return taken;
  };
  return { clock, closed, stalled, body };
}

Deno.test("cutOff() closes several connections together, and ends their bodies", async () => {
  const { clock, closed, stalled, body } = given();
  const failed: number[] = [];
  for (const port of [1, 2]) stalled.cutOff(body(port), () => failed.push(port));
  await clock.run(1_000);
  assert.deepEqual([closed, failed], [[1, 2], []]);
  await clock.run(1_000);
  assert.deepEqual(failed, [1, 2]);
});

Deno.test("cutOff() only ends the body if the connection is shared or unknown", () => {
  const { closed, stalled, body } = given();
  const failed: number[] = [];
  stalled.cutOff(body(1, {}), () => failed.push(1));
  stalled.cutOff(new ReadableStream(), () => failed.push(2));
  assert.deepEqual([closed, failed], [[], [1, 2]]);
});

Deno.test("a client that doesn't take the end of its response is disconnected", async () => {
  const untaken: Record<number, number> = { 1: 500, 2: 500, 3: 0, 4: 500 };
  const { clock, closed, stalled, body } = given(untaken);
  for (const port of [1, 2, 3, 4, 5]) stalled.handedOver(body(port));
  await clock.run(61_000);
  untaken[2] = 400;
  body(4);
  await clock.run(90_000);
  assert.deepEqual(closed, [1]);
  await clock.run(60_000);
  assert.deepEqual(closed, [1, 2], "it was slow, and then it stopped");
});

Deno.test("a socket that moves keeps a blocked body, but a shared one only for ten minutes", async () => {
  const untaken: Record<number, number> = {}, ended: number[] = [];
  const { clock, stalled, body } = given(untaken);
  stalled.watch(body(1), { isBlocked: () => true, onStall: () => ended.push(1) });
  stalled.watch(body(2, {}), { isBlocked: () => true, onStall: () => ended.push(2) });
  for (let minutes = 2; minutes <= 30; minutes += 2) {
    untaken[1] = untaken[2] = 1_000 - minutes;
    await clock.run(120_000);
    assert.deepEqual(ended, minutes <= 10 ? [] : [2]);
  }
  await clock.run(30_000);
  assert.deepEqual(ended, [2, 1]);
});

Deno.test("on Node, a response whose last bytes are never sent is destroyed", async () => {
  const clock = new SimClock(), stalled = new StalledClients(clock), destroyed: number[] = [];
  const responses = [1, 2, 2].map((httpVersionMajor, port) => {
    const body = new ReadableStream(), remoteAddr = { hostname: "10.0.0.1", port };
    const destroy = () => destroyed.push(port);
    const response = Object.assign(new EventEmitter(), {
      req: { httpVersion: httpVersionMajor === 2 ? "2.0" : "1.1", httpVersionMajor },
      socket: null,
      writableFinished: false,
      destroy,
    });
    stalled.note(body, new Request("http://node/"), { remoteAddr, response });
    stalled.handedOver(body);
    return response;
  });
  await clock.run(120_000);
  responses[2]?.emit("close");
  await clock.run(30_000);
  assert.deepEqual(destroyed, [0, 1]);
});
