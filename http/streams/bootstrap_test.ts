import assert from "node:assert/strict";
import * as fc from "fast-check";
import { STRETCH_BYTES } from "../../group/mod.ts";
import { putObject } from "../../storage/cold/mod.ts";
import { copySlices, sliceOf } from "../../stream/mod.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { textOf } from "../../tests/fixtures/commands.ts";
import { type Part, partsOf } from "../../tests/fixtures/multipart.ts";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";
import { COLD_FORMATION, coldSetupOf, keyIn } from "../../tests/fixtures/shard.ts";
import { CHUNK_BYTES, MultipartMessages } from "./multipart.ts";

const JSON_TYPE = { "content-type": "application/json" };
/** An empty first part in the output of `textParts`. */
const EMPTY = "application/octet-stream ";

/** A node with a shared store or its own, and the work of a flusher. */
async function given(kind: "s3" | "memory" = "s3") {
  const store = new GivenStore();
  const backend = kind === "s3"
    // it is never opened
    ? { kind, bucket: "b", region: "r", endpoint: undefined, root: "" } as never
    : { kind } as const;
  const cold = coldSetupOf({
    backend,
    flushIntervalMs: 1e9,
    flushMinHotBytes: 1e9,
    hotBytesPerGroupMax: 1e9,
    cacheBytesMax: 0,
  });
  const plane = await givenPlane({}, { cold }, store);
  assert.equal((await plane.ask("PUT", "/demo")).status, 201);
  return Object.assign(plane, {
    store,
    async make(key: string, messages: readonly string[], headers?: HeadersInit) {
      assert.equal((await plane.ask("PUT", `/${key}`, undefined, headers)).status, 201);
      for (const message of messages) await post(plane, key, message, headers);
    },
    /** Moves a stream's hot data to an object. */
    async flush(key: string) {
      const { state, id } = groupOfKey(plane, key);
      const { slices, ranges, length } = state.cold.planFlush({
        maxBytes: 1 << 30,
        skips: (other) => other !== key,
      });
      const object = { number: state.cold.nextNumber, term: 1, length };
      const name = { formation: COLD_FORMATION, group: id, number: object.number, term: 1 };
      await putObject(store, { ...name, bytes: length }, [copySlices(slices)]);
      const result = await plane.clock.until(
        plane.runtime.access.submit(id, { type: "flush", object, ranges }),
      );
      assert.ok("ok" in result && result.ok === "stored", JSON.stringify(result));
    },
    /** Stages and publishes a snapshot. */
    async publish(key: string, offset: number, text: string) {
      const { state, id } = groupOfKey(plane, key);
      const bytes = new TextEncoder().encode(text);
      const object = { number: state.cold.nextNumber, term: 1, length: bytes.length };
      const { access } = plane.runtime;
      if (kind === "s3") {
        const name = { formation: COLD_FORMATION, group: id, number: object.number, term: 1 };
        await putObject(store, { ...name, bytes: bytes.length }, [bytes]);
      } else {
        const body = { data: sliceOf(bytes) };
        await plane.clock.until(access.submit(id, { type: "stage", object, at: 0, body }));
      }
      const facts = state.find(key);
      const result = await plane.clock.until(access.submit(id, {
        type: "publish",
        key,
        offset,
        contentType: "text/x-state",
        object,
        digest: String(text.length),
        provenIn: "incarnation" in facts ? facts.incarnation : undefined,
      }));
      assert.ok("ok" in result && result.ok === "published", JSON.stringify(result));
    },
  });
}

async function post(plane: GivenPlane, key: string, body: string, headers?: HeadersInit) {
  const { status } = await plane.ask("POST", `/${key}`, body, headers);
  assert.equal(status, 204);
}

function groupOfKey({ groups }: GivenPlane, key: string) {
  const group = groups.find(({ state }) => "tail" in state.find(key));
  assert.ok(group !== undefined, key);
  return group;
}

async function partsAt(plane: GivenPlane, key: string): Promise<Part[]> {
  const response = await plane.ask("GET", `/${key}/bootstrap`, undefined, {});
  assert.equal(response.status, 200);
  return await bodyOf(plane, response);
}

async function bodyOf(plane: GivenPlane, response: Response): Promise<Part[]> {
  const bytes = await plane.clock.until(response.bytes());
  return await partsOf(response.headers.get("content-type") ?? "", bytes);
}

