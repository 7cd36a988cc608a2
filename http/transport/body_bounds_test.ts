import assert from "node:assert/strict";
import type { CommandResult } from "../../group/mod.ts";
import { eventually } from "../../tests/eventually.ts";
import { givenPlane, SETTINGS } from "../../tests/fixtures/plane.ts";
import { givenWriteQueue } from "../../tests/fixtures/write_queue.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { BodyReader, PAUSED_MS_MAX } from "./body.ts";
import { BodyBudget } from "./body_budget.ts";
import type { HttpContext } from "../plane_context.ts";
import { createHandler } from "../handler.ts";
import { Outgoing } from "./outgoing.ts";
import { responseOf } from "./response.ts";
import { StalledClients } from "./stalled_clients.ts";
import { Traffic } from "../exchange.ts";

/** A plane whose groups return results when the test decides. */
function given(bytesMax: number) {
  const bodies = new BodyReader(new SimClock(), new BodyBudget({ bytesMax }));
  const waiting: PromiseWithResolvers<CommandResult>[] = [];
  const later = () => {
    waiting.push(Promise.withResolvers<CommandResult>());
    return waiting.at(-1)?.promise;
  };
  const context = {
    writes: givenWriteQueue(),
    bodies,
    clock: new SimClock(),
    outgoing: new Outgoing(new SimClock(), 0),
    stalled: new StalledClients(new SimClock()),
    traffic: new Traffic(),
    settings: SETTINGS,
    streams: { append: later, create: later },
  } as unknown as HttpContext; // the parts that writes use
  const errors: unknown[] = [];
  const handle = createHandler(context, (reason) => void errors.push(reason));
  const ask = (method: string, length: number, more = {}) => {
    const body = "x".repeat(length);
    const headers = { "content-type": "text/plain", "content-length": String(length), ...more };
    const request = new Request("http://node/v1/stream/a", { method, body, headers });
    return handle(request).then(responseOf);
  };
  return { bodies, waiting, errors, ask };
}

for (const method of ["POST", "PUT"]) {
  Deno.test(`bodies of ${method} count until the response`, async () => {
    const { bodies, waiting, errors, ask } = given(1_000);
    const held = ask(method, 900);
    await eventually(() => waiting.length === 1, "it was read, and waits for its group");
    const refused = await ask(method, 200);
    assert.deepEqual([refused.status, refused.headers.get("retry-after")], [503, "1"]);
    assert.match(await refused.text(), /overloaded/);
    assert.deepEqual([bodies.budget.bytes, bodies.refused], [900, 1]);
    waiting[0]?.resolve({ unavailable: "no_leader" });
    await (await held).body?.cancel();
    assert.equal(bodies.budget.bytes, 0);
    const failed = ask(method, 200);
    await eventually(() => waiting.length === 2, "the next one waits");
    waiting[1]?.resolve({ unavailable: "outcome_unknown" });
    await (await failed).body?.cancel();
    assert.equal(bodies.budget.bytes, 0);
    assert.deepEqual(errors, []);
  });
}

Deno.test("requests without a body still work when too many bodies are in flight", async () => {
  const { clock, ask, begin, close } = await givenPlane({ bodyBytesInFlightMax: 1_000 });
  assert.equal((await ask("PUT", "/v1/stream/a", "abc")).status, 201);
  let end = () => {};
  const body = new ReadableStream<Uint8Array>({
    start(controller) {
      controller.enqueue(new Uint8Array(900));
      end = () => controller.close();
    },
  });
  const headers = { "content-type": "text/plain" };
  const slow = begin("POST", "/v1/stream/a", { body, headers });
  await clock.run(10);
  const more = { ...headers, "content-length": "200" };
  const refused = await ask("POST", "/v1/stream/a", "x".repeat(200), more);
  assert.deepEqual([refused.status, refused.headers.get("retry-after")], [503, "1"]);
  assert.equal((await ask("GET", "/v1/stream/a")).status, 200);
  assert.equal((await ask("PUT", "/v1/stream/b")).status, 201);
  assert.equal((await ask("DELETE", "/v1/stream/b")).status, 204);
  end();
  assert.equal((await clock.until(slow)).status, 204);
  assert.equal((await ask("POST", "/v1/stream/a", "x".repeat(200), more)).status, 204);
  await close();
});

