/**
 * Stalls readers on every route that can return a large body. The memory for responses must count
 * what they hold, and a fast reader of the same data must be served.
 */

import assert from "node:assert/strict";
import v8 from "node:v8";
import { runInNewContext } from "node:vm";
import { gunzipSync } from "node:zlib";
import * as Y from "yjs";
import { Exchange } from "./exchange.ts";
import type { Reply } from "./reply.ts";
import { REFUSED_FROM, REPLY_BYTES_MIN } from "./transport/outgoing.ts";
import { SharedBody } from "./transport/shared_body.ts";
import { formatOffset } from "../protocol/mod.ts";
import { bearer } from "../tests/fixtures/tokens.ts";
import { ASKING, GuardedNode, locationIn, type Sent } from "../tests/http/guarded_node.ts";
import { prepared, routeRequests } from "../tests/http/route_requests.ts";

const KIB = 1024;
const BUDGET_BYTES = 1024 * KIB;
const READERS = 16;
/** What a reader may hold of its own, however little memory is left. */
const OWN_BYTES = REPLY_BYTES_MIN + 16 * KIB;
/** The same for a multipart response, whose messages come in fixed stretches. */
const STRETCH_BYTES = 328 * KIB;
/** Garbage and caches blur the measurement of a round by up to this much. */
const BLUR_BYTES = 384 * KIB;

const JSON_TYPE = { "content-type": "application/json" };
const BYTES = { "content-type": "application/octet-stream" };
const GZIP = { "accept-encoding": "gzip" };
const WASM = { accept: "application/wasm" };
/** The end of all large data. */
const END = "the-end";
const TEXT = `${"x".repeat(1_000_000)}${END}`;
const AT = formatOffset(2);
const ROWS = Array.from({ length: 250 }, (_, n) => ({
  type: "row",
  key: String(n),
  value: n === 249 ? END : crypto.getRandomValues(new Uint8Array(2_000)).toHex(),
  headers: { operation: "insert" },
}));

v8.setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as () => void;

/** The bytes of all buffers that are in use. */
function bufferBytes(): number {
  // Buffers are freed in the background, and only the next collection waits for that.
  collect();
  collect();
  return v8.getHeapStatistics().external_memory;
}

/** Creates the data. Returns the path of the request, if that depends on it. */
type Fill = (node: GuardedNode) => Promise<string | void>;

/** A request for a large body. */
interface Large extends Partial<Pick<Sent, "path" | "headers" | "body">> {
  readonly fill?: Fill;
  /** Makes a live response large, once it has begun. */
  readonly feed?: Fill;
  /** What each reader may hold. */
  readonly ownBytes?: number;
  /** Set if the body lacks {@linkcode END}, and so is read until it ends. */
  readonly isUnmarked?: true;
}

const messages = (count: number, bytes: number): Fill => async (node) => {
  const all = [...Array.from({ length: count }, () => "x".repeat(bytes)), END];
  await node.prepare("PUT", "/v1/stream/orders/1", JSON_TYPE, JSON.stringify(all));
};
const short = messages(250, 4_000), long = messages(1, TEXT.length);

const snapshot: Fill = async (node) => {
  await node.prepare("PUT", "/v1/stream/orders/1", BYTES, "ab");
  await node.prepare("PUT", `/orders/1/snapshot/${AT}`, BYTES, TEXT + TEXT);
};

const checkpoint: Fill = async (node) => {
  await node.prepare("PUT", "/v1/stream/orders/1", BYTES, "ab");
  await node.prepare("PUT", `/orders/1/checkpoint/${AT}`, BYTES, TEXT + TEXT);
};

/** In these tests, the state of a fold is its last message. */
async function fold(node: GuardedNode, name: string, settings: object, state: unknown) {
  await node.prepare("PUT", `/v1/stream/orders/${name}`, JSON_TYPE, JSON.stringify([state]));
  await node.prepare("PUT", `/orders/${name}/fold`, JSON_TYPE, JSON.stringify(settings));
  await node.prepare("GET", `/orders/${name}/state`);
}

const state = (node: GuardedNode, name = "1") =>
  fold(node, name, { builtin: "latest-by-key" }, TEXT);
