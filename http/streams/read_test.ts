import assert from "node:assert/strict";
import { gunzipSync } from "node:zlib";
import { cutSlices } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";

const MIB = 1024 * 1024;

Deno.test("max_bytes=all returns everything, with its length", async () => {
  const { ask, begin, clock, plane, close } = await givenPlane({ outgoingBytesMax: MIB });
  for (const type of ["application/octet-stream", "application/json"]) {
    const headers = { "content-type": type };
    const path = `/v1/stream/${type.slice(-4)}`;
    await ask("PUT", path, undefined, headers);
    const message = `"${"x".repeat(300_000)}"`;
    for (let n = 0; n < 20; n++) await ask("POST", path, message, headers);
    const all = type.endsWith("json") ? `[${Array(20).fill(message)}]` : message.repeat(20);
    const response = await ask("GET", `${path}?max_bytes=all`);
    assert.equal(response.headers.get("stream-up-to-date"), "true");
    assert.equal(response.headers.get("content-length"), String(all.length));
    await ask("POST", path, message, headers);
    assert.ok(plane.context.outgoing.bytes <= MIB, "it is read as it is taken");
    assert.equal(await clock.until(response.text()), all, "up to the tail of that moment");
    const cut = await clock.until(begin("GET", `${path}?max_bytes=all`));
    await ask("DELETE", path);
    await assert.rejects(clock.until(cut.text()), /cannot continue reading/);
  }
  await close();
});

Deno.test("a message is always returned completely", async () => {
  const { ask, clock, close } = await givenPlane({ outgoingBytesMax: MIB });
  const message = "x".repeat(3 * MIB);
  await ask("PUT", "/v1/stream/a");
  for (const body of [message, "end"]) await ask("POST", "/v1/stream/a", body);
  for (const live of ["", "&live=long-poll"]) {
    const response = await ask("GET", `/v1/stream/a?offset=-1&max_bytes=10${live}`);
    assert.equal(Number(response.headers.get("stream-next-offset")), message.length);
    assert.equal(await clock.until(response.text()), message);
    // Older releases have returned such offsets.
    const rest = await ask("GET", `/v1/stream/a?offset=1000&max_bytes=10${live}`);
    assert.equal(Number(rest.headers.get("stream-next-offset")), message.length);
    assert.equal((await clock.until(rest.text())).length, message.length - 1000);
  }
  await close();
});

Deno.test("many long responses at the same time are all complete", async () => {
  const { begin, ask, clock, plane, close } = await givenPlane();
  const urls = Array.from({ length: 24 }, (_, n) => `/v1/stream/s${n}`);
  const parts = (n: number) =>
    Array.from({ length: 128 }, (_, at) => `${n} ${at}`.padEnd(MIB / 128, "."));
  for (const [n, url] of urls.entries()) {
    await ask("PUT", url);
    // Short appends, which a response has to copy.
    for (const part of parts(n)) await ask("POST", url, part);
  }
  const responses = await clock.until(Promise.all(urls.map((url) => begin("GET", url))));
  const held = plane.context.outgoing.bytes;
  assert.ok(held < 12 * MIB, `${held} bytes are held for 24 responses of 1 MiB`);
  for (const [n, response] of responses.entries()) {
    assert.equal(response.headers.get("stream-up-to-date"), "true");
    assert.equal(response.headers.get("content-length"), String(MIB));
    const text = await clock.until(response.text());
    assert.ok(text === parts(n).join(""));
  }
  assert.equal(plane.context.outgoing.bytes, 0);
  await close();
});

Deno.test("long-polls get shorter while clients haven't taken the previous responses", async () => {
  const { begin, ask, clock, close } = await givenPlane({ outgoingBytesMax: 4 * MIB });
  const url = "/v1/stream/a";
  await ask("PUT", url);
  for (let n = 0; n < 64; n++) await ask("POST", url, new Uint8Array(MIB / 16));
  const lengthOf = ({ headers }: Response) => Number(headers.get("content-length"));
  const first = await clock.until(begin("GET", `${url}?live=long-poll&offset=-1`));
  assert.equal(lengthOf(first), MIB / 2);
  const stalled = [first];
  for (let n = 1; n < 60; n++) {
    const response = await clock.until(begin("GET", `${url}?live=long-poll&offset=${n}`));
    if (response.body !== null && lengthOf(response) > 0) stalled.push(response);
  }
  const next = await clock.until(begin("GET", `${url}?live=long-poll&offset=${5 * MIB / 16}`));
  assert.equal((await next.bytes()).length, 64 * 1024);
  for (const response of stalled) await response.body?.cancel();
  const last = await clock.until(begin("GET", `${url}?live=long-poll&offset=${6 * MIB / 16}`));
  assert.equal((await last.bytes()).length, MIB / 2);
  await close();
});

