/** The event store with clients and servers of both versions of MCP's SDK. */

import assert from "node:assert/strict";
import { createEventStore } from "../../adapters/mcp.ts";
import { Ursula } from "../../client/mod.ts";
import { pause } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { load, type Untyped } from "./libraries.ts";

const node = nodeFixture([]);

const SDK = "@modelcontextprotocol/sdk";
const SDKS = {
  1: {
    classes: await load(
      `${SDK}/client/index.js`,
      `${SDK}/client/streamableHttp.js`,
      `${SDK}/server/mcp.js`,
      `${SDK}/server/webStandardStreamableHttp.js`,
    ),
    disconnect: (extra: Untyped) => extra.closeSSEStream(),
    notify: (extra: Untyped, message: object) => extra.sendNotification(message),
  },
  2: {
    classes: await load("@modelcontextprotocol/client", "@modelcontextprotocol/server"),
    disconnect: (context: Untyped) => context.http.closeSSE(),
    notify: (context: Untyped, message: object) => context.mcpReq.notify(message),
  },
};

/**
 * Calls a tool that closes its connection and goes on once the client is back. Returns what the client got.
 *
 * @param storeOf creates the store of a process
 */
async function callTool(version: 1 | 2, storeOf: () => Untyped, returnsTo: "same" | "other") {
  const { classes, disconnect, notify } = SDKS[version];
  const back = Promise.withResolvers<void>();

  async function startProcess(sessionIdGenerator?: () => string) {
    const server = new classes.McpServer({ name: "kitchen", version: "1" });
    server.registerTool("make_tea", {}, async (context: Untyped) => {
      const say = (step: string) => notify(context, { method: "step", params: { step } });
      disconnect(context);
      await say("boiling");
      await back.promise;
      await say("pouring");
      await pause(50);
      return { content: [{ type: "text", text: "ready" }] };
    });
    const options = { sessionIdGenerator, eventStore: storeOf(), retryInterval: 20 };
    const transport = new classes.WebStandardStreamableHTTPServerTransport(options);
    await server.connect(transport);
    return transport;
  }

  const processes = [await startProcess(() => "session")];
  async function fetch(url: URL, init: RequestInit): Promise<Response> {
    const request = new Request(url, init), isBack = request.headers.has("last-event-id");
    if (request.method === "GET" && !isBack) return new Response(null, { status: 405 });
    const isOther = isBack && returnsTo === "other";
    if (isOther) processes.push(await startProcess());
    const response = await processes.at(isOther ? -1 : 0).handleRequest(request);
    if (isBack) back.resolve();
    return response;
  }
  const client = new classes.Client({ name: "guest", version: "1" }), got: string[] = [];
  client.fallbackNotificationHandler = ({ params }: Untyped) => got.push(params.step);
  await client.connect(new classes.StreamableHTTPClientTransport(new URL("http://mcp"), { fetch }));
  got.push((await client.callTool({ name: "make_tea" })).content[0].text);
  await Promise.all([client, ...processes].map((one) => one.close()));
  return got;
}

const ALL = ["boiling", "pouring", "ready"];

function stores() {
  const ursula = new Ursula(node().url), session = crypto.randomUUID();
  return () => createEventStore(ursula, session);
}

Deno.test("a client gets the same events as with the SDK's own store", async () => {
  const { InMemoryEventStore } = await load(`${SDK}/examples/shared/inMemoryEventStore.js`);
  // That store replays in the order of its ids, which is random within a millisecond. With a
  // simulated clock, each event has a millisecond of its own.
  let now = Date.now();
  const generateEventId = (stream: string) => `${stream}_${now++}`;
  const reference = () => Object.assign(new InMemoryEventStore(), { generateEventId });
  const inMemory = await callTool(1, reference, "same");
  assert.deepEqual(inMemory, ALL);
  assert.deepEqual(await callTool(1, stores(), "same"), inMemory);
});

for (const version of [1, 2] as const) {
  for (const returnsTo of ["same", "other"] as const) {
    Deno.test(`SDK ${version}: a client that returns to the ${returnsTo} process while a tool runs gets each event once`, async () => {
      assert.deepEqual(await callTool(version, stores(), returnsTo), ALL);
    });
  }
}

Deno.test("an event that is stored during a replay is either in it, or stored after it", async () => {
  const store = stores()(), order: string[] = [];
  const event = (method: string) => ({ jsonrpc: "2.0" as const, method });
  const first = await store.storeEvent("request", event("1"));
  await store.storeEvent("request", event("2"));
  let late: Promise<unknown> | undefined;
  await store.replayEventsAfter(first, {
    async send() {
      late ??= store.storeEvent("request", event("3")).then(() => order.push("stored"));
      await pause(200);
    },
  });
  order.push("replayed");
  await late;
  assert.deepEqual(order, ["replayed", "stored"]);
});
