/** What the console shows of a stream if its messages are too large to keep them all in memory. */

import assert from "node:assert/strict";
import type { FeedState } from "../../console/messages/feed.ts";
import { start } from "../http/client.ts";
import { eventually, pause } from "../http/expect.ts";
import { send } from "../cluster/send.ts";

const BYTES = 8 << 20, COUNT = 8;
/** More than the console keeps in memory. */
const LOADED_MIN = 6;
const TYPE = { "content-type": "text/plain" };

Deno.test("the newest or oldest messages stay, however large they are", async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  const path = `${server.url}/v1/stream/large/texts`;
  await send(path, "PUT", { headers: TYPE });
  const body = new Uint8Array(BYTES).fill(0x61);
  for (let at = 0; at < COUNT; at++) await send(path, "POST", { headers: TYPE, body });

  // The feed needs no more of a page.
  const nothing = () => null;
  const page = { addEventListener: nothing, removeEventListener: nothing, querySelector: nothing };
  Object.assign(globalThis, { document: { ...page, baseURI: server.url } });
  using after = new DisposableStack();
  after.defer(() => Reflect.deleteProperty(globalThis, "document"));
  const { EMPTY_FEED, Feed } = await import("../../console/messages/feed.ts");
  const { createStore } = await import("../../console/ui/store.ts");
  for (const from of ["newest", "oldest"] as const) {
    const state = createStore<FeedState>(EMPTY_FEED);
    const feed = new Feed({ bucket: "large", stream: "texts" }, from, state);
    // There are so few that both ends of the list are visible.
    state.follow(() => queueMicrotask(() => feed.readOlder()));
    const isLoaded = () => Promise.resolve(state.value.messages.length >= LOADED_MIN);
    await eventually(isLoaded, "the memory is full", 60_000);
    await pause(500);
    const { first, next } = state.value;
    if (from === "newest") assert.equal(next, COUNT * BYTES);
    else assert.equal(first, 0);
    feed.close();
  }
});
