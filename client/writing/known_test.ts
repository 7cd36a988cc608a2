/** A new `Stream` object for each append. */

import assert from "node:assert/strict";
import { failure, found, stored } from "../../tests/client/answers.ts";
import { type Behavior, collectingClient, type Seen } from "../../tests/client/multi_writes.ts";

type Respond = NonNullable<Behavior["respond"]>;

function given(respond: Respond = stored) {
  const behavior = { respond };
  return { ...collectingClient(behavior, { collect: false, retryMs: 0 }), behavior };
}

/** Each request as `HEAD`, or as its producer by number, with epoch and sequence. */
function stampsOf(seen: readonly Seen[]): string[] {
  const items = seen.flatMap(({ items }) => items);
  const ids = [...new Set(items.flatMap(({ headers }) => headers["producer-id"] ?? []))];
  return items.map(({ method, headers: { "producer-id": id, ...headers } }) =>
    id ? `p${ids.indexOf(id)} ${headers["producer-epoch"]}.${headers["producer-seq"]}` : method
  );
}

/** Responds like a stream of this type. */
function streamOf(type: string): Respond {
  return ({ method, headers }) => {
    if (method === "HEAD") {
      return new Response(null, { headers: { "content-type": type, "stream-next-offset": "1" } });
    }
    return headers["content-type"] === type ? stored() : failure(409, "content_type_mismatch");
  };
}

Deno.test("each append takes one request, and all use the same producer", async () => {
  const { ursula, seen } = given();
  for (const message of [{ a: 1 }, 2, "three"]) await ursula.stream("a/b").append(message);
  assert.deepEqual(stampsOf(seen), ["p0 0.0", "p0 0.1", "p0 0.2"]);
});

Deno.test("objects that append at the same time have their own producers and errors", async () => {
  const { ursula, seen } = given(({ body }) => body[0] === 0x31 ? failure(403, "no") : stored());
  for (let round = 0; round < 2; round++) {
    const results = await Promise.allSettled([1, 2].map((n) => ursula.stream("a/b").append(n)));
    assert.deepEqual(results.map(({ status }) => status), ["rejected", "fulfilled"]);
  }
  assert.deepEqual(
    new Set(stampsOf(seen).map((stamp) => stamp.slice(0, 2))),
    new Set(["p0", "p1"]),
  );
});

Deno.test("after an unknown outcome, an object keeps its producer until its next append", async () => {
  const { ursula, seen, behavior } = given(() => failure(503, "outcome_unknown"));
  const stream = ursula.stream("a/b");
  await assert.rejects(stream.append(1), { maybeApplied: true });
  behavior.respond = stored;
  await ursula.stream("a/b").append(2);
  await stream.append(3);
  assert.deepEqual(stampsOf(seen), ["p0 0.0", "p1 0.0", "p0 1.0"]);
});

Deno.test("an object learns of a recovery, even if another one has met it first", async () => {
  const { ursula, behavior } = given();
  const stream = ursula.stream("a/b");
  await stream.append(1);
  behavior.respond = ({ method, headers }) => {
    if (method !== "HEAD") {
      return headers["producer-epoch"] === "0" ? failure(409, "producer_gap") : stored();
    }
    const response = found();
    response.headers.set("stream-truncated-offset", "0");
    return response;
  };
  await ursula.stream("a/b").append(2);
  await assert.rejects(stream.append(3), { code: "stream_truncated" });
  await stream.append(3);
});

Deno.test("the content type is requested once, and again if it turns out wrong", async () => {
  const { ursula, seen, behavior } = given(streamOf("text/plain"));
  for (const text of ["a", "b"]) await ursula.stream("a/b").append(text);
  behavior.respond = streamOf("application/json");
  for (const text of ["c", "d"]) await ursula.stream("a/b").append(text);
  const sent = seen.flatMap(({ items }) => items).map(({ body }) => new TextDecoder().decode(body));
  assert.deepEqual(sent, ["", "a", "b", "c", "", '"c"', '"d"']);
});

Deno.test("a value fails with a TypeError in a stream of text, and stops no other message", async () => {
  const { ursula, seen } = given(streamOf("text/plain"));
  const stream = ursula.stream("a/b");
  await Promise.all([assert.rejects(stream.append({ a: 1 }), TypeError), stream.append("b")]);
  assert.equal(new TextDecoder().decode(seen.at(-1)?.items[0]?.body), "b");
});

Deno.test("a source never relies on a remembered content type", async () => {
  const { ursula, seen, behavior } = given(streamOf("text/plain"));
  await ursula.stream("a/b").append("a");
  behavior.respond = streamOf("application/json");
  await ursula.stream("a/b").append(ReadableStream.from(["b"]));
  assert.equal(new TextDecoder().decode(seen.at(-1)?.items[0]?.body), '"b"');
});
