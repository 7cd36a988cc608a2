import assert from "node:assert/strict";
import { clientOf, failure, found, JSON_STREAM, stored } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { Ursula, type UrsulaError } from "../mod.ts";

/** Returns the producer epoch and number of all appends. */
function producersOf(requests: readonly Request[]): string[] {
  return requests.filter(({ method }) => method === "POST").map(({ headers }) =>
    `${headers.get("producer-epoch")}.${headers.get("producer-seq")}`
  );
}

Deno.test("a request goes to the next node when one fails", async () => {
  const { requests, ursula } = clientOf([new TypeError("refused"), found(), found()]);
  assert.equal((await ursula.stream("a/b").info())?.offset, "1");
  assert.equal((await ursula.stream("a/b").info())?.offset, "1");
  const hosts = requests.map(({ url }) => new URL(url).host);
  assert.deepEqual(hosts, ["one", "two", "two"]);
});

Deno.test("a client stays with a node that says that a stream is missing", async () => {
  const missing = () => failure(404, "stream_not_found");
  const withoutBody = new Response(null, { status: 404 });
  const { requests, ursula } = clientOf([missing(), withoutBody, missing()]);
  const stream = ursula.stream("a/b");
  await assert.rejects(stream.state(), { code: "stream_not_found" });
  assert.equal(await stream.info(), undefined);
  await assert.rejects(stream.state(), { code: "stream_not_found" });
  assert.deepEqual(requests.map(({ url }) => new URL(url).host), ["one", "one", "one"]);
});

Deno.test("a reader only reports that it waits when all nodes have failed", async () => {
  for (const [failures, expected] of [[1, []], [2, ["unreachable"]]] as const) {
    const refusals = Array.from({ length: failures }, () => new TypeError("refused"));
    const { ursula } = clientOf([...refusals, failure(404, "stream_not_found")]);
    const reasons: unknown[] = [];
    const reader = ursula.stream("a/b").open({ onWait: (reason) => reasons.push(reason?.code) });
    await assert.rejects(Array.fromAsync(reader), { code: "stream_not_found" });
    assert.deepEqual(reasons, expected);
  }
});

Deno.test("a state is requested again if the connection breaks during the response", async () => {
  const broken = new ReadableStream({
    pull: (controller) => controller.error(new TypeError("reset")),
  });
  const { ursula } = clientOf([
    new Response(broken, { headers: JSON_STREAM }),
    new Response('{"a":1}', { headers: JSON_STREAM }),
    new Response("", { headers: JSON_STREAM }),
  ]);
  const stream = ursula.stream("a/b");
  assert.deepEqual((await stream.state()).state, { a: 1 });
  assert.equal((await stream.state()).state, undefined, "a module can begin with nothing");
});

Deno.test("if a node hangs, this request and the following ones go to the next node", async () => {
  using time = new VirtualTime();
  const { requests, ursula } = clientOf(["silence", found(), found()]);
  const startMs = time.nowMs;
  assert.equal((await time.until(ursula.stream("a/b").info()))?.offset, "1");
  assert.equal(time.nowMs - startMs, 3_000);
  await time.until(ursula.stream("a/b").info());
  assert.deepEqual(requests.map(({ url }) => new URL(url).host), ["one", "two", "two"]);
});

Deno.test("an append that waits can be aborted", async () => {
  const { requests, ursula } = clientOf(["silence"]);
  const stream = ursula.stream<number>("a/b");
  const end = new AbortController();
  const first = stream.append(1, { signal: end.signal });
  const waiting = stream.append(2, { signal: AbortSignal.timeout(10) });
  await assert.rejects(waiting, { name: "TimeoutError" });
  assert.equal(requests.length, 1);
  end.abort();
  await assert.rejects(first, { name: "AbortError" });
});

Deno.test("a failed condition proves that nothing was appended", async () => {
  const conflict = failure(412, "offset_mismatch", { "stream-next-offset": "9" });
  const { requests, ursula } = clientOf([new TypeError("reset"), conflict, stored()]);
  const stream = ursula.stream<number>("a/b");
  await assert.rejects(stream.append(1, { ifMatch: "1" }), {
    code: "offset_mismatch",
    maybeApplied: false,
    offset: "9",
  });
  await stream.append(2);
  assert.deepEqual(producersOf(requests), ["0.0", "0.0", "0.0"]);
});

