/** Tokens with permissions for streams, on a node with simulated time. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type GivenPlane, givenPlane } from "../../fixtures/plane.ts";
import { authFileOf, bearer, tokenOf } from "../../fixtures/tokens.ts";

const TEXT = { "content-type": "text/plain" };
const JSON_TYPE = { "content-type": "application/json" };
const TOKENS = {
  all: { scopes: ["read", "write", "admin"], buckets: ["*"] },
  page: { streams: { "chats/1/**": ["read"], "chats/1/input": ["append"] } },
  stop: { streams: { "chats/1/output": ["close"] } },
  maker: { streams: { "chats/**": ["create"], "made/*": ["create", "append", "close"] } },
  worker: { streams: { "jobs/*": ["read", "subscribe"], "wakes": ["append"] } },
  notes: { streams: { "*/notes": ["read", "create"] } },
  narrow: { scopes: ["read"], buckets: ["chats"], streams: { "**": ["read", "append"] } },
};

type Ask = (
  token: string,
  method: string,
  path: string,
  body?: string,
  headers?: Record<string, string>,
) => Promise<string>;

/** Runs a test. Responses are shown as status and body. */
async function given(work: (ask: Ask, plane: GivenPlane) => Promise<void>): Promise<void> {
  const plane = await givenPlane({}, {}, undefined, authFileOf(TOKENS));
  await work(async (token, method, path, body, headers = TEXT) => {
    const response = await plane.ask(method, path, body, { ...headers, ...bearer(token) });
    const text = await plane.clock.until(response.text());
    const shown = response.status >= 400 ? JSON.parse(text).error.message : text;
    return `${response.status} ${shown}`.trim();
  }, plane);
  assert.deepEqual(plane.errors, []);
  await plane.close();
}

const LACKS = "403 the access token lacks the permission";

Deno.test("a page can only read and write its own chat", () =>
  given(async (ask) => {
    for (const path of ["1/output", "1/input", "2/output"]) {
      assert.equal(await ask("all", "PUT", `/v1/stream/chats/${path}`, "hello"), "201");
    }
    await ask("all", "PUT", "/v1/stream/secret/1");
    assert.equal(await ask("page", "GET", "/v1/stream/chats/1/output"), "200 hello");
    assert.equal(await ask("page", "POST", "/v1/stream/chats/1/input", "x"), "204");
    const refused = [
      ["POST", "chats/1/output", "append or close"],
      ["GET", "chats/2/output", "read"],
      ["GET", "chats/none", "read"],
      ["DELETE", "chats/1/input", "delete"],
    ] as const;
    for (const [method, path, permission] of refused) {
      const body = method === "POST" ? "x" : undefined;
      const answer = await ask("page", method, `/v1/stream/${path}`, body);
      assert.equal(answer, `${LACKS} ${permission} for this stream`);
    }
    const { streams } = JSON.parse((await ask("page", "GET", "/chats/streams")).slice(4));
    const ids = streams.map(({ stream_id }: { stream_id: string }) => stream_id);
    assert.deepEqual(ids, ["1/input", "1/output"]);
    const other = JSON.parse((await ask("page", "GET", "/chats/streams?prefix=2")).slice(4));
    assert.equal(other.stream_count, 0);
    const { buckets } = JSON.parse((await ask("page", "GET", "/")).slice(4));
    assert.deepEqual(buckets, [{ bucket_id: "chats" }]);
    for (const bucket of ["secret", "missing"]) {
      const answer = await ask("page", "GET", `/${bucket}/streams`);
      assert.equal(answer, "403 the access token names no streams of this bucket");
      assert.match(await ask("notes", "GET", `/${bucket}/streams`), /^403/);
    }
    assert.equal(await ask("page", "GET", "/chats"), `${LACKS} read for all streams of the bucket`);
    assert.equal(await ask("page", "GET", "/metrics"), `${LACKS} read for all streams`);
  }));

