/**
 * Proxies and CDNs that drop parameters or headers, or answer from a cache. Nobody may get a message
 * twice, miss one, or send requests without a pause.
 */

import assert from "node:assert/strict";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const direct = new Ursula(server.url);
/** More requests than this, without a new message, are a loop. */
const REQUESTS_MAX = 12;

/** What a proxy does. */
interface Proxy {
  /** Parameters to drop, or `true` for the whole query. */
  readonly drops?: readonly string[] | true;
  /** Response headers to remove. */
  readonly removes?: readonly string[];
  /** Whether to store responses, by URL without these parameters. */
  readonly caches?: boolean;
}

/** Returns a client behind a proxy. */
function behind(
  { drops = [], removes = [], caches = false }: Proxy,
  onRequest?: (method: string) => void,
): Ursula {
  const stored = new Map<string, Response>();
  let requests = 0;
  return new Ursula(server.url, {
    retryMs: 0,
    async fetch(input, init) {
      onRequest?.(init?.method ?? "GET");
      if (requests++ === REQUESTS_MAX) {
        return Response.json({ error: { code: "endless", message: "too many" } }, { status: 400 });
      }
      const url = new URL(String(input));
      const key = new URL(url);
      const names = drops === true ? [...url.searchParams.keys()] : drops;
      for (const name of names) key.searchParams.delete(name);
      const old = stored.get(key.href);
      if (old) return old.clone();
      const response = await fetch(caches ? url : key, init);
      const headers = new Headers(response.headers);
      for (const name of removes) headers.delete(name);
      const { status } = response;
      const changed = new Response(status === 204 ? null : await response.arrayBuffer(), {
        status,
        headers,
      });
      if (caches && (init?.method ?? "GET") === "GET") stored.set(key.href, changed.clone());
      return changed;
    },
  });
}

async function fill(name: string, messages: readonly string[]): Promise<string> {
  const stream = direct.stream<string>(name);
  await stream.create();
  let offset = (await stream.info())?.offset ?? "";
  for (const message of messages) ({ offset } = await stream.append(message));
  return offset;
}

/** Reads until there is an error, which must be about the proxy, and returns the messages. */
async function readUntilError(messages: AsyncIterable<unknown>, why: RegExp): Promise<unknown[]> {
  const found: unknown[] = [];
  const reading = async () => {
    for await (const message of messages) found.push(message);
  };
  await assert.rejects(reading(), (error: UrsulaError) => {
    assert.equal(error.code, "unexpected_response", error.stack);
    assert.match(error.message, why);
    return true;
  });
  return found;
}

const QUERY: Proxy = { drops: true };

Deno.test("without the query, open() returns each message once, and then fails", async () => {
  await fill("cdn/chat", ["a", "b"]);
  const messages = behind(QUERY).stream("cdn/chat").open();
  assert.deepEqual(await readUntilError(messages, /query/), ["a", "b"]);
});

Deno.test("without the query, open() of an empty stream fails", async () => {
  await fill("cdn/empty", []);
  assert.deepEqual(await readUntilError(behind(QUERY).stream("cdn/empty").open(), /query/), []);
});

Deno.test("without the query, reading on from an offset returns no old messages", async () => {
  const from = await fill("cdn/saved", ["a", "b"]);
  await fill("cdn/saved", ["c"]);
  for (const live of [true, false]) {
    const messages = behind(QUERY).stream("cdn/saved").open({ from, live });
    assert.deepEqual(await readUntilError(messages, /query/), []);
  }
});

Deno.test("without the query, from: now and since return no old messages", async () => {
  await fill("cdn/now", ["a", "b"]);
  for (const options of [{ from: "now" }, { since: new Date(Date.now() + 60_000) }]) {
    const messages = behind(QUERY).stream("cdn/now").open(options);
    assert.deepEqual(await readUntilError(messages, /query/), []);
  }
});

Deno.test("without the query, a reader of bytes returns each message once", async () => {
  const stream = direct.stream<Uint8Array>("cdn/bytes");
  await stream.create({ contentType: "text/plain" });
  const { offset: from } = await stream.append("a");
  await stream.append("bc");
  const read = behind(QUERY).stream("cdn/bytes");
  assert.equal((await readUntilError(read.open(), /query/)).length, 1);
  assert.deepEqual(await readUntilError(read.open({ from }), /query/), []);
});

Deno.test("without the query, a snapshot comes once", async () => {
  const offset = await fill("cdn/snapshot", ["a", "b"]);
  await direct.stream("cdn/snapshot").publishSnapshot(["a", "b"], offset);
  await fill("cdn/snapshot", ["c"]);
  const states: unknown[] = [];
  const messages = behind(QUERY).stream("cdn/snapshot").open({
    onSnapshot: (state) => states.push(state),
  });
  assert.deepEqual(await readUntilError(messages, /query/), ["c"]);
  assert.deepEqual(states, [["a", "b"]]);
});

