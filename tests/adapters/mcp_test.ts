/** The event store of `@ursula/adapters/mcp`. `docs/recipes/mcp.md` uses it with the SDK. */

import assert from "node:assert/strict";
import type { EventStore } from "@modelcontextprotocol/sdk/server/streamableHttp.js";
import { createEventStore } from "../../adapters/mcp.ts";
import { Ursula } from "../../client/mod.ts";
import { nodeFixture } from "../http/node.ts";

const node = nodeFixture([]);

const say = (text: string) => ({ jsonrpc: "2.0" as const, method: text });
const INITIALIZED = { jsonrpc: "2.0" as const, id: 0, result: { protocolVersion: "2025-11-25" } };

/** Returns the methods of all events after this one, or `refused`. */
async function after(store: EventStore, id: string): Promise<string> {
  const texts: string[] = [];
  const send = (_: string, message: object) => {
    texts.push("method" in message ? String(message.method) : "");
    return Promise.resolve();
  };
  return await store.replayEventsAfter(id, { send }).then(() => texts.join(), () => "refused");
}

Deno.test("sessions never get events of others", async () => {
  const ursula = new Ursula(node().url);
  for (const [one, other] of [[], ["kim", "kim/lee"]]) {
    const kim: EventStore = createEventStore(ursula, one);
    const lee: EventStore = createEventStore(ursula, other);
    const first = await kim.storeEvent("_GET_stream", say("1"));
    const foreign = await lee.storeEvent("_GET_stream", say("secret"));
    const request = await lee.storeEvent("request", say("secret"));
    await lee.storeEvent("request", say("secret"));
    await kim.storeEvent("_GET_stream", say("2"));
    assert.equal(await after(kim, first), "2");
    const madeUp = ["lee/_GET_stream/0", "../kim%2Flee/_GET_stream/0", "/0", "0", ""];
    for (const id of [foreign, request, ...madeUp]) {
      assert.doesNotMatch(await after(kim, id), /secret/, id);
    }
  }
});

Deno.test("a session continues at another process", async () => {
  const ursula = new Ursula(node().url);
  const first = await createEventStore(ursula, "sam").storeEvent("_GET_stream", say("1"));
  await createEventStore(ursula, "sam").storeEvent("_GET_stream", say("2"));
  const elsewhere = createEventStore(ursula, "sam");
  assert.equal(await elsewhere.getStreamIdForEventId(first), "_GET_stream");
  assert.equal(await after(elsewhere, first), "2");
});

Deno.test("an event store refuses a second session", async () => {
  const shared = createEventStore(new Ursula(node().url));
  await shared.storeEvent("a", INITIALIZED);
  const first = await shared.storeEvent("_GET_stream", say("1"));
  await shared.storeEvent("_GET_stream", say("2"));
  for (const message of [INITIALIZED, say("3")]) {
    await assert.rejects(shared.storeEvent("b", message), /an event store for each MCP session/);
  }
  assert.equal(await after(shared, first), "refused");
});

Deno.test("a replayed event has the id that it was stored with, so none comes twice", async () => {
  const store = createEventStore(new Ursula(node().url));
  const stored: string[] = [];
  for (const text of "1234") stored.push(await store.storeEvent("_GET_stream", say(text)));
  const [first = "", ...later] = stored;
  const replayed: string[] = [];
  await store.replayEventsAfter(first, { send: (id) => Promise.resolve(void replayed.push(id)) });
  assert.deepEqual(replayed, later);
});
