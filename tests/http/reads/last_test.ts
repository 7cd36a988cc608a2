/** Reads of the newest messages, and of earlier pages. */

import assert from "node:assert/strict";
import { stream } from "@durable-streams/client";
import * as fc from "fast-check";
import { partsOf } from "../../fixtures/multipart.ts";
import { isLong } from "../../long.ts";
import { type Answer, offset } from "../client.ts";
import { assertError, assertStatus, pause } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { TestFile } from "../test_file.ts";

const COLD = ["--cold-flush-min-hot-bytes", "1KiB", "--cold-flush-interval-ms", "20"];
/** After this time, most of the data is in objects. */
const FLUSH_MS_MAX = 60;
const file = new TestFile();
const api = file.serve("--core-count", "2", ...COLD);
const JSON_TYPE = "application/json", TEXT = "text/plain", OCTETS = "application/octet-stream";
const PARTS = { accept: "multipart/mixed" };

const firstOf = ({ headers }: Answer) => Number(headers.get("stream-first-offset") ?? NaN);
const nextOf = ({ headers }: Answer) => Number(headers.get("stream-next-offset") ?? NaN);

/** Returns the URL of a link in a response. */
function linkOf({ headers }: Answer, rel: string): string | undefined {
  return new RegExp(`<([^>]*)>; rel="${rel}"`).exec(headers.get("link") ?? "")?.[1];
}

/** Returns all pages back to the start, in the order of the stream. */
async function pagesBack(path: string, query: string, headers = {}): Promise<Answer[]> {
  const pages: Answer[] = [];
  for (let next: string | undefined = `?${query}`; next !== undefined;) {
    const page = await api.get(path + next, headers);
    assertStatus(page, 200);
    const [later] = pages;
    if (later !== undefined) assert.equal(nextOf(page), firstOf(later), "pages meet");
    pages.unshift(page);
    next = linkOf(page, "prev");
  }
  return pages;
}

/** Returns the messages of a response with a part for each, and checks their offsets. */
async function messagesOf(answer: Answer): Promise<string[]> {
  const parts = await partsOf(answer.headers.get("content-type") ?? "", answer.bytes);
  let offset = firstOf(answer);
  for (const part of parts) {
    assert.equal(part.offset, offset);
    offset += part.bytes.length + (part.contentType === JSON_TYPE ? 1 : 0);
  }
  assert.equal(offset, nextOf(answer));
  return parts.map(({ bytes }) => new TextDecoder().decode(bytes));
}

file.test("earlier pages return each message once, from memory, objects and forks", async () => {
  const length = fc.oneof(fc.constant(1), fc.nat({ max: 30 }), fc.constant(3_000));
  const batches = fc.array(fc.array(length, { minLength: 1, maxLength: 5 }), { maxLength: 12 });
  const property = fc.property(
    fc.constantFrom(JSON_TYPE, TEXT),
    batches,
    batches,
    fc.integer({ min: 1, max: 9 }),
    fc.constantFrom("", "&max_bytes=50", "&max_bytes=all"),
    async (type, inherited, own, last, max) => {
      const isJson = type === JSON_TYPE;
      const written: string[] = [];
      const write = async (path: string, batch: readonly number[]) => {
        const texts = batch.map((length, i) => {
          const text = `${written.length + i}${"x".repeat(length)}`;
          return isJson ? `"${text}"` : text;
        });
        written.push(...texts);
        for (const body of isJson ? [`[${texts}]`] : texts) await api.append(path, type, body);
      };
      const source = await api.create(type);
      for (const batch of inherited) await write(source, batch);
      const path = await api.create(type, undefined, { "stream-forked-from": source });
      for (const batch of own) await write(path, batch);

      await pause(FLUSH_MS_MAX);

      const query = `last=${last}${max}`;
      const texts = (await pagesBack(path, query)).map(({ text }) => text);
      if (isJson) {
        assert.deepEqual(
          texts.flatMap((text) => JSON.parse(text)).map((text) => `"${text}"`),
          written,
        );
      } else assert.equal(texts.join(""), written.join(""));

      const pages = await Promise.all((await pagesBack(path, query, PARTS)).map(messagesOf));
      assert.deepEqual(pages.flat(), written);
      if (max !== "&max_bytes=50") {
        assert.ok(pages.slice(1).every(({ length }) => length === last), "pages are full");
      }
    },
  );
  await fc.assert(property, { numRuns: isLong ? 25 : 8 });
});