const table = (node: GuardedNode, name = "1") =>
  fold(node, name, { builtin: "state-protocol", compact: true }, [false, ...ROWS]);

/** Returns the path of its snapshot. */
async function document(node: GuardedNode, name = "1"): Promise<string> {
  const doc = new Y.Doc(), path = `/v1/yjs/orders/docs/${name}`;
  doc.getText().insert(0, TEXT);
  const update = Y.encodeStateAsUpdate(doc), { length } = update;
  const body = new Uint8Array(3 + length);
  body.set([length | 0x80, length >> 7 | 0x80, length >> 14]);
  body.set(update, 3);
  await node.prepare("PUT", path, BYTES, body);
  return `${path}?offset=${formatOffset(body.length)}_snapshot`;
}

const module = (path: string): Large => ({
  path,
  headers: WASM,
  async fill(node) {
    await node.prepare("PUT", "/v1/stream/orders/1", JSON_TYPE);
    await node.prepare("PUT", path, { "content-type": "application/wasm" }, TEXT);
  },
});

const ANSWER: Large = {
  async fill(node) {
    const path = locationIn(await node.prepare("POST", "/v1/proxy", ASKING));
    await node.endAnswers(TEXT);
    return `${path}&offset=-1`;
  },
};

const SIGNALS = "/orders/1/signals/typing";
const LIVE = "stream=orders/1&from=-1";

/** All kinds of reads from the beginning of a stream. */
function readsOf(what: string, fill: Fill): Record<string, Large> {
  return Object.fromEntries(
    ["/orders/1", "/v1/state/orders/1"].flatMap((path) =>
      ["", "&live=sse"].map((live) => [`${what} at ${path}${live}`, {
        fill,
        path: `${path}?offset=-1${live}`,
      }])
    ),
  );
}

/** By route: the requests for each kind of large body that isn't a JSON document. */
const LARGE: Readonly<Record<string, Readonly<Record<string, Large>>>> = {
  "GET /{bucket}/{stream}": {
    ...readsOf("short messages", short),
    ...readsOf("a long message", long),
    ...readsOf("rows", table),
    "a cached page": { fill: messages(50, 4_000), path: "/orders/1?offset=-1" },
    "a long-poll": { fill: long, path: "/orders/1?offset=-1&live=long-poll", isUnmarked: true },
    "rows as a long-poll": { fill: table, path: "/orders/1?offset=-1&live=long-poll" },
    "compressed rows": { fill: table, path: "/orders/1?offset=-1", headers: GZIP },
    "parts": {
      fill: short,
      path: "/orders/1?last=1000",
      headers: { accept: "multipart/mixed" },
      ownBytes: STRETCH_BYTES,
    },
  },
  "GET /{bucket}/{stream}/snapshot/{offset}": {
    "": { fill: snapshot, path: `/orders/1/snapshot/${AT}` },
  },
  "GET /{bucket}/{stream}/checkpoint": { "": { fill: checkpoint, path: "/orders/1/checkpoint" } },
  "GET /{bucket}/{stream}/bootstrap": {
    "with a snapshot": { fill: snapshot, path: "/orders/1/bootstrap" },
    "with messages": { fill: short, path: "/orders/1/bootstrap", ownBytes: STRETCH_BYTES },
  },
  "GET /{bucket}/{stream}/state": {
    "": { fill: state, path: "/orders/1/state" },
    "compressed": {
      fill: (node) => fold(node, "1", { builtin: "latest-by-key" }, ROWS),
      path: "/orders/1/state",
      headers: GZIP,
    },
    "of a table": { fill: table, path: "/orders/1/state" },
  },
  "GET /{bucket}/{stream}/fold": { "": module("/orders/1/fold") },
  "GET /{bucket}/streams/fold": { "": module("/orders/streams/fold") },
  "GET /{bucket}/{stream}/copy/{offset}": {
    "": { fill: short, path: "/orders/1/copy/-1", ownBytes: STRETCH_BYTES },
  },
  "GET /{bucket}/{stream}/copy-base/{offset}": {
    "": { fill: snapshot, path: `/orders/1/copy-base/${AT}` },
  },
  "GET /{bucket}/{stream}/signals/{channel}": {
    "": {
      fill: short,
      path: SIGNALS,
      async feed(node) {
        for (let n = 0; n < 8; n++) {
          await node.prepare("POST", SIGNALS, JSON_TYPE, JSON.stringify(TEXT.slice(-16_000)));
          await node.given.clock.run(200);
        }
      },
    },
  },
  "GET /v1/yjs/{bucket}/docs/{stream}": {
    "as an update": {
      fill: async (node) => void await document(node),
      path: "/v1/yjs/orders/docs/1?offset=-1",
    },
    "as a snapshot": { fill: document },
  },
  "GET /v1/proxy/{id}": { "": ANSWER },
  "GET /__ursula/live": {
    "short messages": { fill: short, path: `/__ursula/live?${LIVE}` },
    "a long message": { fill: long, path: `/__ursula/live?${LIVE}` },
    "rows": { fill: table, path: `/__ursula/live?${LIVE}` },
    "rows as a long-poll": { fill: table, path: `/__ursula/live?${LIVE}&live=long-poll` },
  },
  "POST /__ursula/live": { "rows": { fill: table, path: "/__ursula/live", body: LIVE } },
  "GET /__ursula/console/{name}": { "": { path: "/__ursula/console/app.js", isUnmarked: true } },
  "GET /__ursula/openapi.json": { "": { path: "/__ursula/openapi.json", isUnmarked: true } },
};