/** Content type and text of each part. */
async function textParts(plane: GivenPlane, key: string): Promise<string[]> {
  const parts = await partsAt(plane, key);
  return parts.map(({ contentType, bytes }) => `${contentType} ${textOf(bytes)}`);
}

const TEXT = "text/plain ";

Deno.test("bootstrap() returns an empty part for an empty stream", async () => {
  const node = await given();
  await node.make("demo/a", []);
  const response = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
  const { headers } = response;
  assert.equal(headers.get("stream-snapshot-offset"), "-1");
  assert.equal(headers.get("stream-next-offset"), "0".repeat(20));
  assert.equal(headers.get("stream-up-to-date"), "true");
  assert.equal(headers.get("stream-closed"), null);
  assert.equal(headers.get("cache-control"), "no-store");
  assert.ok(headers.get("stream-incarnation"));
  const [part, ...rest] = await bodyOf(node, response);
  assert.deepEqual(rest, []);
  assert.deepEqual(part, { contentType: "application/octet-stream", bytes: new Uint8Array(0) });
  await node.close();
});

Deno.test("bootstrap() sends a part for each message, of text, bytes and JSON", async () => {
  const node = await given();
  await node.make("demo/text", ["one", "two\r\n--", "three"]);
  assert.deepEqual(await textParts(node, "demo/text"), [
    EMPTY,
    `${TEXT}one`,
    `${TEXT}two\r\n--`,
    `${TEXT}three`,
  ]);
  await node.make("demo/json", ['[1, {"a": ","}]', '"x"'], JSON_TYPE);
  const json = "application/json ";
  assert.deepEqual(await textParts(node, "demo/json"), [
    EMPTY,
    `${json}1`,
    `${json}{"a":","}`,
    `${json}"x"`,
  ]);
  const headers = { "content-type": "application/octet-stream" };
  await node.make("demo/bytes", [], headers);
  const bytes = Uint8Array.from({ length: 1000 }, (_, i) => i * 7 % 256);
  await node.ask("POST", "/demo/bytes", bytes, headers);
  await node.ask("POST", "/demo/bytes", bytes.subarray(3), headers);
  const parts = await partsAt(node, "demo/bytes");
  assert.deepEqual(parts.map((part) => part.bytes), [new Uint8Array(0), bytes, bytes.subarray(3)]);
  await node.close();
});

Deno.test("bootstrap() only streams a long body, and ends the range read of a short one", async () => {
  const node = await given();
  await node.make("demo/a", ["[1,2]"], JSON_TYPE);
  await node.publish("demo/a", 2, "state");
  const reads = () => groupOfKey(node, "demo/a").rangeReads.sessions.size;
  const short = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
  assert.equal(reads(), 0);
  assert.deepEqual((await bodyOf(node, short)).map(({ bytes }) => textOf(bytes)), ["state", "2"]);
  // These take 2 kB, but the headers of their parts over 100 kB.
  await post(node, "demo/a", JSON.stringify(Array(1_000).fill(3)), JSON_TYPE);
  const long = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
  assert.equal(reads(), 1);
  assert.equal((await bodyOf(node, long)).length, 1_002);
  await node.close();
});

Deno.test("bootstrap() says that a stream is closed, and HEAD has the same headers", async () => {
  const node = await given();
  await node.make("demo/a", ["one"]);
  await node.ask("POST", "/demo/a", "two", {
    "content-type": "text/plain",
    "stream-closed": "true",
  });
  for (const method of ["GET", "HEAD"]) {
    const { status, headers, body } = await node.ask(method, "/demo/a/bootstrap", undefined, {});
    assert.equal(status, 200);
    assert.equal(headers.get("stream-closed"), "true");
    assert.equal(headers.get("stream-next-offset"), "6".padStart(20, "0"));
    assert.match(headers.get("content-type") ?? "", /^multipart\/mixed; boundary=[0-9a-f]{32}$/);
    if (method === "HEAD") assert.equal(await new Response(body).text(), "");
    else await body?.cancel();
  }
  assert.ok(node.groups.every(({ rangeReads }) => [...rangeReads.keys()].length === 0));
  await node.close();
});

