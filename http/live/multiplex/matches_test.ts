import assert from "node:assert/strict";
import { Pattern } from "../../../stream/mod.ts";
import { givenPlane } from "../../../tests/fixtures/plane.ts";
import { SimClock } from "../../../tests/sim/clock.ts";
import type { MultiplexContext } from "./context.ts";
import { findMatches, HEADER_LIMITS } from "./matches.ts";

/** Searches a bucket with so many thousand names, of which only the first one matches. */
async function search(thousands: number): Promise<unknown[]> {
  let pages = 0;
  const context = {
    clock: new SimClock(),
    streams: { newStreams: { follow: () => Promise.resolve(() => {}) } },
    listings: {
      streams: () => {
        const streamId = pages === 0 ? "1/done" : `${pages}/open`;
        return Promise.resolve({ items: [{ streamId }], hasMore: ++pages < thousands });
      },
    },
  };
  const found: unknown[] = [];
  const asked = { credentials: undefined, places: undefined, limits: HEADER_LIMITS };
  // The only parts that are used.
  const parts = context as unknown as MultiplexContext;
  const { keys } = await findMatches(parts, new Pattern("demo/*/done"), asked, {
    onCreated: (key) => found.push(key),
    onMore: ({ text }, isSure) => found.push([text, isSure]),
    onLost: () => found.push("lost"),
  });
  return [...keys, ...found];
}

Deno.test("findMatches() says if there can be streams that it hasn't found", async () => {
  assert.deepEqual(await search(10), ["demo/1/done"]);
  assert.deepEqual(await search(11), ["demo/1/done", ["demo/*/done", false]]);
});

Deno.test("a match that is evicted while it opens doesn't outlive its response", async () => {
  const node = await givenPlane({ liveReadersMax: 2 * HEADER_LIMITS.all });
  const { liveReaders, streams } = node.plane.context, watch = streams.watch.bind(streams);
  const evicted = Promise.withResolvers<void>();
  streams.watch = async (key, ...rest) => {
    if (key === "demo/0") await evicted.promise;
    return await watch(key, ...rest);
  };
  await node.ask("PUT", "/demo");
  const response = await node.clock.until(node.begin("GET", "/__ursula/live?pattern=demo/*"));
  await node.clock.run(100);
  for (let n = 0; n <= HEADER_LIMITS.all; n++) await node.ask("PUT", `/demo/${n}`);
  await node.clock.run(100);
  assert.equal(liveReaders.count, 1 + HEADER_LIMITS.all);
  evicted.resolve();
  await node.clock.run(100);
  await response.body?.cancel();
  await node.ask("DELETE", "/demo/0");
  await node.clock.run(100);
  assert.equal(liveReaders.count, 0);
  await node.close();
});
