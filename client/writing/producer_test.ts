import assert from "node:assert/strict";
import { eventually } from "../../tests/eventually.ts";
import { type Stream, type StreamOptions, Ursula } from "../mod.ts";
import { endOfCharacters } from "../encoding/content.ts";
import { createEncoder } from "./source.ts";

/** A stream on a server whose responses are defined by the test. */
function streamOf(
  contentType: string,
  answer: (request: Request, body: string) => Response | Promise<Response>,
  options?: StreamOptions,
): { readonly stream: Stream<unknown>; readonly requests: Request[]; readonly bodies: string[] } {
  const requests: Request[] = [];
  const bodies: string[] = [];
  const ursula = new Ursula("http://one", {
    async fetch(input, init) {
      const request = new Request(input, init);
      const headers = { "content-type": contentType, "stream-next-offset": "100" };
      if (request.method !== "POST") return new Response(null, { headers });
      const body = await request.text();
      requests.push(request);
      bodies.push(body);
      return answer(request, body);
    },
  });
  return { stream: ursula.stream("a/b", options), requests, bodies };
}

function stored(): Response {
  return new Response(null, { headers: { "stream-next-offset": "100" } });
}

function refusal(status: number, code: string): Response {
  return Response.json({ error: { code, message: "why" } }, { status });
}

Deno.test("messages stay in the order of the calls, whatever their options", async () => {
  const { stream, bodies } = streamOf("application/json", stored);
  await stream.info();
  const { signal } = new AbortController();
  await Promise.all([stream.append(1, { signal }), stream.append(2), stream.append(3, { signal })]);
  await Promise.all([
    stream.append(4, { ifMatch: "100" }),
    stream.append(5),
    stream.append(6, { seq: "a" }),
  ]);
  assert.deepEqual(bodies, ["[1,2,3]", "4", "5", "6"]);
});

Deno.test("append() works where there is no crypto, as in React Native", async () => {
  const own = Object.getOwnPropertyDescriptor(globalThis, "crypto") ?? assert.fail();
  Object.defineProperty(globalThis, "crypto", { configurable: true, value: undefined });
  try {
    const ids = new Set<string | null>();
    for (let n = 0; n < 3; n++) {
      const { stream, requests } = streamOf("text/plain", stored);
      await stream.append("a");
      ids.add(requests[0]?.headers.get("producer-id") ?? null);
    }
    assert.equal(ids.size, 3);
  } finally {
    Object.defineProperty(globalThis, "crypto", own);
  }
});

Deno.test("append() fails once after a recovery that has lost earlier appends", async () => {
  for (const failure of [refusal(409, "producer_gap"), refusal(503, "outcome_unknown")]) {
    const asked: (string | null)[] = [];
    const stored: string[] = [];
    let responses: Response[] = [];
    const ursula = new Ursula("http://one", {
      retryMs: 0,
      async fetch(input, init) {
        const request = new Request(input, init);
        const headers = { "content-type": "text/plain", "stream-next-offset": "100" };
        const offset = new URL(request.url).searchParams.get("offset");
        if (request.method === "HEAD") {
          if (offset === "now") return new Response(null, { headers });
          asked.push(offset);
          return new Response(null, { headers: { ...headers, "stream-truncated-offset": "40" } });
        }
        const answer = responses.shift();
        if (answer !== undefined) return answer;
        stored.push(await request.text());
        return new Response(null, { headers });
      },
    });
    const stream = ursula.stream("a/b");
    await stream.append("lost");
    responses = [failure];
    const isLoss = { code: "stream_truncated", offset: "40", maybeApplied: false };
    if (failure.status === 503) await assert.rejects(stream.append("x"), { maybeApplied: true });
    await assert.rejects(stream.append("later"), isLoss);
    await stream.append("again");
    assert.deepEqual([asked, stored], [["100"], ["lost", "again"]]);
  }
});

Deno.test("changing a message after append() has no effect", async () => {
  const { stream, bodies } = streamOf("application/json", stored);
  const message = { step: 1 };
  const appended = stream.append(message);
  message.step = 2;
  await appended;
  assert.deepEqual(bodies, [`{"step":1}`]);
});

Deno.test("an aborted append doesn't affect others in the same request", async () => {
  const responses = [Promise.withResolvers<Response>(), Promise.withResolvers<Response>()];
  let count = 0;
  const { stream, bodies, requests } = streamOf("application/json", () => {
    const answer = responses[count++] as typeof responses[0];
    return answer.promise;
  });
  const [early, late] = [new AbortController(), new AbortController()];
  const first = stream.append(1);
  await eventually(() => count >= 1, "the first request is sent");
  const before = stream.append(2, { signal: early.signal });
  const during = stream.append(3, { signal: late.signal });
  const other = stream.append(4);
  early.abort();
  await assert.rejects(before, { name: "AbortError" });
  responses[0]?.resolve(stored());
  await first;
  await eventually(() => count >= 2, "the second request is sent");
  late.abort();
  await assert.rejects(during, { name: "AbortError" });
  responses[1]?.resolve(stored());
  await other;
  assert.deepEqual(bodies, ["1", "[3,4]"]);
  assert.equal(requests[1]?.signal.aborted, false);
});