Deno.test("bootstrap() refuses the same requests as a read, and live ones", async () => {
  const node = await given();
  await node.make("demo/a", ["one"]);
  const cases: [string, string, number][] = [
    ["GET", "/demo/a/bootstrap?live=sse", 400],
    ["GET", "/demo/a/bootstrap?offset=x", 400],
    ["GET", "/demo/a/bootstrap?incarnation=other", 412],
    ["GET", "/demo/none/bootstrap", 404],
    ["GET", "/nowhere/a/bootstrap", 404],
    ["GET", "/demo/a/bootstrap/x", 404],
    ["POST", "/demo/a/bootstrap", 405],
    ["PUT", "/demo/a/bootstrap", 405],
  ];
  for (const [method, path, status] of cases) {
    const response = await node.ask(method, path, undefined, {});
    assert.equal(response.status, status, path);
    if (status === 405) assert.equal(response.headers.get("allow"), "GET, HEAD, OPTIONS");
  }
  await node.close();
});

for (const kind of ["s3", "memory"] as const) {
  Deno.test(`bootstrap() returns the snapshot, then cold and hot messages (${kind})`, async () => {
    const node = await given(kind);
    for (const key of ["demo/a", "demo/b"]) await node.make(key, ["one", "two", "three"]);
    await node.make("demo/j", ["[1,22,333]"], JSON_TYPE);
    for (const key of ["demo/a", "demo/b", "demo/j"]) await node.flush(key);
    await post(node, "demo/a", "four");
    await post(node, "demo/j", "4444", JSON_TYPE);
    const json = "application/json ";
    assert.deepEqual(await textParts(node, "demo/j"), [
      EMPTY,
      ...["1", "22", "333", "4444"].map((text) => json + text),
    ]);
    assert.deepEqual(await textParts(node, "demo/a"), [
      EMPTY,
      ...["one", "two", "three", "four"].map((text) => TEXT + text),
    ]);
    const state = "s".repeat(150_000);
    await node.publish("demo/a", 11, state);
    const response = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
    assert.equal(response.headers.get("stream-snapshot-offset"), "11".padStart(20, "0"));
    const [snapshot, ...rest] = await bodyOf(node, response);
    assert.equal(snapshot?.contentType, "text/x-state");
    assert.equal(textOf(snapshot?.bytes), state);
    assert.deepEqual(rest.map(({ bytes }) => textOf(bytes)), ["four"]);
    await node.publish("demo/a", 15, "");
    assert.deepEqual(await textParts(node, "demo/a"), ["text/x-state "]);
    assert.deepEqual(node.errors, []);
    await node.close();
  });
}

Deno.test("bootstrap() includes data that forks inherit, from all groups", async () => {
  const node = await given();
  const source = keyIn(0, 2, "demo/source");
  await node.make(source, ["one", "two", "three"]);
  await node.flush(source);
  await post(node, source, "four");
  const cut = keyIn(1, 2, "demo/cut");
  for (const [key, sub] of [[keyIn(0, 2, "demo/fork"), 0], [cut, 2]] as const) {
    const headers = {
      "stream-forked-from": `/${source}`,
      "stream-fork-offset": "11".padStart(20, "0"),
      "stream-fork-sub-offset": String(sub),
    };
    assert.equal((await node.ask("PUT", `/${key}`, undefined, headers)).status, 201);
    await post(node, key, "own");
  }
  const inherited = [EMPTY, `${TEXT}one`, `${TEXT}two`, `${TEXT}three`];
  for (const isFlushed of [false, true]) {
    if (isFlushed) await node.flush(source);
    assert.deepEqual(await textParts(node, keyIn(0, 2, "demo/fork")), [...inherited, `${TEXT}own`]);
    assert.deepEqual(await textParts(node, cut), [...inherited, `${TEXT}fo`, `${TEXT}own`]);
  }
  await node.close();
});

async function keptBytes(node: GivenPlane): Promise<number> {
  const metrics = await node.ask("GET", "/__ursula/metrics", undefined, {});
  return (await metrics.json()).bounds.bootstrap_kept_bytes.now;
}