Deno.test("a producer that the server doesn't know any more starts again", async () => {
  const { requests, ursula } = clientOf([
    stored(),
    failure(409, "producer_gap"),
    // No recovery has cut off data.
    found(),
    stored(),
  ]);
  const stream = ursula.stream<number>("a/b");
  await stream.append(1);
  await stream.append(2);
  assert.deepEqual(producersOf(requests), ["0.0", "0.1", "1.0"]);
});

Deno.test("appendBatch() repeats rejected requests, but not those that may be stored", async () => {
  const busy = failure(503, "overloaded");
  const refused = clientOf([found(), busy, stored()]);
  assert.deepEqual(await refused.ursula.stream("a/b").appendBatch([1]), [{ offset: "2" }]);
  const unsure = clientOf([found(), new TypeError("reset")]);
  const batch = unsure.ursula.stream("a/b").appendBatch([1]);
  await assert.rejects(batch, { code: "unreachable", maybeApplied: true });
});

Deno.test("appendBatch() returns which messages were stored", async () => {
  const { ursula } = clientOf([
    found(),
    failure(413, "batch_too_large"),
    stored(),
    failure(409, "stream_closed"),
  ]);
  await assert.rejects(ursula.stream("a/b").appendBatch([1, 2, 3]), (error: UrsulaError) => {
    assert.equal(error.code, "stream_closed");
    assert.equal(error.maybeApplied, true);
    const [first, second, ...rest] = error.results ?? [];
    assert.deepEqual(first, { offset: "2" });
    assert.equal((second as UrsulaError).code, "stream_closed");
    assert.deepEqual(rest, []);
    return true;
  });
});

Deno.test("a response of a proxy results in a clear error", async () => {
  const page = () => new Response("<h1>Bad Gateway</h1>", { status: 502 });
  const write = clientOf([page()], { retryMs: 0 });
  await assert.rejects(write.ursula.bucket("a").create(), {
    code: "unexpected_response",
    status: 502,
    maybeApplied: true,
  });
  const read = clientOf([new Response("<h1>Welcome</h1>")]);
  await assert.rejects(Array.fromAsync(read.ursula.stream("a/b").open()), {
    code: "unexpected_response",
    maybeApplied: false,
  });
});

Deno.test("a login page of a network isn't accepted as a response", async () => {
  const page = () => new Response("<h1>Log in</h1>", { headers: { "content-type": "text/html" } });
  const { ursula } = clientOf([page(), found(), page(), stored()]);
  const stream = ursula.stream<number>("a/b");
  await assert.rejects(stream.info(), { code: "unexpected_response", status: 200 });
  await stream.info();
  // The client has already had a response of the server, so it tries again.
  assert.deepEqual(await stream.append(1), { offset: "2" });
});

Deno.test("an append is repeated if its response ends within the headers", async () => {
  // Chromium passes such a response on.
  const { requests, ursula } = clientOf([new Response(null, { status: 204 }), stored()]);
  assert.deepEqual(await ursula.stream<number>("a/b").append(1), { offset: "2" });
  assert.deepEqual(producersOf(requests), ["0.0", "0.0"]);
});

Deno.test("a request is repeated if the body of its error breaks off", async () => {
  using time = new VirtualTime();
  const reset = { pull: () => Promise.reject(new TypeError("reset")) };
  for (const source of [reset, {}]) {
    const cut = new Response(new ReadableStream(source), { status: 412 });
    const { ursula } = clientOf([cut, failure(412, "incarnation_mismatch")], { retryMs: 30_000 });
    const read = Array.fromAsync(ursula.stream("a/b").open());
    await assert.rejects(time.until(read), { code: "incarnation_mismatch" });
  }
});

