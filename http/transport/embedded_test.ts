import assert from "node:assert/strict";
import type { Clock } from "../../io/mod.ts";
import { type Reply, respond } from "../reply.ts";
import { EmbeddedServer } from "./embedded.ts";
import type { Arrival } from "./stalled_clients.ts";

function givenServer() {
  const calls: { arrival: Arrival | undefined; reply: (reply: Reply) => void }[] = [];
  const timers = new Set<() => void>();
  const setTimer: Clock["setTimer"] = (_, fire) => {
    timers.add(fire);
    return { cancel: () => timers.delete(fire) };
  };
  const server = new EmbeddedServer(
    (_, arrival) => new Promise((reply) => calls.push({ arrival, reply })),
    { setTimer },
    undefined,
  );
  const send = (method: string, info?: unknown) =>
    server.fetch(new Request("http://node/", { method }), info).then(({ status }) => status);
  return { server, calls, timers, send };
}

Deno.test("EmbeddedServer passes on nothing that could close the app's connection", () => {
  const { calls, send } = givenServer();
  send("GET", { remoteAddr: { hostname: "::1", port: 7 }, response: {} });
  send("GET", {
    incoming: { httpVersion: "1.0", socket: { remoteAddress: "::1", remotePort: 7 } },
  });
  const arrival = { remoteAddr: { hostname: "::1" }, isEmbedded: true };
  assert.deepEqual(calls.map(({ arrival }) => arrival), [
    { ...arrival, httpVersion: undefined },
    { ...arrival, httpVersion: "1.0" },
  ]);
});

Deno.test("stop() waits for current requests, and rejects new ones", async () => {
  const { server, calls, timers, send } = givenServer();
  const current = send("POST"), stopping = server.stop();
  assert.equal(await send("GET"), 503);
  calls[0]?.reply(respond(204, {}));
  await stopping;
  assert.deepEqual([await current, timers.size], [204, 0]);
});

Deno.test("stop() ends late requests, and doesn't invite the retry of a write", async () => {
  const { server, timers, send } = givenServer();
  const late = [send("GET"), send("POST")], stopping = server.stop();
  for (const fire of timers) fire();
  await stopping;
  assert.deepEqual(await Promise.all(late), [503, 424]);
});