/** A stream of 3 MiB, and a bootstrap whose client has read a part of it. */
async function begun(isCold: boolean) {
  const node = await given();
  const messages = Array.from({ length: 48 }, (_, i) => String(i % 10).repeat(65_536));
  await node.make("demo/a", messages);
  if (isCold) await node.flush("demo/a");
  const response = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
  const reader = response.body?.getReader();
  assert.ok(reader !== undefined);
  const { value } = await node.clock.until(reader.read());
  assert.ok(value !== undefined);
  return {
    node,
    messages,
    contentType: response.headers.get("content-type") ?? "",
    async rest(): Promise<Uint8Array> {
      const chunks = [value];
      while (true) {
        const { done, value } = await node.clock.until(reader.read());
        if (done) return new Uint8Array(await new Blob(chunks).arrayBuffer());
        chunks.push(value);
      }
    },
  };
}

for (const isCold of [false, true]) {
  Deno.test(`bootstrap() returns all messages although a snapshot trims them (${isCold ? "cold" : "hot"})`, async () => {
    const { node, messages, contentType, rest } = await begun(isCold);
    await node.publish("demo/a", 20 * 65_536, "twenty");
    await node.publish("demo/a", 48 * 65_536, "all");
    await post(node, "demo/a", "later");
    const kept = await keptBytes(node);
    assert.ok(isCold ? kept === 0 : kept > 40 * 65_536 && kept < 48 * 65_536, `${kept}`);
    const [first, ...parts] = await partsOf(contentType, await rest());
    assert.equal(first?.bytes.length, 0);
    assert.deepEqual(parts.map(({ bytes }) => textOf(bytes)), messages);
    assert.deepEqual(await textParts(node, "demo/a"), ["text/x-state all", `${TEXT}later`]);
    assert.equal(await keptBytes(node), 0);
    assert.ok(node.groups.every(({ rangeReads }) => [...rangeReads.keys()].length === 0));
    await node.close();
  });
}

Deno.test("bootstrap() ends without the last boundary if an object can't be read", async () => {
  for (const kind of ["unavailable", "corrupt", "not_found"] as const) {
    const { node, rest } = await begun(true);
    const before = node.store.askedTo("get").length;
    node.store.fail("get", kind);
    const cause = kind === "unavailable" ? "cold_unavailable" : "cold_damaged";
    await assert.rejects(rest(), { message: `cannot read the messages: ${cause}` });
    assert.ok(node.store.askedTo("get").length - before >= (kind === "unavailable" ? 3 : 1));
    assert.match(node.lines.join(), /ended a bootstrap of a stream in group \d early: cold_/);
    const facts = await node.clock.until(node.runtime.shards());
    assert.equal(facts[0]?.cold?.readFailures, 1);
    assert.deepEqual(node.errors, []);
    await node.close();
  }
});

Deno.test("bootstrap() waits if the store fails for a moment", async () => {
  const { node, messages, contentType, rest } = await begun(true);
  node.store.fail("get", "unavailable");
  node.clock.setTimer(300, () => node.store.recover());
  const parts = await partsOf(contentType, await rest());
  assert.equal(parts.length, messages.length + 1);
  await node.close();
});

Deno.test("bootstrap() returns 503 if the snapshot can't be read", async () => {
  const node = await given();
  await node.make("demo/a", ["one"]);
  await node.publish("demo/a", 3, "state");
  node.store.fail("get", "unavailable");
  assert.equal((await node.ask("GET", "/demo/a/bootstrap", undefined, {})).status, 503);
  assert.ok(node.groups.every(({ rangeReads }) => [...rangeReads.keys()].length === 0));
  await node.close();
});

const PARTS = { accept: "multipart/mixed" };
const SINCE_EVER = "since=1970-01-01T00:00:00Z";