Deno.test("a stop button closes a stream, and can't write a last message", () =>
  given(async (ask) => {
    const path = "/v1/stream/chats/1/output";
    await ask("all", "PUT", path, "hello");
    const close = { ...TEXT, "stream-closed": "true" };
    const lacks = `${LACKS} append for this stream`;
    assert.equal(await ask("stop", "POST", path, "bye", close), lacks);
    assert.equal(await ask("stop", "POST", path, "bye"), lacks);
    // The position of an input belongs to its answers.
    const answers = { ...close, "stream-input": "chats/1/input -1 5~a.1" };
    assert.equal(await ask("stop", "POST", path, undefined, answers), lacks);
    assert.equal(await ask("stop", "POST", path, undefined, close), "204");
    const input = "/v1/stream/chats/1/input";
    await ask("all", "PUT", input);
    assert.equal(await ask("page", "POST", input, "x", close), `${LACKS} close for this stream`);
  }));

Deno.test("creating a stream with messages or a source needs permission for both", () =>
  given(async (ask) => {
    await ask("all", "PUT", "/v1/stream/secret/1", "hidden");
    const fork = (from: string) => ({ ...TEXT, "stream-forked-from": from });
    assert.equal(await ask("maker", "PUT", "/v1/stream/chats/3"), "201", "with its bucket");
    assert.equal(
      await ask("maker", "PUT", "/v1/stream/chats/4", "x"),
      `${LACKS} append for this stream`,
    );
    const producer = { "producer-id": "p", "producer-epoch": "1", "producer-seq": "0" };
    const replaces = { ...TEXT, ...producer, "stream-replace": "true" };
    assert.equal(
      await ask("maker", "PUT", "/v1/stream/chats/3", undefined, replaces),
      `${LACKS} append for this stream`,
    );
    await ask("all", "PUT", "/v1/stream/made/3", "of somebody else");
    assert.equal(
      await ask("maker", "PUT", "/v1/stream/made/3", undefined, replaces),
      `${LACKS} delete for this stream`,
    );
    const closed = { ...TEXT, "stream-closed": "true" };
    assert.match(
      await ask("maker", "PUT", "/v1/stream/chats/4", undefined, closed),
      /permission close/,
    );
    assert.equal(await ask("maker", "PUT", "/v1/stream/made/1", "x", closed), "201");
    assert.match(
      await ask("maker", "PUT", "/v1/stream/made/2", undefined, fork("/secret/1")),
      /permission read/,
    );
    assert.match(
      await ask("maker", "PUT", "/made"),
      /permission manage for all streams of the bucket/,
    );
    assert.equal(await ask("notes", "PUT", "/v1/stream/bob/notes"), "201");
    assert.match(await ask("notes", "PUT", "/v1/stream/bob/other"), /permission create/);
  }));

Deno.test("a subscription needs permission for everything that its pattern can match", () =>
  given(async (ask) => {
    for (const path of ["wakes", "jobs/1"]) {
      await ask("all", "PUT", `/v1/stream/${path}`, undefined, JSON_TYPE);
    }
    const put = (pattern: string, wake_stream = "wakes") =>
      ask(
        "worker",
        "PUT",
        "/v1/stream/__ds/subscriptions/w",
        JSON.stringify({ type: "pull-wake", pattern, wake_stream }),
        JSON_TYPE,
      );
    for (const pattern of ["**", "jobs/**", "*/1", "other/*"]) {
      assert.match(await put(pattern), /^403 .*subscribe for all streams of the subscription/);
    }
    assert.match(await put("jobs/*", "jobs/wakes"), /^403 .*permission append/);
    assert.match(await put("jobs/*"), /^201/);
    const list = async (token: string) => {
      const answer = await ask(token, "GET", "/v1/stream/__ds/subscriptions");
      return JSON.parse(answer.slice(4)).subscriptions;
    };
    const named = { type: "pull-wake", streams: ["jobs/1", "chats/1"], wake_stream: "wakes" };
    await ask("all", "PUT", "/v1/stream/__ds/subscriptions/x", JSON.stringify(named), JSON_TYPE);
    const [own, ...others] = await list("worker");
    const hash = createHash("sha256").update(tokenOf("worker")).digest("hex").slice(0, 8);
    assert.equal(own.creator, `worker ${hash}`);
    assert.deepEqual([own.id, own.pattern, own.wake_stream], ["w", "jobs/*", "wakes"]);
    assert.deepEqual(others, []);
    assert.deepEqual(await list("page"), []);
    assert.deepEqual((await list("all")).map(({ id }: { id: string }) => id), ["w", "x"]);
    const path = "/v1/stream/__ds/subscriptions/w";
    assert.match(await ask("worker", "GET", path), /^200/);
    assert.match(await ask("page", "GET", path), /^403/);
    assert.match(await ask("page", "DELETE", path), /^403/);
  }));