Deno.test("a cached response doesn't stay valid when the stream is closed", async () => {
  const { ask, close } = await givenPlane();
  const url = "/v1/stream/a";
  await ask("PUT", url);
  await ask("POST", url, "all");
  for (const query of ["?offset=-1", "?offset=0&max_bytes=3", "?offset=3"]) {
    const get = async (known = "") => {
      const response = await ask("GET", url + query, undefined, { "if-none-match": known });
      const { status, headers } = response;
      await response.text();
      return { status, etag: headers.get("etag") ?? "", closed: headers.get("stream-closed") };
    };
    const open = await get();
    assert.deepEqual(await get(open.etag), { ...open, status: 304 });
    await ask("POST", url, undefined, { "stream-closed": "true" });
    const { status, closed } = await get(open.etag);
    assert.deepEqual([open.closed, status, closed], [null, 200, "true"], query);
    await ask("DELETE", url);
    await ask("PUT", url, "all");
  }
  await close();
});

Deno.test("long and short appends arrive whole, however many responses wait", async () => {
  const { begin, ask, clock, plane, close } = await givenPlane();
  const json = { "content-type": "application/json" };
  const messages = [300_000, 5, 40_000, 700_000, 9, 9, 20_000].map((length) => "x".repeat(length));
  const urls = Array.from({ length: 12 }, (_, n) => `/v1/stream/s${n}`);
  for (const url of urls) {
    await ask("PUT", url, undefined, json);
    for (const message of messages) await ask("POST", url, JSON.stringify(message), json);
  }
  for (const response of await clock.until(Promise.all(urls.map((url) => begin("GET", url))))) {
    assert.ok(await clock.until(response.text()) === JSON.stringify(messages));
  }
  assert.equal(plane.context.outgoing.bytes, 0);
  await close();
});

/** Delays reads, as a cold store does. @param cuts whether to cut results, as a busy shard does */
function delayReads({ clock, plane: { context: { streams } } }: GivenPlane, cuts: boolean): void {
  const read = streams.read.bind(streams);
  streams.read = async (request) => {
    await pause(clock, 50);
    const found = await read(request);
    if (!("plan" in found) || request.room === undefined || !cuts) return found;
    const { facts, from, next, upToDate, snapshot, slices } = found.plan;
    return { plan: { facts, from, next, upToDate, snapshot, slices: cutSlices(slices, 64 << 10) } };
  };
}

/** Where pages come from, and the MiB for responses. All streams together have 9.4 MiB. */
const CROWDS = [
  ["memory", 256],
  ["memory", 2],
  ["a cold store", 10],
  ["a cold store", 2],
  ["another shard", 10],
  ["another shard", 2],
] as const;

for (const [from, mib] of CROWDS) {
  Deno.test(`a crowd gets compressed pages from ${from}, with ${mib} MiB for responses`, async () => {
    const outgoingBytesMax = mib * MIB, given = await givenPlane({ outgoingBytesMax });
    const { begin, ask, clock, plane, close } = given;
    if (from !== "memory") delayReads(given, from === "another shard");
    const eventsOf = (n: number) =>
      Array.from({ length: 4_000 }, (_, at) => `${n} ${at}`.padEnd(100));
    const urls = Array.from({ length: 24 }, (_, n) => `/v1/stream/s${n}`);
    for (const [n, url] of urls.entries()) {
      await ask("PUT", url, JSON.stringify(eventsOf(n)), { "content-type": "application/json" });
    }
    let pages = 0, mostBytes = 0;
    const replay = async (url: string): Promise<string[]> => {
      const events: string[] = [];
      for (let offset = "-1";; pages++) {
        const response = await begin("GET", `${url}?offset=${offset}`, {
          headers: { "accept-encoding": "gzip" },
        });
        assert.equal(response.headers.get("content-encoding"), "gzip");
        // A result that waits for its turn hasn't been checked against the limit yet.
        const { fanOut, outgoing } = plane.context;
        if (!fanOut.isBusy) mostBytes = Math.max(mostBytes, outgoing.bytes);
        events.push(...JSON.parse(gunzipSync(await response.bytes()).toString()));
        if (response.headers.has("stream-up-to-date")) return events;
        offset = response.headers.get("stream-next-offset") ?? "";
      }
    };
    // The encoders need real time.
    const replays = Promise.all(urls.map(replay));
    const ticking = setInterval(() => void clock.run(1));
    assert.deepEqual(
      await replays.finally(() => clearInterval(ticking)),
      urls.map((_, n) => eventsOf(n)),
    );
    assert.equal(pages, 0, "no page ends early");
    assert.ok(mostBytes <= outgoingBytesMax + urls.length * (64 << 10), `${mostBytes} bytes`);
    assert.equal(plane.context.outgoing.bytes, 0);
    await close();
  });
}
