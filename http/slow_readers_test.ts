/** Each kind of long response, with a client that reads slowly and with one that has stopped. */

import assert from "node:assert/strict";
import type { Connections } from "../io/connections.ts";
import { givenPlane, SETTINGS } from "../tests/fixtures/plane.ts";
import { variants } from "../tests/long.ts";
import { SimRandom } from "../tests/sim/random.ts";
import { ClientPlane } from "./plane.ts";

const JSON_TYPE = { "content-type": "application/json" };
const SHORT_MESSAGES = Array.from({ length: 200 }, () => "x".repeat(4_000));
const LONG_MESSAGE = ["x".repeat(2_000_000)];
const SSE = "/demo/a?offset=-1&live=sse&max_bytes=50000";
const MULTIPLEXED = "/__ursula/live?stream=demo/a&from=-1";
const SIGNALS = "/demo/a/signals/typing";

/** A response whose client hasn't read anything yet, and the socket of that client. */
async function given(path: string, messages: readonly string[], protocol = "HTTP/1") {
  const node = await givenPlane(), { clock } = node;
  const socket = { isDraining: false, untaken: 4_000_000, isClosed: false };
  const connections: Connections = {
    close: () => socket.isClosed = true,
    untaken(remotes) {
      if (socket.isDraining) socket.untaken -= 1_000;
      return new Map(remotes.map((remote) => [remote, socket.untaken]));
    },
  };
  const plane = new ClientPlane({
    runtime: node.runtime,
    io: { clock, random: new SimRandom(1) },
    settings: SETTINGS,
    identity: { nodeId: 1, clusterId: "ursula", version: "0.0.0" },
    onError: assert.ifError,
    connections,
  });
  await node.ask("PUT", "/demo");
  await node.ask("PUT", "/demo/a", JSON.stringify(messages), JSON_TYPE);
  const headers = new Headers(protocol === "HTTP/1" ? { host: "node" } : {});
  const arrival = { remoteAddr: { hostname: "10.0.0.1", port: 1 } };
  const request = new Request(`http://node${path}`, { headers });
  const response = await clock.until(plane.fetch(request, arrival));
  assert.equal(response.status, 200);
  for (const signal of path === SIGNALS ? messages.slice(0, 20) : []) {
    await node.ask("POST", SIGNALS, signal);
    await clock.run(50);
  }
  const close = () => {
    plane.close();
    return node.close();
  };
  return { clock, socket, response, context: plane.context, [Symbol.asyncDispose]: close };
}

const BETWEEN_EVENTS = [
  ["SSE", SSE, SHORT_MESSAGES],
  ["multiplexed SSE", MULTIPLEXED, SHORT_MESSAGES],
  ["signals", SIGNALS, SHORT_MESSAGES],
] as const;

const RESPONSES = [
  ...BETWEEN_EVENTS,
  ["SSE within an event", SSE, LONG_MESSAGE],
  ["multiplexed SSE within an event", MULTIPLEXED, LONG_MESSAGE],
  ["a multiplexed long-poll", `${MULTIPLEXED}&live=long-poll`, LONG_MESSAGE],
  ["a bootstrap", "/demo/a/bootstrap", LONG_MESSAGE],
  ["a catch-up read", "/demo/a?offset=-1", LONG_MESSAGE],
] as const;

for (const [name, path, messages] of BETWEEN_EVENTS) {
  Deno.test(`${name}: a full queue ends the response, and counts until it is read`, async () => {
    await using reader = await given(path, messages);
    const { clock, response, context: { liveReaders, outgoing } } = reader;
    await clock.run(32_000);
    assert.equal(liveReaders.count, 0);
    assert.ok(outgoing.bytes > 50_000);
    assert.match(await clock.until(response.text()), /\n\nretry: ?\d+\n+$/);
    await clock.run(100);
    assert.equal(outgoing.bytes, 0);
  });
}

for (const [name, path, messages] of RESPONSES) {
  for (const protocol of variants(["HTTP/1", "HTTP/2"], name === "SSE" ? 2 : 1)) {
    Deno.test(`${name}, ${protocol}: a client whose socket drains gets the end`, async () => {
      await using reader = await given(path, messages, protocol);
      const { clock, socket, response } = reader;
      socket.isDraining = true;
      await clock.run(215_000);
      assert.ok((await clock.until(response.text())).includes(`${messages[0]}`));
      assert.ok(!socket.isClosed);
    });

    Deno.test(`${name}, ${protocol}: a client that has stopped frees everything`, async () => {
      await using reader = await given(path, messages, protocol);
      const { clock, socket, response, context: { liveReaders, outgoing } } = reader;
      await clock.run(185_000);
      assert.deepEqual([liveReaders.count, outgoing.bytes], [0, 0]);
      assert.equal(socket.isClosed, protocol === "HTTP/1");
      await assert.rejects(response.text(), /client stopped reading/);
    });
  }
}
