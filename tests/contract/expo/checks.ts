/**
 * What an app needs beyond the contract. These run inside of the app; see `checks_main.ts`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createDurableFetch } from "../../../client/fetch.ts";
import { Ursula } from "../../../client/mod.ts";

/** The addresses of the server, and of `other_server.ts`. */
export interface Urls {
  readonly server: string;
  readonly other: string;
}

type Check = (urls: Urls) => Promise<void>;

const TEXT = "é🐻";
const NO_STREAMING = { name: "TypeError", message: /need a fetch\(\) that streams.*expo\/fetch/ };

const isPoll = (url: string) => url.includes("live=long-poll");
const isShared = (url: string) => url.endsWith("/__ursula/live");
const bytesOf = (text: string) => new TextEncoder().encode(text);

function streamOf<T>(...values: T[]): ReadableStream<T> {
  return new ReadableStream({
    start(controller) {
      for (const value of values) controller.enqueue(value);
      controller.close();
    },
  });
}

/** Like a file of `expo-file-system`, which isn't an instance of the global `Blob`. */
function foreignFile(text: string): Blob {
  const { buffer, length: size } = bytesOf(text);
  return { size, type: "text/x-file", arrayBuffer: () => Promise.resolve(buffer) } as Blob;
}

async function all<T>(values: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const value of values) found.push(value);
  return found;
}

async function first<T>(values: AsyncIterable<T>): Promise<T | undefined> {
  for await (const value of values) return value;
}

/** Sends a body through the proxy, and returns the type and the text that have arrived. */
async function echo({ server, other }: Urls, init: RequestInit): Promise<[string | null, string]> {
  const response = await createDurableFetch(server)(`${other}/echo`, { method: "POST", ...init });
  return await response.json();
}

/** Lets six readers wait until `isWaiting`, gives each a message, and returns their requests. */
async function readSix(server: string, isWaiting: (urls: string[]) => boolean): Promise<string[]> {
  const urls: string[] = [];
  const ursula = new Ursula(server, {
    fetch(url, init) {
      urls.push(`${url}`);
      return fetch(url, init);
    },
  });
  const streams = [0, 1, 2, 3, 4, 5].map((n) => ursula.stream(`six/${n}`));
  for (const stream of streams) await stream.create();
  const reading = Promise.all(streams.map((stream) => first(stream.open())));
  while (!isWaiting(urls)) await new Promise((resolve) => setTimeout(resolve, 10));
  for (const stream of streams) await stream.append(stream.name);
  assert.deepEqual(await reading, streams.map(({ name }) => name));
  return urls;
}

