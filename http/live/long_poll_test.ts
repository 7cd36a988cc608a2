import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const PATH = "/v1/stream/a";

async function withStream(body = "", settings = {}) {
  const given = await givenPlane(settings);
  await given.ask("PUT", PATH, body);
  const poll = (offset: string, more = "", init: RequestInit = {}) =>
    given.begin("GET", `${PATH}?live=long-poll&offset=${offset}${more}`, init);
  return { ...given, poll };
}

async function shown(response: Response): Promise<string> {
  const { status, headers } = response;
  const flags = [
    headers.has("stream-up-to-date") && "up to date",
    headers.has("stream-closed") && "closed",
    headers.has("stream-cursor") && "cursor",
  ].filter(Boolean).join(", ");
  return `${status} ${await response.text()}|${Number(headers.get("stream-next-offset"))} ${flags}`;
}

Deno.test("a long-poll returns existing data immediately", async () => {
  const { clock, poll, close } = await withStream("abc");
  const response = await clock.until(poll("1"), 0);
  assert.equal(response.headers.get("cache-control"), "no-cache, no-transform");
  assert.equal(await shown(response), "200 bc|3 up to date, cursor");
  await close();
});

Deno.test("a long-poll returns when there is new data", async () => {
  const { clock, ask, poll, close } = await withStream("abc");
  const waiting = poll("3");
  const tail = poll("now");
  await clock.run(10_000);
  await ask("POST", PATH, "de");
  const response = await clock.until(waiting, 0);
  assert.equal(response.headers.get("etag")?.split(":").slice(1).join(":"), '3:5:u"');
  assert.equal(await shown(response), "200 de|5 up to date, cursor");
  const late = await clock.until(tail, 0);
  assert.equal(late.headers.get("cache-control"), "no-store, no-transform");
  assert.equal(await shown(late), "200 de|5 up to date, cursor");
  await close();
});

Deno.test("a live read that doesn't wait leaves no watch that extends a TTL", async () => {
  const { clock, ask, plane, close } = await givenPlane();
  const { feeds } = plane.context.streams;
  await ask("PUT", PATH, "abc", { "stream-ttl": "1" });
  const asked = { "long-poll&offset=1": 200, "long-poll&offset=9": 400, "sse&offset=9": 400 };
  for (const [query, status] of Object.entries(asked)) {
    const response = await ask("GET", `${PATH}?live=${query}`);
    await response.body?.cancel();
    assert.deepEqual([response.status, feeds.size], [status, 0], query);
  }
  await clock.run(2_000);
  assert.equal((await ask("HEAD", PATH)).status, 404);
  await close();
});

Deno.test("a long-poll returns no data after its timeout", async () => {
  const { clock, ask, poll, close } = await withStream("abc");
  const long = poll("3");
  const short = poll("3", "&timeout_ms=1500");
  const none = poll("3", "&timeout_ms=0");
  assert.equal(await shown(await clock.until(none)), "204 |3 up to date, cursor");
  await clock.until(short);
  assert.ok(clock.monotonicMs() >= 1_500 && clock.monotonicMs() < 1_600);
  await ask("PUT", "/v1/stream/elsewhere", "x");
  await clock.until(long);
  assert.ok(clock.monotonicMs() >= 20_000 && clock.monotonicMs() < 20_100);
  assert.equal((await long).headers.get("cache-control"), "no-store");
  await close();
});

Deno.test("a long-poll at the end of a closed stream doesn't wait", async () => {
  const { clock, ask, poll, close } = await withStream("abc");
  const waiting = poll("3");
  await clock.run(1);
  await ask("POST", PATH, undefined, { "stream-closed": "true" });
  for (const response of [await clock.until(waiting, 0), await clock.until(poll("3"), 0)]) {
    assert.equal(await shown(response), "204 |3 up to date, closed");
  }
  await close();
});

Deno.test("a long-poll returns the last data together with the end of the stream", async () => {
  const { clock, ask, poll, close } = await withStream();
  const waiting = poll("0");
  await clock.run(1);
  await ask("POST", PATH, "end", { "content-type": "text/plain", "stream-closed": "true" });
  const response = await clock.until(waiting, 0);
  assert.match(response.headers.get("etag") ?? "", /:0:3:c"$/);
  assert.equal(await shown(response), "200 end|3 up to date, closed, cursor");
  await close();
});

Deno.test("a long-poll returns up to `max_bytes`, or a whole message", async () => {
  const { clock, ask, poll, close } = await withStream();
  const waiting = poll("0", "&max_bytes=2");
  await clock.run(1);
  await ask("POST", PATH, "abc");
  assert.equal(await shown(await clock.until(waiting, 0)), "200 abc|3 up to date, cursor");
  await ask("POST", PATH, "d");
  assert.equal(await shown(await clock.until(poll("0", "&max_bytes=2"))), "200 abc|3 cursor");
  await close();
});

Deno.test("a long-poll ends when its stream does", async () => {
  for (const again of [false, true]) {
    const { clock, begin, ask, poll, close } = await withStream("abc");
    const waiting = poll("3");
    await clock.run(1);
    const deleted = begin("DELETE", PATH);
    const made = again
      ? begin("PUT", PATH, { headers: { "content-type": "text/plain" } })
      : undefined;
    await clock.until(Promise.all([deleted, made]));
    assert.equal((await clock.until(waiting)).status, 404);
    assert.equal((await ask("GET", PATH)).status, again ? 200 : 404);
    await close();
  }
});

Deno.test("a long-poll ends within a second after its client has disconnected", async () => {
  const { clock, poll, close } = await withStream("abc", { liveReadersMax: 1 });
  const left = new AbortController();
  const waiting = poll("3", "", { signal: left.signal });
  await clock.run(1);
  assert.equal((await clock.until(poll("3"), 0)).status, 503);
  left.abort();
  await clock.until(waiting, 1_000);
  const late = new AbortController();
  const lasting = poll("3", "", { signal: late.signal });
  await clock.run(5_000);
  late.abort();
  await clock.until(lasting, 0);
  const gone = poll("3", "", { signal: AbortSignal.abort() });
  await clock.until(gone, 1_000);
  const next = await clock.until(poll("3", "&timeout_ms=10"));
  assert.equal(next.status, 204, "its place is free");
  await close();
});

Deno.test("a long-poll ends when the node stops", async () => {
  const { clock, plane, poll, close } = await withStream("abc");
  const waiting = poll("3");
  await clock.run(1);
  plane.endLiveReads();
  assert.equal((await clock.until(waiting, 0)).status, 503);
  assert.equal((await clock.until(poll("3"), 0)).status, 503);
  assert.equal((await clock.until(poll("0"), 0)).status, 200);
  await close();
});

Deno.test("a long-poll of a JSON stream returns an array", async () => {
  const { clock, ask, begin, close } = await givenPlane();
  const headers = { "content-type": "application/json" };
  await ask("PUT", "/v1/stream/j", undefined, headers);
  const polls = [0, 1].map(() => begin("GET", "/v1/stream/j?live=long-poll&offset=-1"));
  await clock.run(1);
  await ask("POST", "/v1/stream/j", "[1, 2]", headers);
  for (const response of await clock.until(Promise.all(polls), 0)) {
    assert.deepEqual(await response.json(), [1, 2]);
  }
  await close();
});
