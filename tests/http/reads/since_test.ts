/** Reads that begin at a time. */

import assert from "node:assert/strict";
import { partsOf } from "../../fixtures/multipart.ts";
import { isLong } from "../../long.ts";
import { type Answer, offset } from "../client.ts";
import { assertError, assertStatus, hasLiveReaders, pause } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { TestFile } from "../test_file.ts";

const COLD = ["--cold-flush-min-hot-bytes", "1KiB", "--cold-flush-interval-ms", "20"];
const file = new TestFile();
const api = file.serve("--core-count", isLong ? "2" : "1", ...COLD);
const JSON_TYPE = "application/json", TEXT = "text/plain";
const PARTS = { accept: "multipart/mixed" };
/** Longer than the difference between two clocks of a machine. */
const APART_MS = 25;

const firstOf = ({ headers }: Answer) => headers.get("stream-first-offset");

/** Appends messages one after another. Returns a time before each, and one after all. */
async function appendApart(path: string, type: string, messages: readonly string[]) {
  const times: string[] = [];
  const wait = async () => {
    await pause(APART_MS);
    times.push(new Date().toISOString());
    await pause(APART_MS);
  };
  for (const message of messages) {
    await wait();
    await api.append(path, type, message);
  }
  await wait();
  return times;
}

file.test("since= begins at the first message of that time, in memory, objects and forks", async () => {
  const messages = Array.from({ length: 12 }, (_, i) => `${i}`.repeat(i % 3 === 0 ? 900 : 3));
  const path = await api.create(TEXT);
  const times = await appendApart(path, TEXT, messages);
  const fork = `${path}-fork`;
  const forked = { "stream-forked-from": path };
  assertStatus(await api.put(fork, undefined, undefined, forked), 201);
  await api.append(fork, TEXT, "own");
  for (const [i, time] of times.entries()) {
    const rest = messages.slice(i).join("");
    const answer = await api.get(`${path}?since=${time}`);
    assertStatus(answer, 200);
    assert.equal(answer.text, rest, `from ${i}`);
    assert.equal(firstOf(answer), offset(messages.slice(0, i).join("").length));
    assert.deepEqual(
      [answer.headers.get("cache-control"), answer.headers.get("etag")],
      ["no-store", null],
    );
    assert.equal(firstOf(await api.head(`${path}?since=${time}`)), firstOf(answer));
    assert.equal((await api.get(`${fork}?since=${time}`)).text, `${rest}own`, `fork from ${i}`);
  }
  assert.equal((await api.get(`${path}?since=1h`)).text, messages.join(""));
  assert.equal((await api.get(`${path}?since=0s`)).text, "");
});

file.test("each part of a response says when it was appended, in memory and objects", async () => {
  const messages = Array.from({ length: 8 }, (_, i) => `${i}`.repeat(i % 3 === 0 ? 900 : 3));
  const path = await api.create(TEXT);
  const times = await appendApart(path, TEXT, messages);
  for (
    const url of [
      `${path}?last=8`,
      `${path}?since=1h`,
      `${path.slice("/v1/stream".length)}/bootstrap`,
    ]
  ) {
    const { text } = await api.get(url, PARTS);
    const found = [...text.matchAll(/^Stream-Appended-At: (.*)\r$/gm)].map(([, time]) =>
      time ?? ""
    );
    assert.equal(found.length, messages.length, url);
    for (const [i, time] of found.entries()) {
      assert.ok(time > (times[i] ?? "") && time < (times[i + 1] ?? ""), `${url} ${i}: ${time}`);
    }
  }
});

file.test("since= is followed by other parts, live or not, and an offset wins over it", async () => {
  const path = await api.create(JSON_TYPE);
  const [, time] = await appendApart(path, JSON_TYPE, ["1", "[2,3]", "4"]);
  const query = `since=${time}`;
  const part = await api.get(`${path}?${query}&max_bytes=2`);
  assert.equal(part.text, "[2]");
  const [, next = ""] = /<([^>]+)>; rel="next"/.exec(part.headers.get("link") ?? "") ?? [];
  assert.equal((await api.get(path + next)).text, "[3]");
  assert.equal((await api.get(`${path}?${query}&offset=${offset(6)}`)).text, "[4]");
  assert.equal((await api.get(`${path}?${query}&offset=-1`)).text, "[2,3,4]");
  const parts = await api.get(`${path}?${query}`, PARTS);
  const found = await partsOf(parts.headers.get("content-type") ?? "", parts.bytes);
  assert.deepEqual(found.map((part) => part.offset), [2, 4, 6]);

  const polled = await api.get(`${path}?${query}&live=long-poll`);
  assert.deepEqual([polled.text, firstOf(polled)], ["[2,3,4]", offset(2)]);
  assert.equal(polled.headers.get("cache-control"), "no-store, no-transform");
  const waiting = api.get(`${path}?since=0s&live=long-poll`);
  await hasLiveReaders(api.server, 1);
  await api.append(path, JSON_TYPE, "5");
  assert.equal((await waiting).text, "[5]");

  const url = `${api.url}${path}?${query}&live=sse`;
  await using reader = await EventReader.open(url);
  assert.equal(reader.response.headers.get("stream-first-offset"), offset(2));
  assert.equal(await reader.data(), "[2,3,4,5]");
  await reader.control();
  await using returning = await EventReader.open(url, { "last-event-id": offset(6) });
  assert.equal(await returning.data(), "[4,5]");
});

file.test("a reader of many streams can start at a time in each", async () => {
  const path = await api.create(JSON_TYPE);
  const [, , time] = await appendApart(path, JSON_TYPE, ["1", "2", "3"]);
  const stream = `stream=${path.slice("/v1/stream/".length)}`;
  const query = `${stream}&from=${time}&${stream}&from=1h&${stream}-none&from=1h&live=long-poll`;
  const { text } = await api.get(`/__ursula/live?${query}`);
  assert.deepEqual(
    [...text.matchAll(/"data":(\[[^\]]*\])/g)].map(([, data]) => data),
    ["[3]", "[1,2,3]"],
    text,
  );
});

file.test("since= needs a time or a duration, and no last=", async () => {
  const path = await api.create(JSON_TYPE, "[1]");
  for (const since of ["", "10", "m", "10x", "-5m", "yesterday", "2030-01-31", "1m&last=2"]) {
    assertError(await api.get(`${path}?since=${since}`), "invalid_since", since);
  }
  assert.equal((await api.get(`${path}?since=2100-01-01T00:00:00%2B01:00`)).text, "[]");
  assert.equal((await api.get(`${path}?since=1960-01-01T00:00:00Z`)).text, "[1]");
});
