/** A gateway's HTTP/2 connection cancels many live reads at once, and replaces them. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { type ClientHttp2Stream, connect, constants } from "node:http2";
import process from "node:process";
import type { Handler } from "../../http/handler.ts";
import { FileHandleMonitor } from "../../http/transport/handle_monitor.ts";
import { listen } from "../../http/transport/serve.ts";
import { SystemClock } from "../../io/clock.ts";

const { tls, ca } = JSON.parse(process.argv[2] ?? "");

const handle: Handler = () =>
  Promise.resolve({ status: 200, headers: {}, body: new ReadableStream() });
const handles = new FileHandleMonitor(new SystemClock(), () => ({ max: 1_024, open: 0 }));
const options = { hostname: "127.0.0.1", port: 0, shared: false, isForClients: true };
const listener = await listen(handle, { ...options, handles, tls, log: console.error });
const session = connect(`https://127.0.0.1:${listener.port}`, { ca }).on("error", () => {});

function read(): ClientHttp2Stream {
  return session.request().on("error", () => {}).resume();
}

function isServed(stream: ClientHttp2Stream): Promise<boolean> {
  return new Promise((resolve) => {
    stream.on("response", () => resolve(true)).on("close", () => resolve(false));
  });
}

let reads: ClientHttp2Stream[] = [];

/** Returns how many of the new reads are served. */
async function replaceReads(count: number): Promise<number> {
  for (const stream of reads) stream.close(constants.NGHTTP2_CANCEL);
  reads = Array.from({ length: count }, read);
  return (await Promise.all(reads.map(isServed))).filter(Boolean).length;
}

const staying = read();
await once(staying, "response");
assert.equal(session.remoteSettings.maxConcurrentStreams, 400);
for (let round = 0; round < 4; round++) assert.equal(await replaceReads(199), 199);
// Node may refuse these, but must keep the connection.
for (let round = 0; round < 4; round++) await replaceReads(399);
assert.equal(staying.closed, false);
await replaceReads(0);
await new Promise((resolve) => session.ping(resolve));
assert.equal(await replaceReads(1), 1);
session.destroy();
await listener.stop();
