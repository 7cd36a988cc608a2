import assert from "node:assert/strict";
import { clientOf } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { toOffset } from "../encoding/offsets.ts";

const GAP = 2 ** 40;

function plain(body: string, to: number, type = "application/json"): Response {
  return new Response(body, {
    headers: { "content-type": type, "stream-next-offset": toOffset(to) },
  });
}

function parts(...messages: (readonly [start: number, body: string])[]): Response {
  const texts = messages.map(([start, body]) =>
    `--x\r\nStream-First-Offset: ${toOffset(start)}\r\n\r\n${body}\r\n`
  );
  return plain(`${texts.join("")}--x--\r\n`, 0, "multipart/mixed; boundary=x");
}

/** Returns the id and message of each event from offset 0, if the server responds like this. */
async function consume(tail: number, ...reads: Response[]): Promise<string[]> {
  const offsets = { acked_offset: toOffset(0), tail_offset: toOffset(tail) };
  const streams = [{ path: "a", ...offsets, has_pending: true, incarnation: "i", attempt: 1 }];
  const claim = Response.json({ token: "t", lease_ttl_ms: 30_000, streams });
  const { ursula } = clientOf([claim, ...reads, Response.json({})]);
  const events: string[] = [];
  const wake = await ursula.subscription("orders").claim();
  await wake?.consume(({ id, message }) => events.push(`${id} ${message}`));
  return events;
}

Deno.test("a recovery keeps the id of an older event, and gives a new one no lost event's id", async () => {
  using _time = new VirtualTime();
  assert.deepEqual(await consume(4, plain("[1,2]", 4)), ["i.0 1", "i.2 2"]);
  const recovered = await consume(
    GAP + 4,
    plain("[1,3]", GAP + 4),
    parts([0, "1"], [GAP + 2, "3"]),
  );
  assert.deepEqual(recovered, ["i.0 1", "i.e13wu1oi 3"]);
});

Deno.test("bytes come one append at a time, also if the server only splits the last ones", async () => {
  using _time = new VirtualTime();
  const text = (body: string, to: number) => plain(body, to, "text/plain");
  const reads = [
    text("abc", 3),
    parts([2, "c"]),
    text("a", 1),
    text("bc", 3),
    parts([1, "b"], [2, "c"]),
  ];
  assert.deepEqual(await consume(3, ...reads), ["i.0 97", "i.1 98", "i.2 99"]);
});