Deno.test("a rejected message doesn't affect others in the same request", async () => {
  for (const status of [400, 413]) {
    const { stream, bodies } = streamOf("application/json", (_, body) => {
      return body.includes("3") ? refusal(status, "no") : stored();
    });
    const results = await Promise.allSettled([1, 2, 3, 4].map((value) => stream.append(value)));
    assert.deepEqual(results.map((result) => result.status === "fulfilled"), [
      true,
      true,
      false,
      true,
    ]);
    assert.deepEqual(bodies, ["[1,2,3,4]", "[1,2]", "[3,4]", "3", "4"]);
  }
});

Deno.test("the conditions of an append apply to all its requests", async () => {
  let isFirst = true;
  const { stream, requests, bodies } = streamOf("text/plain", () => {
    if (!isFirst) return stored();
    isFirst = false;
    return refusal(413, "payload_too_large");
  }, { whole: false });
  await stream.append("abcd", { ifMatch: "7", seq: "x" });
  assert.deepEqual(bodies, ["abcd", "ab", "cd"]);
  const sent = requests.map(({ headers }) => [headers.get("if-match"), headers.get("stream-seq")]);
  assert.deepEqual(sent, [["7", "x"], ["7", "x"], ["100", null]]);
});

Deno.test("a source that is faster than the connection has to wait", async () => {
  const answer = Promise.withResolvers<void>();
  const { stream, bodies } = streamOf("text/plain", () => answer.promise.then(stored));
  const chunk = "x".repeat(1024 * 1024);
  let count = 0;
  async function* chunks() {
    for (; count < 20; count++) yield await Promise.resolve(chunk);
  }
  const appended = stream.append(chunks());
  await eventually(() => bodies.length > 0, "a request is sent");
  await new Promise((resolve) => setTimeout(resolve, 20));
  assert.ok(count < 10, `${count} MiB were read`);
  answer.resolve();
  await appended;
  assert.equal(bodies.join("").length, 20 * chunk.length);
});

Deno.test("only text is delayed until its characters are complete", () => {
  const half = new Uint8Array([0xe2, 0x82]);
  assert.deepEqual(createEncoder("application/octet-stream", undefined)(half, false), half);
  assert.equal(createEncoder("text/plain", undefined)(half, false).length, 0);
  const ends = [[], [65], [0xc3], [0xe2, 0x82], [0xe2, 0x82, 0xac], [0xf0, 0x9f, 0x98], [0x80]];
  const found = ends.map((bytes) => endOfCharacters(new Uint8Array(bytes)));
  assert.deepEqual(found, [0, 1, 0, 0, 3, 0, 1]);
});

/** A text stream on a server that accepts `bytesMax` bytes. */
function limitedTo(bytesMax: number, options?: StreamOptions) {
  const answer = (_: Request, body: string) =>
    body.length > bytesMax ? refusal(413, "payload_too_large") : stored();
  return streamOf("text/plain", answer, options);
}

Deno.test("a large file stays one message, unless whole is false", async () => {
  for (const whole of [undefined, true, false]) {
    const { stream, bodies } = limitedTo(Infinity, { whole });
    await stream.append(new Blob(["a".repeat(4 << 20), "b".repeat(2 << 20)]));
    assert.equal(bodies.join("").length, 6 << 20);
    assert.equal(bodies.length > 1, whole === false);
  }
});

Deno.test("after 413, only a source is split by default", async () => {
  const { stream, bodies } = limitedTo(2);
  await stream.append(ReadableStream.from(["abcd"]));
  assert.deepEqual(bodies.splice(0), ["abcd", "ab", "cd"]);
  for (const message of ["abcd", new TextEncoder().encode("abcd"), new Blob(["abcd"])]) {
    const error = { code: "payload_too_large", status: 413, maybeApplied: false };
    await assert.rejects(stream.append(message), { ...error, message: /whole: false/ });
    assert.deepEqual(new Set(bodies.splice(0)), new Set(["abcd"]));
  }
  const whole = limitedTo(2, { whole: true }).stream;
  for (const message of ["abcd", ReadableStream.from(["abcd"])]) {
    await assert.rejects(whole.append(message), { code: "payload_too_large", message: "why" });
  }
});

Deno.test("a file above 1 GiB is refused unread", async () => {
  const { stream, bodies } = limitedTo(2);
  const file = (size: number) => ({ size, arrayBuffer: () => assert.fail("it was read") });
  const error = { code: "payload_too_large", maybeApplied: false, message: /whole: false/ };
  await assert.rejects(stream.append(file(2 ** 30 + 1)), error);
  await assert.rejects(stream.append(file(2 ** 30)), /it was read/);
  assert.deepEqual(bodies, []);
});