Deno.test("a multipart response has the status of a plain read if its first messages fail", async () => {
  const node = await given(), { outgoing } = node.plane.context, others = outgoing.holding();
  await node.make("demo/a", ["one", "two"]);
  await node.make("demo/saved", ["one", "two"]);
  await node.publish("demo/saved", 3, "state");
  // This caches the snapshot, so that only the messages after it fail.
  await partsAt(node, "demo/saved");
  for (const key of ["demo/a", "demo/saved"]) await node.flush(key);
  const paths = ["a?last=2", `a?${SINCE_EVER}`, "a/bootstrap", "a/copy/-1"];
  const faults = [
    ["unavailable", 503, "cold_unavailable"],
    ["corrupt", 500, "cold_damaged"],
  ] as const;
  // This caches where the messages end, so that the plans need no store.
  for (const path of paths) {
    await bodyOf(node, await node.ask("GET", `/demo/${path}`, undefined, PARTS));
  }
  for (const [kind, status, code] of faults) {
    node.store.recover();
    node.store.fail("get", kind);
    for (const taken of [0, outgoing.bytesMax]) {
      others.set(taken);
      const before = outgoing.bytes;
      for (const path of taken === 0 ? [...paths, "saved/bootstrap"] : paths) {
        for (const encoding of ["identity", "gzip"]) {
          const headers = { ...PARTS, "accept-encoding": encoding };
          const response = await node.ask("GET", `/demo/${path}`, undefined, headers);
          assert.equal(response.status, status, `${path} ${encoding} ${taken}`);
          assert.equal((await response.json()).error.code, code);
        }
      }
      assert.equal(outgoing.bytes, before);
    }
  }
  assert.ok(node.groups.every(({ rangeReads }) => rangeReads.sessions.size === 0));
  assert.deepEqual(node.errors, []);
  await node.close();
});

Deno.test("a multipart response is 404 if its stream is deleted before its first messages", async () => {
  for (const path of ["/demo/a?last=1", "/demo/a/bootstrap"]) {
    const node = await given(), { streams } = node.plane.context;
    await node.make("demo/a", ["one"]);
    const begin = streams.beginRangeRead.bind(streams);
    streams.beginRangeRead = async (request) => {
      const begun = await begin(request);
      await streams.delete({ type: "delete", key: request.key });
      return begun;
    };
    assert.equal((await node.ask("GET", path, undefined, PARTS)).status, 404, path);
    await node.close();
  }
});

Deno.test("HEAD is 503 if it can't search cold data, and still describes the stream", async () => {
  const node = await given();
  await node.make("demo/a", ["one", "two"]);
  await node.flush("demo/a");
  node.store.fail("get", "unavailable");
  const statusOf = async (query: string) =>
    (await node.ask("HEAD", `/demo/a?${query}`, undefined, {})).status;
  assert.equal(await statusOf("last=1"), 503);
  for (const query of ["", "offset=now", "offset=-1&max_bytes=1"]) {
    assert.equal(await statusOf(query), 200, query);
  }
  await node.close();
});

Deno.test("bootstrap() ends if the stream is deleted or the client reads nothing", async () => {
  const deleted = await begun(false);
  await deleted.node.ask("DELETE", "/demo/a");
  await assert.rejects(deleted.rest(), /stream was deleted or trimmed/);
  await deleted.node.close();
  const silent = await begun(false);
  const sessions = () => silent.node.groups.flatMap(({ rangeReads }) => [...rangeReads.keys()]);
  await silent.node.clock.run(179_000);
  assert.equal(sessions().length, 1);
  await silent.node.clock.run(2_000);
  assert.equal(sessions().length, 0);
  await assert.rejects(silent.rest(), /client stopped reading/);
  await silent.node.close();
});

Deno.test("bootstrap() continues for a slow client while it reads something", async () => {
  const { node, messages, contentType } = await begun(false);
  const response = await node.ask("GET", "/demo/a/bootstrap", undefined, {});
  const reader = response.body?.getReader();
  const chunks: Uint8Array<ArrayBuffer>[] = [];
  while (true) {
    const found = await node.clock.until(reader?.read() ?? Promise.reject());
    if (found.done) break;
    chunks.push(found.value);
    await node.clock.run(25_000);
  }
  const bytes = new Uint8Array(await new Blob(chunks).arrayBuffer());
  const boundary = response.headers.get("content-type") ?? contentType;
  assert.equal((await partsOf(boundary, bytes)).length, messages.length + 1);
  await node.close();
});

Deno.test("bootstrap() counts its stretches, and only prefetches with ample memory", async () => {
  const node = await given();
  await node.make("demo/a", Array.from({ length: 16 }, () => "x".repeat(65_536)));
  const { outgoing } = node.plane.context, others = outgoing.holding();
  // With ample memory, a chunk is as long as a stretch.
  for (const [taken, stretches] of [[0, 3], [outgoing.bytesMax, 1]] as const) {
    others.set(taken);
    const reader = (await node.ask("GET", "/demo/a/bootstrap", undefined, {})).body?.getReader();
    assert.ok(reader !== undefined);
    for (let chunks = 0; chunks < 2; chunks++) await node.clock.until(reader.read());
    await node.clock.run(10);
    assert.equal(Math.floor((outgoing.bytes - taken) / STRETCH_BYTES), stretches);
    await reader.cancel();
    assert.equal(outgoing.bytes, taken);
  }
  await node.close();
});