file.test("last= returns where its messages start and end, and links to the pages around them", async () => {
  const path = await api.create(JSON_TYPE, "[10,20,30,40,50]");
  const newest = await api.get(`${path}?last=2`);
  assert.equal(newest.text, "[40,50]");
  assert.deepEqual([firstOf(newest), nextOf(newest)], [9, 15]);
  assert.equal(newest.headers.get("stream-up-to-date"), "true");
  assert.equal(newest.headers.get("cache-control"), "no-cache");
  const named = `incarnation=${newest.headers.get("stream-incarnation")}`;
  assert.equal(newest.headers.get("link"), `<?until=${offset(9)}&${named}&last=2>; rel="prev"`);

  const before = await api.get(`${path}?last=2&until=${offset(9)}&${named}&x=1`);
  assert.equal(before.text, "[20,30]");
  assert.deepEqual([firstOf(before), nextOf(before)], [3, 9]);
  assert.equal(before.headers.get("stream-up-to-date"), null);
  assert.match(before.headers.get("cache-control") ?? "", /^public, max-age/);
  assert.equal(
    before.headers.get("link"),
    `<?until=${offset(3)}&${named}&last=2&x=1>; rel="prev", ` +
      `<?offset=${offset(9)}&${named}&x=1>; rel="next"`,
  );

  const all = await api.get(`${path}?last=100&until=99999`);
  assert.equal(all.text, "[10,20,30,40,50]");
  assert.deepEqual([firstOf(all), nextOf(all), all.headers.get("link")], [0, 15, null]);
  const none = await api.get(`${path}?last=5&until=0`);
  assert.deepEqual([none.text, firstOf(none), nextOf(none)], ["[]", 0, 0]);
  const nothing = `${await api.create(TEXT)}?last=5`;
  const empty = await api.get(nothing);
  assert.deepEqual([empty.text, firstOf(empty), empty.headers.get("link")], ["", 0, null]);
  const { text } = await api.get(nothing, PARTS);
  assert.match(text, /^--[0-9a-f]{32}--\r\n$/);
});

file.test("last= has the same ETag as HEAD, and can be compressed", async () => {
  const path = await api.create(JSON_TYPE, `["${"a".repeat(2_000)}",1,2]`);
  for (const query of ["?last=1", "?last=3", `?last=1&until=2005`, "?last=2&max_bytes=all"]) {
    const got = await api.get(path + query, { "accept-encoding": "identity" });
    const etag = got.headers.get("etag") ?? "";
    const head = await api.head(path + query);
    assert.equal(head.headers.get("etag"), etag, query);
    assert.equal(firstOf(head), firstOf(got), query);
    const same = await api.get(path + query, { "if-none-match": etag });
    assertStatus(same, 304);
    assert.equal(same.headers.get("vary"), got.headers.get("vary"));
  }
  const packed = await fetch(`${api.url}${path}?last=3`, {
    headers: { "accept-encoding": "gzip" },
  });
  assert.equal(packed.headers.get("vary"), "accept, accept-encoding");
  assert.equal((await packed.json()).length, 3);
  const etag = packed.headers.get("etag") ?? "";
  await api.append(path, JSON_TYPE, "3");
  assertStatus(await api.get(`${path}?last=3`, { "if-none-match": etag }), 200);
});

file.test("last= returns the newest messages that fit, at least one", async () => {
  const path = await api.create(OCTETS);
  const sizes = [1 << 20, 5 << 20, 3 << 20, 2 << 20, 1 << 20];
  for (const [i, size] of sizes.entries()) {
    await api.append(path, OCTETS, new Uint8Array(size).fill(i));
  }
  const MiB = 1 << 20;
  for (
    const [query, from, to] of [
      ["last=5", 9, 12],
      ["last=1&max_bytes=100", 11, 12],
      [`last=2&until=${11 * MiB}`, 9, 11],
      [`last=2&until=${9 * MiB}`, 6, 9],
      [`last=2&until=${6 * MiB}`, 1, 6],
      ["last=4&max_bytes=all", 1, 12],
    ] as const
  ) {
    for (const headers of [{}, PARTS]) {
      const answer = await api.get(`${path}?${query}`, headers);
      assert.deepEqual([firstOf(answer), nextOf(answer)], [from * MiB, to * MiB], query);
      if (headers === PARTS) {
        const parts = await partsOf(answer.headers.get("content-type") ?? "", answer.bytes);
        assert.equal(parts.reduce((sum, { bytes }) => sum + bytes.length, 0), (to - from) * MiB);
        assert.ok(parts.every(({ bytes }) => sizes.includes(bytes.length)));
      } else assert.equal(answer.bytes.length, (to - from) * MiB);
    }
  }
});