/** Starts a node with little memory, whose folds send a copy of each state, as from another shard. */
async function start(): Promise<GuardedNode> {
  const node = await GuardedNode.start({ outgoingBytesMax: BUDGET_BYTES });
  const { folds } = node.given.plane.context, stateOf = folds.state.bind(folds);
  folds.state = async (question) => structuredClone(await stateOf(question));
  return node;
}

/** A client that reads only when it is told to. Like a runtime, it keeps its last chunk. */
class Reader {
  readonly #length: string | null;
  readonly #node: GuardedNode;
  readonly #chunks: ReadableStreamDefaultReader<Uint8Array>;
  #last: Uint8Array | undefined;

  private constructor(node: GuardedNode, response: Response) {
    assert.equal(response.status, 200);
    assert.ok(response.body !== null);
    this.#length = response.headers.get("content-length");
    this.#node = node;
    this.#chunks = response.body.getReader();
  }

  static async open(node: GuardedNode, sent: Sent): Promise<Reader> {
    const headers = { ...sent.headers, ...bearer("all") };
    return new Reader(node, await node.send({ ...sent, headers }));
  }

  /** Reads the headers of the data, and its beginning. */
  async begin(): Promise<this> {
    while (((await this.#read())?.length ?? assert.fail("the body is short")) < KIB);
    return this;
  }

  /** Reads until the body has contained `end`, and then leaves. */
  async readTo(end: string): Promise<void> {
    for (let text = ""; !text.includes(end);) {
      const chunk = await this.#read();
      assert.ok(chunk !== undefined, `the body lacks ${end}`);
      text = text.slice(-end.length) + new TextDecoder().decode(chunk);
    }
    await this.leave();
  }

  async readAll(): Promise<void> {
    let length = 0;
    while (await this.#read()) length += this.#last?.length ?? 0;
    assert.equal(String(length), this.#length);
  }

  leave(): Promise<void> {
    return this.#chunks.cancel();
  }

  async #read(): Promise<Uint8Array | undefined> {
    this.#last = (await this.#node.given.clock.until(this.#chunks.read())).value;
    return this.#last;
  }
}

/** Has other clients take the memory from which further buffers are refused. Returns its release. */
function exhaust(node: GuardedNode): () => void {
  const holding = node.given.plane.context.outgoing.holding();
  holding.set(REFUSED_FROM * BUDGET_BYTES);
  return holding.release;
}

async function checkStalled(method: string, large: Large): Promise<void> {
  await using node = await start();
  const { clock, plane: { context: { outgoing } } } = node.given;
  const { headers, body, feed, ownBytes = OWN_BYTES, isUnmarked } = large;
  const sent = { method, path: await large.fill?.(node) ?? large.path ?? "", headers, body };
  const stalled: Reader[] = [];
  /** Adds stalled readers, and returns what is counted and what is really held afterwards. */
  const stall = async () => {
    const readers = [];
    for (let n = 0; n < READERS; n++) {
      const reader = await Reader.open(node, sent);
      readers.push(feed ? reader : await reader.begin());
    }
    await feed?.(node);
    await clock.run(100);
    stalled.push(...readers);
    return { counted: outgoing.bytes, held: bufferBytes() };
  };
  // The first round also fills caches.
  const first = await stall(), second = await stall();
  const counted = second.counted - first.counted, held = second.held - first.held;
  // A reader without room misses signals, so only two of them are queued.
  assert.ok(first.counted > (feed ? 32_000 : REPLY_BYTES_MIN), `${first.counted} bytes count`);
  assert.ok(first.counted <= 2 * BUDGET_BYTES + READERS * ownBytes, `${first.counted} bytes`);
  assert.ok(counted <= READERS * ownBytes, `further readers take ${counted} bytes`);
  assert.ok(held <= counted + BLUR_BYTES, `they hold ${held} bytes, but ${counted} are counted`);

  const release = exhaust(node);
  // It asks for no compression, so that it also needs another form than the stalled readers.
  const plain = { ...sent, headers: headers === GZIP ? {} : headers };
  const fast = await Reader.open(node, plain);
  await Promise.all([isUnmarked ? fast.readAll() : fast.readTo(END), feed?.(node)]);
  release();
  for (const reader of stalled) await reader.leave();
  await clock.run(100);
  assert.equal(outgoing.bytes, 0);
}

for (const [route, kinds] of Object.entries(LARGE)) {
  for (const [kind, large] of Object.entries(kinds)) {
    Deno.test(`${`${route} ${kind}`.trim()}: stalled readers count, a fast one is served`, async () => {
      await checkStalled(route.split(" ")[0] ?? "", large);
    });
  }
}

for (const path of [`/orders/1/snapshot/${AT}`, "/orders/1/bootstrap"]) {
  Deno.test(`stalled readers of a compressed ${path} share its counted segment`, async () => {
    await using node = await GuardedNode.start({ outgoingBytesMax: 16 * BUDGET_BYTES });
    const { clock, plane: { context: { outgoing } } } = node.given;
    await node.prepare("PUT", "/v1/stream/orders/1", BYTES, "ab");
    await node.prepare("PUT", `/orders/1/snapshot/${AT}`, BYTES, JSON.stringify(ROWS).repeat(3));
    const stalled: Reader[] = [];
    const stall = async () => {
      for (let n = 0; n < READERS; n++) {
        stalled.push(
          await (await Reader.open(node, { method: "GET", path, headers: GZIP })).begin(),
        );
      }
      return { counted: outgoing.bytes, held: bufferBytes() };
    };
    const first = await stall(), second = await stall();
    assert.ok(first.counted > 400 * KIB && first.counted < 800 * KIB, `${first.counted} bytes`);
    assert.ok(second.counted - first.counted <= READERS * KIB, `${second.counted} bytes count`);
    assert.ok(second.held - first.held <= BLUR_BYTES, `${second.held - first.held} more are held`);
    for (const reader of stalled) await reader.leave();
    await clock.run(100);
    assert.equal(outgoing.bytes, 0);
  });
}

/** Routes whose results are bytes, but are a document like those of `respondJson()`. */
const RESULTS = ["POST /{bucket}/{stream}/append-batch", "POST /__ursula/writes"];

Deno.test("every other route has no body, or a document that counts if it is large", async () => {
  await using node = await start();
  const { clock, plane: { context: { outgoing } } } = node.given;
  const { reply } = Exchange.prototype;
  let padded = 0;
  for (const request of routeRequests()) {
    const route = `${request.method} ${request.pattern}`;
    const sent = await prepared(node, request, bearer("all"));
    // Real lists would need thousands of entries each, so make the document longer instead.
    let body: Reply["body"] = null;
    Exchange.prototype.reply = function (this: Exchange, made: Reply) {
      if (this.isItem || made.status >= 400 || made.body === null) return reply.call(this, made);
      body = made.body;
      if (body instanceof ReadableStream) return reply.call(this, made);
      const bytes = body instanceof SharedBody ? body.bytes : body, padding = " ".repeat(300_000);
      const text = (typeof bytes === "string" ? bytes : new TextDecoder().decode(bytes)) + padding;
      const longer = typeof bytes === "string" ? text : new TextEncoder().encode(text);
      delete made.headers["content-length"];
      reply.call(this, { ...made, body: longer });
    };
    const response = await node.send(sent).finally(() => Exchange.prototype.reply = reply);
    const isDocument = typeof body === "string" || RESULTS.includes(route);
    if (body !== null && request.method !== "HEAD") {
      assert.ok(isDocument || route in LARGE, `add ${route} to LARGE`);
      if (isDocument) assert.ok(outgoing.bytes >= 300_000, `${request.name} isn't counted`);
      if (isDocument) padded++;
    }
    await response.body?.cancel();
    await clock.run(1);
    assert.equal(outgoing.bytes, 0, request.name);
  }
  assert.ok(padded > 30, `${padded} documents`);
});

Deno.test("readers of the same large document share it, and are never refused", async () => {
  await using node = await start();
  const { outgoing } = node.given.plane.context;
  await node.prepare("PUT", "/v1/stream/orders/1", JSON_TYPE);
  for (let n = 0; n < 8; n++) {
    const message = JSON.stringify("ж".repeat(20_000));
    await node.prepare("POST", "/orders/1", { ...JSON_TYPE, "stream-delay": "3600" }, message);
  }
  const sent = { method: "GET", path: "/orders/1/later" };
  const release = exhaust(node);
  const readers = [await Reader.open(node, sent), await Reader.open(node, sent)];
  release();
  const { text } = await node.prepare("GET", sent.path);
  assert.equal(JSON.parse(text).messages.length, 8);
  assert.equal(outgoing.bytes, new TextEncoder().encode(text).length);
  for (const reader of readers) await reader.leave();
});

Deno.test("a cached page that goes out in one piece counts until the runtime has sent it", async () => {
  await using node = await start();
  const { clock, plane } = node.given, { outgoing } = plane.context;
  await messages(50, 4_000)(node);
  const path = "/orders/1?offset=-1", sending = Promise.withResolvers<void>();
  for (let n = 0; n < 3; n++) await node.prepare("GET", path);
  const request = new Request(`http://node${path}`, {
    headers: { ...bearer("all"), host: "node" },
  });
  const bodies: Reply["body"][] = [];
  for (let port = 0; port < READERS; port++) {
    const arrival = { remoteAddr: { hostname: "10.0.0.1", port }, completed: sending.promise };
    bodies.push((await clock.until(plane.handle(request, arrival))).body);
  }
  // Deno copies each of these. Once memory is short, the others are streamed from the cached page.
  const whole = bodies.filter((body) => body instanceof SharedBody);
  assert.ok(whole.length > 0 && outgoing.bytes <= BUDGET_BYTES, `${whole.length} in one piece`);
  assert.equal(outgoing.bytes, (1 + whole.length) * (whole[0]?.length ?? 0));
  for (const body of bodies) if (body instanceof ReadableStream) await body.cancel();
  sending.resolve();
  await clock.run(1);
  assert.equal(outgoing.bytes, 0);
});

Deno.test("states and documents are compressed, and 304 repeats their weak tag", async () => {
  await using node = await GuardedNode.start();
  await state(node, "s");
  const paths = ["/orders/s/state", await document(node), "/v1/yjs/orders/docs/1?offset=-1"];
  for (const path of paths) {
    const get = async (headers: object) => {
      const response = await node.send({
        method: "GET",
        path,
        headers: { ...headers, ...bearer("all") },
      });
      return { response, bytes: await node.given.clock.until(response.bytes()) };
    };
    const plain = await get({}), packed = await get(GZIP);
    assert.ok(packed.bytes.length < 20 * KIB && gunzipSync(packed.bytes).equals(plain.bytes));
    const etag = `W/${plain.response.headers.get("etag")}`;
    const again = await get({ ...GZIP, "if-none-match": etag });
    assert.equal(again.response.status, 304);
    for (const { response: { headers } } of [packed, again]) {
      assert.deepEqual([headers.get("etag"), headers.get("vary")], [etag, "accept-encoding"]);
    }
  }
  assert.equal(node.given.plane.context.outgoing.bytes, 0);
});

/** For each kind of shared buffer: how to create one, and all ways to read it. */
const SHARED = [
  ["state", state, (name: string) => [`/orders/${name}/state`]],
  ["document", document, (name: string) => [
    `/v1/yjs/orders/docs/${name}?offset=-1`,
    `/orders/${name}/state`,
  ]],
  ["table", table, (name: string) => [
    `/orders/${name}?offset=-1&live=sse`,
    `/orders/${name}?offset=-1`,
    `/v1/state/orders/${name}?offset=-1`,
    `/__ursula/live?stream=orders/${name}&from=-1`,
  ]],
] as const;

for (const [kind, create, pathsOf] of SHARED) {
  Deno.test(`only a further ${kind} is refused, from three times the budget on`, async () => {
    await using node = await start();
    const { clock, plane: { context: { outgoing, liveReaders } } } = node.given;
    const open = (path: string) => Reader.open(node, { method: "GET", path });
    const stalled: Reader[] = [];
    while (outgoing.bytes < REFUSED_FROM * BUDGET_BYTES) {
      const name = String(stalled.length);
      await create(node, name);
      stalled.push(await (await open(pathsOf(name)[0] ?? "")).begin());
    }
    assert.equal(stalled.length, 4);
    for (const path of pathsOf("0")) await (await open(path)).readTo(END);
    await fold(node, "small", { builtin: "latest-by-key" }, "x".repeat(60_000));

    await stalled.pop()?.leave();
    await create(node, "further");
    const release = exhaust(node), liveCount = liveReaders.count;
    let waiting: Reader | undefined;
    for (const path of pathsOf("further")) {
      if (path.startsWith("/__ursula/live")) {
        // Its other streams go on, so the refusal is an event, and the server tries again.
        await (await open(path)).readTo('"status":503,"code":"overloaded"');
        waiting = await open(path);
        continue;
      }
      const { status, headers } = await node.read({ method: "GET", path, headers: bearer("all") });
      assert.deepEqual([status, headers.get("retry-after")], [503, "1"], path);
      assert.equal(liveReaders.count, liveCount);
    }
    await clock.run(100);
    release();
    await waiting?.readTo(END);
    for (const path of pathsOf("further")) await (await open(path)).readTo(END);
    for (const reader of stalled) await reader.leave();
    await clock.run(100);
    assert.equal(outgoing.bytes, 0);
  });
}

Deno.test("rows are the same in parts as in one piece, in every kind of read", async () => {
  await using node = await start();
  await table(node);
  await node.prepare("POST", "/orders/1", { ...JSON_TYPE, "stream-closed": "true" });
  const text = async (path: string) => (await node.prepare("GET", path)).text;
  const dataOf = (events: string) =>
    JSON.parse(/event: ?data\n(.*?)\n\n/s.exec(events)?.[1]?.replace(/^data:/gm, "") ?? "");
  const offset = (await node.prepare("HEAD", "/orders/1")).headers.get("stream-next-offset");
  const withOffsets = ROWS.map((row) => ({ ...row, headers: { ...row.headers, offset } }));
  for (const isShort of [false, true]) {
    const held = await Reader.open(node, { method: "GET", path: "/orders/1?offset=-1" });
    const release = isShort ? exhaust(node) : () => {};
    for (
      const [path, rows] of [["/orders/1", ROWS], ["/v1/state/orders/1", withOffsets]] as const
    ) {
      assert.deepEqual(JSON.parse(await text(`${path}?offset=-1`)), rows);
      const events = await text(`${path}?offset=-1&live=sse`);
      assert.deepEqual(dataOf(events), rows);
      assert.match(events, new RegExp(`"streamNextOffset":"${offset}".*"streamClosed":true`));
    }
    const { data, closed } = dataOf(await text(`/__ursula/live?${LIVE}`));
    assert.deepEqual([data, closed], [ROWS, true]);
    const { events } = JSON.parse(await text(`/__ursula/live?${LIVE}&live=long-poll`));
    assert.deepEqual(events[0].data, ROWS);
    release();
    await held.leave();
  }
});
