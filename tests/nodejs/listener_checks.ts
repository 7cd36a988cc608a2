/** Checks of the HTTP listener that `listener_test.ts` runs on Node and Deno. */

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { get } from "node:https";
import { connect } from "node:net";
import process from "node:process";
import { setImmediate, setTimeout } from "node:timers/promises";
import { FileHandleMonitor } from "../../http/transport/handle_monitor.ts";
import { listen, type Listener } from "../../http/transport/serve.ts";
import { SystemClock } from "../../io/clock.ts";

const CONNECTIONS = 400;
/** Linux delays an ACK for at least this long. */
const DELAYED_ACK_MS = 40;
/** More than the buffers of a connection take. */
const UNSENT_BYTES = 64 << 20;

const { check, handlesMax, tls, ca } = JSON.parse(process.argv[2] ?? "");

async function* pieces(): AsyncGenerator<Uint8Array> {
  for (let n = 0; n < 3; n++) yield await setTimeout(1, new Uint8Array(20));
}

async function burst({ port, hostname }: Listener): Promise<void> {
  let answered = 0, turns = 0;
  for (let n = 0; n < CONNECTIONS; n++) {
    connect(port, hostname).on("data", () => answered++).write("GET / HTTP/1.1\r\n\r\n");
  }
  for (; answered < CONNECTIONS; turns++) await setImmediate();
  assert.ok(turns < CONNECTIONS / 4, `${turns} turns`);
}

/** A busy machine slows down some responses, and Nagle's algorithm all but the first few. */
async function noDelay({ port, hostname }: Listener): Promise<void> {
  for (let tries = 0, fast = 0; fast < 20; tries++) {
    assert.ok(tries < 300, `only ${fast} responses didn't wait for an ACK`);
    const beganMs = performance.now();
    const [response] = await once(get({ port, hostname, ca }), "response");
    await once(response.resume(), "end");
    if (performance.now() - beganMs < DELAYED_ACK_MS) fast++;
  }
}

/** A response is complete when its client has read it or has left, even before it began. */
async function completion({ port, hostname }: Listener): Promise<void> {
  for (const end of ["reads", "leaves"]) {
    const client = connect(port, hostname), asked = once(requests, "request");
    client.write("GET / HTTP/1.1\r\nHost: node\r\n\r\n");
    const [arrival] = await asked, { completed } = arrival;
    await once(client, "readable");
    assert.equal(await Promise.race([completed, setTimeout(100, "unread")]), "unread");
    if (end === "reads") client.resume();
    else client.destroy();
    await completed;
    client.destroy();
    await arrival.completed;
  }
}

const requests = new EventEmitter();
const handles = new FileHandleMonitor(new SystemClock(), () => ({ max: handlesMax, open: 0 }));
const address = { hostname: "127.0.0.1", port: 0, shared: false };
const listener = await listen(
  (_request, arrival) => {
    if (check === "completion") {
      requests.emit("request", arrival);
      return Promise.resolve({ status: 200, headers: {}, body: new Uint8Array(UNSENT_BYTES) });
    }
    const body = check === "burst" ? null : ReadableStream.from(pieces());
    return Promise.resolve({ status: 200, headers: {}, body });
  },
  { ...address, isForClients: true, handles, tls, log: console.error },
);
await (check === "burst" ? burst : check === "completion" ? completion : noDelay)(listener);
// The process only ends if this closes every socket.
await listener.stop();