file.test("the first page of a stream with a snapshot has no earlier page", async () => {
  await api.send("PUT", "/last-bucket");
  const path = "/last-bucket/s";
  assertStatus(await api.put(path, JSON_TYPE, "[1,2,3,4,5]"), 201);
  assertStatus(await api.put(`${path}/snapshot/4`, TEXT, "state"), 204);
  const pages = await pagesBack(path, "last=2");
  assert.deepEqual(pages.map(({ text }) => text), ["[3]", "[4,5]"]);
  assert.equal(linkOf(await api.get(`${path}?last=3`), "prev"), undefined);
  assert.equal((await api.get(`${path}?last=3&until=4`)).text, "[]");
  const trimmed = await api.get(`${path}?last=3&until=2`);
  assertError(trimmed, "offset_trimmed");
  assert.equal(trimmed.headers.get("stream-earliest-offset"), offset(4));
});

file.test("last= with live starts with the newest messages and continues", async () => {
  const path = await api.create(JSON_TYPE, "[1,2,3,4]");
  const polled = await api.get(`${path}?last=2&live=long-poll`);
  assert.deepEqual([polled.text, firstOf(polled), nextOf(polled)], ["[3,4]", 4, 8]);
  assert.equal(polled.headers.get("cache-control"), "no-store, no-transform");

  await using reader = await EventReader.open(`${api.url}${path}?last=3&live=sse`);
  assert.equal(reader.response.headers.get("stream-first-offset"), offset(2));
  assert.equal(await reader.data(), "[2,3,4]");
  await reader.control();
  await api.append(path, JSON_TYPE, "5");
  assert.equal(await reader.data(), "[5]");

  const url = `${path}?last=1&live=sse`;
  const returning = await fetch(api.url + url, { headers: { "last-event-id": offset(6) } });
  const events = returning.body?.getReader();
  assert.match(new TextDecoder().decode((await events?.read())?.value), /data:\[4,5\]/);
  await events?.cancel();

  const empty = await api.create(TEXT);
  const waiting = api.get(`${empty}?last=5&live=long-poll`);
  await api.append(empty, TEXT, "first");
  assert.equal((await waiting).text, "first");
});

file.test("the official client continues after the newest messages", async () => {
  const path = await api.create(JSON_TYPE, "[1,2,3,4]");
  const abort = new AbortController();
  const options = { url: api.url + path, params: { last: "2" }, signal: abort.signal };
  assert.deepEqual(await (await stream({ ...options, live: false })).json(), [3, 4]);
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const got: unknown[] = [];
  const response = await stream({ ...options, live: "long-poll" });
  response.subscribeJson(({ items }) => {
    got.push(...items);
    if (got.includes(7)) resolve(got);
  });
  await api.append(path, JSON_TYPE, "[5,6,7]");
  assert.deepEqual(await promise, [3, 4, 5, 6, 7]);
  abort.abort();
});

file.test("errors for invalid values of last= and until= say which one is wrong", async () => {
  const path = await api.create(JSON_TYPE, "[10,20]");
  for (const last of ["", "0", "-1", "x", "1.5"]) {
    assertError(await api.get(`${path}?last=${last}`), "invalid_last", last);
  }
  for (
    const query of ["until=3", "last=1&until=x", "last=1&until=", "last=1&until=3&offset=0"].concat(
      ["last=1&until=3&live=sse"],
    )
  ) assertError(await api.get(`${path}?${query}`), "invalid_until", query);
  assertError(await api.get(`${path}?last=1&until=4`), "offset_not_boundary");
  assertError(await api.get(`${path}?last=1&incarnation=x`), "incarnation_mismatch");
  assertError(await api.get(`${path}-none?last=1`), "stream_not_found");
  assert.equal((await api.get(`${path}?last=1&offset=0`)).text, "[10,20]", "an offset counts");
  assert.equal((await api.get(`${path}?last=1&offset=-1`)).text, "[20]");
});
