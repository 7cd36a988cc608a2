import assert from "node:assert/strict";
import type { CommandResult } from "../../group/mod.ts";
import { EMPTY_QUERY, type Route } from "../../protocol/mod.ts";
import type { AppendStream } from "../../stream/mod.ts";
import { batchOf } from "../../tests/fixtures/batch.ts";
import { textOf } from "../../tests/fixtures/commands.ts";
import { factsOf } from "../../tests/fixtures/facts.ts";
import { givenPlane, SETTINGS } from "../../tests/fixtures/plane.ts";
import { givenWriteQueue } from "../../tests/fixtures/write_queue.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import type { Reply } from "../reply.ts";
import { appendBatch } from "./append_batch.ts";
import { BodyReader } from "../transport/body.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { routeOf } from "../routes.ts";
import { MESSAGES_MAX, readFields } from "./write_request.ts";

const TEXT = { "content-type": "text/plain" };
const BATCH = "/v1/append-batch/a";

const settled = () => new Promise((resolve) => setTimeout(resolve, 10));

/** A plane whose group returns results when the test decides. */
function given(bytesInFlightMax = 1_000) {
  const bodies = new BodyReader(new SimClock(), bytesInFlightMax);
  const asked: { command: AppendStream; resolve: (result: CommandResult) => void }[] = [];
  const append = (command: AppendStream) =>
    new Promise<CommandResult>((resolve) => asked.push({ command, resolve }));
  const context = {
    writes: givenWriteQueue(),
    bodies,
    clock: new SimClock(),
    settings: SETTINGS,
    streams: { append },
  } as unknown as SharedContext; // what a batch asks of it
  const ask = (items: string[], contentType = "text/plain"): Promise<Reply> => {
    const body = batchOf(items);
    const headers = { "content-type": contentType, "content-length": String(body.length) };
    const request = new Request(`http://node${BATCH}`, { method: "POST", body, headers });
    const fields = readFields(request.headers);
    const exchange = { request, fields } as unknown as Exchange; // the parts that it needs
    return appendBatch(context, exchange, routeOf(BATCH) as Route, EMPTY_QUERY);
  };
  return { bodies, asked, ask };
}

Deno.test("appendBatch() has the response of an append if the outcome is unknown", async () => {
  const { asked, ask } = given();
  const rows = [
    ["outcome_unknown", 424, undefined],
    ["no_leader", 503, "1"],
    ["overloaded", 503, "1"],
    ["stopping", 503, "1"],
  ] as const;
  for (const [unavailable, status, retryAfter] of rows) {
    const reply = ask(["one", "two"]);
    await settled();
    asked.pop()?.resolve({ unavailable });
    const { status: found, headers } = await reply;
    assert.deepEqual([found, headers["retry-after"]], [status, retryAfter], unavailable);
  }
});

Deno.test("appendBatch() counts its body until the response", async () => {
  const { bodies, asked, ask } = given();
  const held = ask(["x".repeat(896)]);
  await settled();
  assert.equal(bodies.bytesInFlight, 900);
  const refused = await ask(["x".repeat(200)]);
  assert.equal(refused.status, 503);
  assert.equal(asked.length, 1);
  asked[0]?.resolve({ unavailable: "no_leader" });
  await held;
  assert.equal(bodies.bytesInFlight, 0);
});

Deno.test("a batch has limits for items and bytes, and each item has that of an append", async () => {
  const settings = { batchItemsMax: 3, batchBytesMax: 64, appendBytesMax: 16 };
  const { ask, close } = await givenPlane(settings);
  await ask("PUT", "/v1/stream/a");
  const post = async (items: string[]) => {
    const result = await ask("POST", BATCH, batchOf(items), TEXT);
    return { status: result.status, text: await result.text() };
  };
  const many = await post(["1", "2", "3", "4"]);
  assert.equal(many.status, 413);
  assert.match(many.text, /batch_too_large.*up to 3 items and 64 bytes/);
  assert.equal((await post(["x".repeat(61)])).status, 413);
  const mixed = await post(["1", "x".repeat(17), "2"]);
  const items = JSON.parse(mixed.text);
  assert.deepEqual(items.map(({ status }: { status: number }) => status), [204, 413, 204]);
  assert.match(items[1].error, /16 bytes/);
  assert.equal(await (await ask("GET", "/v1/stream/a")).text(), "12");
  await close();
});

Deno.test("a batch is never stored partly if the stream is deleted meanwhile", async () => {
  const { ask, begin, clock, close } = await givenPlane();
  for (let round = 0; round < 10; round++) {
    const path = `/v1/stream/s${round}`;
    await ask("PUT", path);
    const body = batchOf(["1", "2", "3"]);
    const deleted = round % 2 === 0 ? begin("DELETE", path) : undefined;
    const batch = begin("POST", `/v1/append-batch/s${round}`, { body, headers: TEXT });
    const later = deleted ?? begin("DELETE", path);
    const result = await clock.until(batch);
    assert.equal((await clock.until(later)).status, 204);
    const text = await result.text();
    if (result.status === 404) assert.match(text, /stream_not_found/);
    else assert.equal(JSON.parse(text).at(-1).stream_next_offset, 3);
  }
  await close();
});

Deno.test("a batch has the message limit of an append for all its items", async () => {
  const { asked, ask } = given(64 * 1024 * 1024);
  const half = `[${"0,".repeat(MESSAGES_MAX / 2 - 1)}0]`;
  const reply = ask([half, half, "[1,2]", "3"], "application/json");
  while (asked.length === 0) await settled();
  const { command, resolve } = asked[0] as typeof asked[0]; // length 1
  assert.equal(command.body?.lengths?.length, MESSAGES_MAX + 1);
  resolve({ ok: "appended", facts: factsOf({ tail: 2 * MESSAGES_MAX + 2 }) });
  const items = JSON.parse(textOf((await reply).body as Uint8Array));
  assert.deepEqual(
    items.map(({ error_code }: { error_code?: string }) => error_code),
    [undefined, undefined, "too_many_messages", undefined],
  );
});
