/**
 * Writes that wait before their handler, over real connections. The node's time is simulated, so
 * no write reaches its deadline by accident.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { request as requestOverHttp1 } from "node:http";
import { connect } from "node:http2";
import process from "node:process";
import type { Handler } from "../../http/handler.ts";
import { listen } from "../../http/transport/serve.ts";
import { eventually } from "../eventually.ts";
import { batchOf } from "../fixtures/batch.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { occupy } from "../fixtures/write_queue.ts";

const { tls, ca } = JSON.parse(process.argv[2] ?? "");
const PATH = "/v1/stream/demo/a";

interface Write {
  /** Resolves with 0 if the connection breaks. */
  readonly status: Promise<number>;
  leave(): void;
}

const node = await givenPlane({ logRequests: true });
const { clock, plane, runtime: { admission } } = node, { writes } = plane.context;
const wrappers: WeakRef<object>[] = [];
const handle: Handler = (request, arrival) => {
  wrappers.push(new WeakRef(request));
  return plane.handle(request, arrival);
};
const address = { hostname: "127.0.0.1", port: 0, shared: false };
const listener = await listen(handle, { ...address, tls, log: console.error });
const { port } = listener;
const session = tls && connect(`https://127.0.0.1:${port}`, { ca });

/** Sends a write, on a connection of its own unless that is HTTP/2, and returns once it waits. */
async function send(body: string | Uint8Array, more: object = {}, path = PATH): Promise<Write> {
  const headers = { "content-type": "text/plain", "content-length": body.length, ...more };
  const { promise: status, resolve } = Promise.withResolvers<number>(), before = writes.size;
  const sent = session
    ? session.request({ ":method": "POST", ":path": path, ...headers })
      .on("response", (got: Record<string, number>) => resolve(got[":status"] ?? 0)).resume()
    : requestOverHttp1({ host: "127.0.0.1", port, path, method: "POST", headers, agent: false })
      .on("response", (got) => resolve(got.resume().statusCode ?? 0));
  sent.on("error", () => resolve(0)).end(body);
  await until(() => writes.size > before);
  return { status, leave: () => sent.destroy() };
}

async function until(condition: () => unknown): Promise<void> {
  await eventually(async () => (await clock.run(1), condition()), `${condition}`, 10_000);
}

async function statusesOf(all: readonly Write[]): Promise<number[]> {
  let statuses: number[] = [];
  void Promise.all(all.map(({ status }) => status)).then((found) => statuses = found);
  await until(() => statuses.length > 0);
  return statuses;
}

async function restart(): Promise<() => void> {
  await node.ask("DELETE", PATH);
  await node.ask("PUT", PATH);
  return occupy(admission);
}

const read = async (): Promise<string> => await clock.until((await node.ask("GET", PATH)).text());

async function keepsOrder(): Promise<void> {
  // Two of these are more than the window of an HTTP/2 connection.
  const release = await restart(), large = "L".repeat(700_000), medium = "M".repeat(60_000);
  const all = [await send("a"), await send(batchOf(["b"]), {}, "/demo/a/append-batch")];
  for (let n = 0; n < 20; n++) all.push(await send(medium));
  all.push(await send(large), await send("c", { expect: "100-continue" }), await send("d"));
  all.push(await send("", { "stream-closed": "true" }));
  release();
  await clock.run(100);
  assert.deepEqual(new Set(await statusesOf(all)), new Set([200, 204]));
  const stored = await clock.until((await node.ask("GET", `${PATH}?max_bytes=all`)).text());
  assert.equal(stored.replace(medium.repeat(20), "M").replace(large, "L"), "abMLcd");
}

async function dropsWrappers(): Promise<void> {
  const release = await restart(), write = await send("a"), wrapper = wrappers.at(-1);
  // A `WeakRef` keeps its target until the task ends in which it was read.
  await until(() => ((globalThis as unknown as { gc(): void }).gc(), !wrapper?.deref()));
  release();
  await clock.run(100);
  assert.deepEqual(await statusesOf([write]), [204]);
}

async function skipsClientsThatLeft(): Promise<void> {
  const release = await restart(), gone = await send("a");
  gone.leave();
  // The server notices that the client has left before it reads the later requests.
  const later = [await send("b"), await send("c")];
  await clock.run(3_000);
  release();
  await clock.run(100);
  assert.deepEqual(await statusesOf(later), [204, 204]);
  assert.equal(await read(), "bc");
  assert.equal(admission.inFlight, 0);
}

async function rejectsAtShutdown(): Promise<void> {
  await restart();
  const write = await send("a"), stopped = listener.stop();
  // Node closes idle connections after 300 ms of a shutdown.
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  plane.close();
  assert.deepEqual(await statusesOf([write]), [503]);
  if (session && !session.destroyed) await once(session.destroy() ?? session, "close");
  await stopped;
}

for (const check of [keepsOrder, dropsWrappers, skipsClientsThatLeft, rejectsAtShutdown]) {
  await check();
}
await node.close();
assert.deepEqual(node.errors, []);