/** These hold with either `fetch`. */
export const WITH_ANY_FETCH: Record<string, Check> = {
  async "append() stores each kind of message and source exactly"({ server }) {
    const stream = new Ursula(server).stream<Uint8Array>("kinds/a");
    await stream.create({ contentType: "text/plain" });
    const large = "0123456789".repeat(430_000);
    await stream.append("a");
    await stream.append(bytesOf("xbx").subarray(1, 2));
    await stream.append(new Blob([TEXT], { type: "video/webm;codecs=vp8,opus" }));
    await stream.append(new File(["c"], "c.txt"));
    await stream.append(foreignFile("d"));
    await stream.append(streamOf(bytesOf("e"), bytesOf("f")));
    await stream.append(() => streamOf(bytesOf("g")));
    const splitting = new Ursula(server).stream<Uint8Array>(stream.name, { whole: false });
    await splitting.append(new Blob([large]));
    const decoder = new TextDecoder();
    const text = (await all(stream.open({ live: false }))).map((bytes) => decoder.decode(bytes));
    assert.ok(text.join("") === `ab${TEXT}cdefg${large}`, text.join("").slice(0, 30));
  },

  async "a signal ends a read with its reason, or an AbortError"({ server }) {
    const stream = new Ursula(server).stream("reasons/a");
    await stream.create();
    const control = new AbortController();
    setTimeout(() => control.abort(), 50);
    await assert.rejects(all(stream.open({ signal: control.signal })), { name: "AbortError" });
    const signal = AbortSignal.timeout(50);
    await assert.rejects(all(stream.open({ signal })), { name: "TimeoutError" });
  },

  async "a source hears why it has to stop"({ server }) {
    const stream = new Ursula(server).stream("stops/a");
    await stream.create();
    let signal: AbortSignal | undefined;
    const appended = stream.append(async function* (stop) {
      signal = stop.signal;
      await new Ursula(server).stream(stream.name).close();
      yield 1;
    });
    await assert.rejects(appended, { code: "stream_closed" });
    assert.equal(signal?.reason.code, "stream_closed");
  },

  async "a header that Android refuses is an error, and no outage"({ server }) {
    const invalid = { name: "TypeError", message: /has an invalid character/ };
    await assert.rejects(new Ursula(server, { token: "é" }).stream("a/b").info(), invalid);
    await assert.rejects(new Ursula(server).stream("a/b").append(1, { seq: "é" }), invalid);
    assert.equal(await new Ursula(server, { token: "line\n" }).stream("a/b").info(), undefined);
  },

  async "a token function without a network is retried"({ server, other }) {
    const paths = ["/reset", "/echo"];
    const token = async () => `${(await fetch(other + paths.shift())).status}`;
    assert.equal(await new Ursula(server, { token }).stream("a/b").info(), undefined);
  },

  async "a body that breaks off is never taken for a state"({ other }) {
    for (const name of ["cut/early", "cut/late"]) {
      const stream = new Ursula(other, { retryMs: 0 }).stream(name);
      await assert.rejects(stream.state(), { code: "unreachable" }, name);
    }
  },

  async "a read without an incarnation bypasses the app's cache"({ other }) {
    const { state } = await new Ursula(other).stream("headers/a").state();
    assert.equal(Object(state)["cache-control"], "no-cache");
    assert.equal(Object(state)["accept-encoding"], "identity");
  },

  async "an append that a redirect has turned into a read fails"({ other }) {
    const stream = new Ursula(other, { retryMs: 0 }).stream("moved/a");
    await assert.rejects(stream.append({}), { code: "unexpected_response" });
  },

  async "the durable fetch sends each kind of body"(urls) {
    assert.deepEqual(await echo(urls, { body: TEXT }), ["text/plain;charset=UTF-8", TEXT]);
    assert.deepEqual(await echo(urls, { body: bytesOf(`x${TEXT}`).subarray(1) }), [null, TEXT]);
    assert.deepEqual(await echo(urls, { body: streamOf(bytesOf(TEXT)) }), [null, TEXT]);
    assert.deepEqual(await echo(urls, { body: new Blob([TEXT], { type: "a/b" }) }), ["a/b", TEXT]);
    assert.deepEqual(await echo(urls, { body: foreignFile(TEXT) }), ["text/x-file", TEXT]);
    const headers = { "content-type": "c/d" };
    assert.deepEqual(await echo(urls, { body: foreignFile(TEXT), headers }), ["c/d", TEXT]);
    assert.deepEqual(await echo(urls, {}), [null, ""]);
  },

  async "the durable fetch sends a form"({ server, other }) {
    const body = new FormData();
    body.append("model", TEXT);
    body.append("file", new Blob(["sound"], { type: "audio/wav" }), "a.wav");
    const response = await createDurableFetch(server)(`${other}/form`, { method: "POST", body });
    assert.deepEqual(await response.json(), [TEXT, "a.wav", "audio/wav", "sound"]);
  },

  async "a response of the durable fetch can be read in every way"({ server, other }) {
    const durable = createDurableFetch(server);
    for (const status of [200, 429]) {
      const response = await durable(`${other}/text/${status}`, { method: "POST", body: TEXT });
      assert.equal(response.status, status);
      assert.equal(await response.clone().text(), TEXT);
      assert.deepEqual(new Uint8Array(await response.clone().arrayBuffer()), bytesOf(TEXT));
      assert.equal((await response.clone().blob()).size, bytesOf(TEXT).length);
      assert.equal(response.bodyUsed, false);
      const chunks = await all(response.body ?? streamOf<Uint8Array>());
      assert.deepEqual(chunks.flatMap((chunk) => [...chunk]), [...bytesOf(TEXT)]);
    }
  },

  async "a reader asks again when the app returns to the foreground"({ other }) {
    const reading = first(new Ursula(other).stream("silent/a").open());
    // The long-poll would last for 20 seconds.
    const { __rctDeviceEventEmitter: events } = Object(globalThis);
    const timer = setInterval(() => events.emit("appStateDidChange", { app_state: "active" }), 500);
    const late = new Promise((resolve) => setTimeout(resolve, 15_000, "late"));
    assert.equal(await Promise.race([reading, late]), "news");
    clearInterval(timer);
  },
};

/** These need Expo's `fetch`. */
export const WITH_STREAMS: Record<string, Check> = {
  async "readers share a response although the app has its own fetch"({ server }) {
    // On Android, five long-polls would block all other requests.
    const urls = await readSix(
      server,
      (urls) => urls.some(isShared) || urls.filter(isPoll).length > 2,
    );
    assert.ok(urls.some(isShared), `${urls}`);
  },

  async "signals arrive as JSON and as bytes"({ server }) {
    const stream = new Ursula(server).stream("signals/a");
    await stream.create();
    for (const [at, message] of [{ text: TEXT }, new Uint8Array([255, 0])].entries()) {
      const channel = stream.signals(`${at}`);
      const timer = setInterval(() => channel.send(message), 100);
      assert.deepEqual(await first(channel.open()), message);
      clearInterval(timer);
    }
  },
};

/** These need React Native's own `fetch`. */
export const WITHOUT_STREAMS: Record<string, Check> = {
  async "follow() and signals fail with the remedy, also as the first request"({ server }) {
    await new Ursula(server).stream("rooms/a").create();
    // Nothing is known about a new function.
    const client = () => new Ursula(server, { fetch: (url, init) => fetch(url, init) });
    await Promise.all([
      assert.rejects(first(client().follow("rooms/*")), NO_STREAMING),
      assert.rejects(first(client().stream("rooms/a").signals("x").open()), NO_STREAMING),
      assert.rejects(all(client().stream("rooms/a").signals("x").presence({})), NO_STREAMING),
    ]);
  },

  async "many readers use long-polls, and never wait for a shared response"({ server }) {
    const urls = await readSix(
      server,
      (urls) => urls.some(isShared) || urls.filter(isPoll).length >= 6,
    );
    assert.ok(!urls.some(isShared), `${urls}`);
  },
};