Deno.test("scopes and buckets also limit tokens with permissions for streams", () =>
  given(async (ask) => {
    await ask("all", "PUT", "/v1/stream/chats/1", "hello");
    await ask("all", "PUT", "/v1/stream/other/1", "hello");
    assert.equal(await ask("narrow", "GET", "/v1/stream/chats/1"), "200 hello");
    assert.equal(
      await ask("narrow", "GET", "/v1/stream/other/1"),
      "403 the access token does not cover the bucket other",
    );
    assert.equal(
      await ask("narrow", "POST", "/v1/stream/chats/1", "x"),
      "403 the access token lacks the scope write",
    );
  }));

Deno.test("responses to signed URLs stay out of caches, and the URLs out of logs", async () => {
  const plane = await givenPlane({ logRequests: true }, {}, undefined, authFileOf(TOKENS));
  const path = "/v1/stream/chats/1";
  await plane.ask("PUT", path, "hello", { ...TEXT, ...bearer("all") });
  for (const [headers, status] of [[bearer("all"), 200], [{}, 401]] as const) {
    for (const query of ["?token=a.b.c&max_bytes=2", "?token=a.b.c&offset=-1&live=sse"]) {
      const response = await plane.ask("GET", path + query, undefined, headers);
      assert.equal(response.status, status);
      assert.match(response.headers.get("cache-control") ?? "", /^no-store/);
      assert.equal(response.headers.get("referrer-policy"), "no-referrer");
      await response.body?.cancel();
    }
  }
  await plane.close();
  assert.ok(plane.requests.length >= 3);
  assert.doesNotMatch(JSON.stringify(plane.requests), /a\.b\.c/);
});

Deno.test("a listing only names the source of a fork to those who can read it", () =>
  given(async (ask) => {
    await ask("all", "PUT", "/v1/stream/chats/2/output", "hello");
    const fork = { "stream-forked-from": "/v1/stream/chats/2/output" };
    assert.equal(await ask("all", "PUT", "/v1/stream/chats/1/copy", undefined, fork), "201");
    const originFor = async (token: string) => {
      const [stream] = JSON.parse((await ask(token, "GET", "/chats/streams")).slice(4)).streams;
      return [stream.stream_id, stream.forked_from, stream.fork_offset];
    };
    assert.deepEqual(await originFor("all"), ["1/copy", "chats/2/output", 5]);
    assert.deepEqual(await originFor("page"), ["1/copy", undefined, undefined]);
  }));

Deno.test("a token has the same permissions below /v1/state", () =>
  given(async (ask) => {
    for (const id of [1, 2]) await ask("all", "PUT", `/v1/state/chats/${id}/output`, "hello");
    assert.equal(await ask("page", "GET", "/v1/state/chats/1/output"), "200 hello");
    for (const method of ["GET", "PUT", "POST", "PATCH", "DELETE"]) {
      assert.match(await ask("page", method, "/v1/state/chats/2/output"), /^403/);
    }
    const fork = { "stream-forked-from": "/v1/state/chats/2/output" };
    assert.match(await ask("maker", "PUT", "/v1/state/made/1", undefined, fork), /^403/);
  }));