Deno.test("bodies in blocks leave room for other requests", async () => {
  const clock = new SimClock(), bodies = new BodyReader(clock, new BodyBudget({ bytesMax: 1e5 }));
  const put = (body: BodyInit, headers = {}) =>
    new Request("http://node/", { method: "PUT", body, headers });
  const announced = (length: number) => put("x".repeat(length), { "content-length": `${length}` });
  const blocks = (request: Request) => bodies.readBlocks(request, 1.2e5, () => {});
  assert.equal(await blocks(announced(1.2e5 + 1)), "payload_too_large");
  assert.equal((await blocks(announced(1.2e5))).length, 1);
  await bodies.budget.hold(1.2e5, async () => {
    assert.equal(await blocks(announced(2e4)), "overloaded");
    assert.equal(await blocks(put(ReadableStream.from([new Uint8Array(2e4)]))), "overloaded");
    assert.equal((await bodies.read(announced(1e4), 1e4)).length, 1e4);
  });
  assert.deepEqual([bodies.budget.bytes, bodies.refused], [0, 2]);
});

Deno.test("large bodies are refused if the process has no memory for two copies", async () => {
  const room = { bytes: 200_000 };
  const bodies = new BodyReader(
    new SimClock(),
    new BodyBudget({ bytesMax: 1e9 }),
    (bytes) => bytes <= room.bytes,
  );
  const read = async (length: number, headers = {}) => {
    const body = ReadableStream.from([new Uint8Array(length / 2), new Uint8Array(length / 2)]);
    const found = await bodies.read(
      new Request("http://node/", { method: "PUT", body, headers }),
      1e9,
    );
    return typeof found === "string" ? found : found.length;
  };
  const announced = (length: number) => read(length, { "content-length": `${length}` });
  assert.deepEqual([await announced(100_000), await announced(100_002)], [100_000, "overloaded"]);
  assert.deepEqual([await read(200_000), await read(200_002)], [200_000, "overloaded"]);
  room.bytes = 0;
  assert.equal(await announced(1_000), 1_000, "it is small");
  assert.deepEqual([bodies.budget.bytes, bodies.refused], [0, 2]);
});

Deno.test("an append that fails halfway only has a retryable status with a producer", async () => {
  const { waiting, errors, ask } = given(1_000);
  const producer = { "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" };
  const statuses: string[] = [];
  for (const headers of [{}, producer]) {
    const asked = ask("POST", 1, headers);
    const append = await eventually(() => waiting.shift(), "it waits for its group");
    append.reject(new Error("broken"));
    const response = await asked;
    const { error } = await response.json();
    statuses.push(`${response.status} ${error.code}`);
  }
  assert.deepEqual(statuses, ["424 outcome_unknown", "500 internal"]);
  assert.equal(errors.length, 2);
});

Deno.test("a large upload waits for flushes while memory is short, but not for ever", async () => {
  const waitOf = async (length: number, freeBytes: number, backlogMs: number) => {
    const clock = new SimClock(), sinceMs = clock.monotonicMs();
    const hasBacklog = () => clock.monotonicMs() - sinceMs < backlogMs;
    const budget = new BodyBudget({ bytesMax: 1e6, freeBytes: () => freeBytes, hasBacklog });
    const body = ReadableStream.from([new Uint8Array(length)]);
    const request = new Request("http://node/", { method: "PUT", body });
    const read = await clock.until(new BodyReader(clock, budget).read(request, length));
    assert.equal(read.length, length);
    return clock.monotonicMs() - sinceMs;
  };
  assert.equal(await waitOf(2e6, 0, 500), 500);
  assert.equal(await waitOf(2e6, 0, Infinity), PAUSED_MS_MAX);
  assert.equal(await waitOf(2e6, 1e9, Infinity), 0);
  assert.equal(await waitOf(1e5, 0, Infinity), 0);
});

Deno.test("a body that exceeds the limit for bodies counts toward its caller's quota", async () => {
  const { ask, close } = await givenPlane({
    bodyBytesInFlightMax: 1e5,
    limits: { bucketBytes: 3e5 },
  });
  const put = async (name: string) =>
    (await ask("PUT", `/v1/stream/${name}`, new Uint8Array(2e5), { "content-length": `${2e5}` }))
      .status;
  assert.deepEqual([await put("a"), await put("b")], [201, 507]);
  await close();
});