const BOUNDARY = "0123456789abcdef0123456789abcdef";
const CONTENT_TYPE = `multipart/mixed; boundary=${BOUNDARY}`;

const TIME_MS = Date.UTC(2030, 0, 31, 14, 5);

/** Renders messages. The stretches can be cut at any position. */
function rendered(messages: readonly Uint8Array[], cuts: readonly number[], isJson: boolean) {
  const stored = joined(messages.flatMap((one) => isJson ? [one, new Uint8Array([0x2c])] : [one]));
  const ends: number[] = [];
  for (const { length } of messages) ends.push((ends.at(-1) ?? 0) + length + (isJson ? 1 : 0));
  const parts = new MultipartMessages(BOUNDARY, "a/b", isJson);
  const chunks = [parts.first("c/d")];
  const bounds = [0, ...cuts.map((cut) => cut % (stored.length + 1)), stored.length]
    .sort((a, b) => a - b);
  for (const [i, to] of bounds.entries()) {
    const from = bounds[i - 1] ?? 0;
    const within = ends.filter((end) => end > from && end <= to).map((end) => end - from);
    const bytes = stored.subarray(from, to);
    // Later messages have a time.
    const times = [100 - from, 0, Infinity, TIME_MS].slice(from < 100 ? 0 : 2);
    parts.setStretch({ bytes, ends: Uint32Array.from(within), times, isLast: false });
    for (let chunk = parts.render(); chunk !== undefined; chunk = parts.render()) {
      assert.ok(chunk.length > 0 && chunk.length <= CHUNK_BYTES);
      chunks.push(chunk);
    }
  }
  return joined([...chunks, parts.last()]);
}

Deno.test("MultipartMessages renders all messages for standard parsers", async () => {
  const message = fc.uint8Array({ minLength: 1, maxLength: 40 });
  const tricky = fc.constantFrom("\r\n", "--", `\r\n--${BOUNDARY.slice(0, 31)}`, "\r", ",", "-")
    .map((text) => new TextEncoder().encode(text));
  const messages = fc.array(fc.oneof(message, tricky), { maxLength: 12 });
  const cuts = fc.array(fc.nat(500), { maxLength: 6 });
  const property = fc.property(messages, cuts, fc.boolean(), async (all, cut, isJson) => {
    const parts = await partsOf(CONTENT_TYPE, rendered(all, cut, isJson));
    assert.deepEqual(parts[0], { contentType: "c/d", bytes: new Uint8Array(0) });
    assert.deepEqual(parts.slice(1), all.map((bytes) => ({ contentType: "a/b", bytes })));
  });
  await fc.assert(property, { numRuns: 200 });
});

Deno.test("MultipartMessages says when messages were appended, if that is known", () => {
  const parts = new MultipartMessages("b", "a/b", true);
  const bytes = new TextEncoder().encode("1,2,3,4,");
  const times = [2, 0, 6, TIME_MS, 8, TIME_MS + 1];
  parts.setStretch({ bytes, ends: Uint32Array.of(2, 4, 6, 8), times, isLast: true });
  const head = "\r\n--b\r\nContent-Type: a/b\r\n";
  const timed = (second: string) =>
    `${head}Stream-Appended-At: 2030-01-31T14:05:${second}Z\r\n\r\n`;
  assert.equal(
    new TextDecoder().decode(parts.render()),
    `${head}\r\n1${timed("00.000")}2${timed("00.000")}3${timed("00.001")}4`,
  );
});

Deno.test("MultipartMessages.render() limits the size of chunks for all lengths of messages", async () => {
  const small = Array.from({ length: 5_000 }, (_, i) => new Uint8Array(1 + i % 3).fill(i % 256));
  const long = new Uint8Array(300_000).fill(0x2d);
  const all = [...small, long, ...small];
  const parts = await partsOf(CONTENT_TYPE, rendered(all, [7, 9_000, 200_000], true));
  assert.equal(parts.length, all.length + 1);
  assert.ok(parts.slice(1).every(({ bytes }, i) => bytes.length === all[i]?.length));
  assert.deepEqual(parts[5_001]?.bytes, long);
});