Deno.test("without the query, messages after the state of a fold come once", async () => {
  await fill("cdn/fold", ["a"]);
  const stream = direct.stream("cdn/fold");
  await stream.fold.set("json-merge-patch");
  await stream.state();
  const messages = behind(QUERY).stream("cdn/fold").open({ from: "state", onSnapshot() {} });
  assert.deepEqual(await readUntilError(messages, /query/), []);
});

Deno.test("without the query, or without Accept, last() fails", async () => {
  await fill("cdn/last", ["a", "b", "c"]);
  const { start: before } = await direct.stream("cdn/last").last(1);
  for (const drops of [true, ["last"], ["until"]] as const) {
    const page = behind({ drops }).stream("cdn/last").last(1, { before });
    await assert.rejects(page, (error: UrsulaError) => {
      assert.match(error.code, /unexpected_response|invalid_until/);
      return true;
    });
  }
});

Deno.test("without the query, lists of streams and buckets have no name twice", async () => {
  for (const name of ["a", "b", "c"]) await direct.stream(`names/${name}`).create();
  const names = direct.bucket("names").streams({ after: "a" });
  assert.deepEqual((await Array.fromAsync(names)).map(({ name }) => name), ["names/b", "names/c"]);
  for (const options of [{ after: "b" }, { prefix: "b" }]) {
    const found = behind(QUERY).bucket("names").streams(options);
    assert.deepEqual(await readUntilError(found, /query/), []);
  }
  assert.deepEqual(await readUntilError(behind(QUERY).buckets({ after: "names" }), /query/), []);
});

Deno.test("without the query, workers fail", async () => {
  await fill("cdn/jobs", []);
  const jobs = direct.subscription("cdn");
  await jobs.create({ pattern: "cdn/jobs", wakeStream: "cdn/wakes" });
  await fill("cdn/jobs", ["a"]);
  const work = behind(QUERY).subscription("cdn").work(() => {});
  await assert.rejects(work, { code: "unexpected_response" });
});

Deno.test("a proxy that drops a parameter never makes a reader repeat messages or requests", async () => {
  const from = await fill("cdn/some", ["a"]);
  await fill("cdn/some", ["b"]);
  for (const name of ["offset", "live"]) {
    const messages = behind({ drops: [name] }).stream("cdn/some").open({ from });
    const found = await readUntilError(messages, /query/);
    assert.deepEqual(found, name === "offset" ? [] : ["b"], name);
  }
});

Deno.test("a reader works without parameters and headers that it can do without", async () => {
  await fill("cdn/less", ["a"]);
  for (const name of ["cursor", "timeout_ms", "incarnation", "max_bytes"]) {
    const removes = name === "cursor" ? ["stream-cursor", "etag"] : [];
    const messages = behind({ drops: [name], removes }).stream<string>("cdn/less").open();
    const reader = messages[Symbol.asyncIterator]();
    assert.equal((await reader.next()).value, "a");
    const next = reader.next();
    await fill("cdn/less", [name]);
    while ((await next).value !== name && (await reader.next()).value !== name);
    await reader.return();
  }
});

Deno.test("an error names the header that a proxy removes", async () => {
  await fill("cdn/headers", ["a"]);
  for (const name of ["Stream-Next-Offset", "Stream-Up-To-Date"]) {
    const messages = behind({ removes: [name] }).stream("cdn/headers").open();
    await readUntilError(messages, new RegExp(name));
  }
  await direct.stream("cdn/headers").close();
  const closed = behind({ removes: ["Stream-Closed"] }).stream("cdn/headers").open();
  assert.deepEqual(await readUntilError(closed, /Stream-Closed/), ["a"]);
  const since = behind({ removes: ["Stream-First-Offset"] }).stream("cdn/headers");
  await readUntilError(since.open({ since: "1h" }), /Stream-First-Offset/);
});

Deno.test("a cache that ignores the query never makes a reader repeat messages or requests", async () => {
  for (const [name, messages] of [["cdn/cached", ["a"]], ["cdn/none", []]] as const) {
    await fill(name, messages);
    const cached = behind({ drops: true, caches: true }).stream(name).open();
    assert.deepEqual(await readUntilError(cached, /cache/), messages);
  }
});

Deno.test("without the query, an append of a slow source doesn't read the stream all the time", async () => {
  await fill("cdn/source", ["a"]);
  async function* answer() {
    yield "b";
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    yield "c";
  }
  const reads: string[] = [];
  const ursula = behind(QUERY, (method) => method === "GET" && reads.push(method));
  await ursula.stream<string>("cdn/source").append(answer());
  assert.equal(reads.length, 1);
});