Deno.test("a read is repeated once after an error without a body", async () => {
  // In Chromium, a response that ends within its headers looks like this.
  const empty = () => new Response("", { status: 412 });
  const codeAfter = (...responses: Response[]) =>
    Array.fromAsync(clientOf(responses).ursula.stream("a/b").open()).catch(({ code }) => code);
  const whole = failure(412, "incarnation_mismatch");
  assert.equal(await codeAfter(empty(), whole), "incarnation_mismatch");
  assert.equal(await codeAfter(empty(), empty(), found()), "unexpected_response");
});

Deno.test("an append that a redirect has turned into a read isn't stored", async () => {
  const moved = new Response("[]", { headers: { ...JSON_STREAM, etag: '"1"' } });
  Object.defineProperties(moved, { redirected: { value: true }, url: { value: "https://one/" } });
  const { ursula } = clientOf([moved], { retryMs: 0 });
  await assert.rejects(ursula.stream<number>("a/b").append(1), {
    code: "unexpected_response",
    message: "POST https://one/: unexpected response with status 200",
  });
});

Deno.test("names that would change in a URL are rejected", () => {
  const { ursula } = clientOf([]);
  for (const name of ["", "a//b", "a/../b", "a/.", "/a", "a/"]) {
    assert.throws(() => ursula.stream(name), TypeError, name);
  }
});

Deno.test("text that doesn't fit into a header is rejected at once", async () => {
  const { requests, ursula } = clientOf([found()]);
  await assert.rejects(ursula.stream("a/b").append("x", { seq: "日本" }), TypeError);
  assert.ok(requests.every(({ method }) => method !== "POST"));
});

Deno.test("requests have the current token", async () => {
  const tokens = ["first", "second"];
  const seen: (string | null)[] = [];
  const ursula = new Ursula("http://one/prefix/", {
    token: () => Promise.resolve(tokens.shift() ?? ""),
    fetch: (url, init) => {
      assert.equal(url, "http://one/prefix/v1/stream/a/%C3%A4%20b?offset=now");
      seen.push(new Headers(init?.headers).get("authorization"));
      return Promise.resolve(found());
    },
  });
  await ursula.stream("a/ä b").info();
  await ursula.stream("a/ä b").info();
  assert.deepEqual(seen, ["Bearer first", "Bearer second"]);
});

Deno.test("the error of an append in several parts says whether some of it was stored", async () => {
  const { requests, ursula } = clientOf([
    new Response(null, { headers: { ...JSON_STREAM, "content-type": "text/plain" } }),
    failure(413, "payload_too_large"),
    stored(),
    failure(409, "stream_closed"),
  ]);
  const append = ursula.stream<Uint8Array>("a/b", { whole: false }).append("abcd");
  await assert.rejects(append, { code: "stream_closed", maybeApplied: true });
  const bodies = await Promise.all(requests.slice(1).map((request) => request.text()));
  assert.deepEqual(bodies, ["abcd", "ab", "cd"]);
});

Deno.test("info() returns why the server rejects it", async () => {
  const { ursula } = clientOf([new Response(null, { status: 403 }), failure(403, "forbidden")]);
  await assert.rejects(ursula.stream("a/b").info(), { code: "forbidden" });
});

Deno.test("the server rejects an empty file", async () => {
  const { ursula } = clientOf([
    new Response(null, { headers: { ...JSON_STREAM, "content-type": "text/plain" } }),
    failure(400, "empty_body"),
  ]);
  const append = ursula.stream<Uint8Array>("a/b").append(new Blob([]));
  await assert.rejects(append, { code: "empty_body", maybeApplied: false });
});

Deno.test("reads only have headers that need no preflight", async () => {
  const page = (messages: number[], offset: string) =>
    Response.json(messages, {
      headers: { "stream-next-offset": offset, "stream-incarnation": "7" },
    });
  const { requests, ursula } = clientOf([page([1], "2"), page([2], "4")]);
  for await (const message of ursula.stream("a/b").open()) if (message === 2) break;
  assert.deepEqual(requests.flatMap(({ headers }) => [...headers.keys()]), []);
  const [first, second] = requests.map(({ url }) => new URL(url).searchParams);
  assert.equal(first?.get("incarnation"), null);
  assert.equal(second?.get("incarnation"), "7");
});
