/** Every error has the format, code and status of the table. */

import assert from "node:assert/strict";
import { type Answer, fresh, freshBucket, serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { batchOf } from "../../fixtures/batch.ts";
import type { ErrorCode } from "../../../protocol/errors.ts";

const api = serve();
const TEXT = "text/plain";
const JSON_TYPE = "application/json";
const PRODUCER = { "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" };

type Row = readonly [code: ErrorCode, what: string, provoke: () => Promise<Answer>];

const ROWS: readonly Row[] = [
  ["invalid_path", "empty segment", () => api.get("/v1/stream/a//b")],
  ["path_too_long", "1025 bytes", () => api.get(`/v1/stream/bucket/${"a".repeat(1018)}`)],
  ["invalid_bucket_id", "upper case", () => api.send("PUT", "/UPPER")],
  ["reserved_name", "__", () => api.send("PUT", "/__mine")],
  ["invalid_query", "broken escape", async () => api.get(`${await stream()}?offset=%zz`)],
  ["repeated_parameter", "two offsets", async () => api.get(`${await stream()}?offset=0&offset=1`)],
  ["invalid_offset", "letters", async () => api.get(`${await stream()}?offset=abc`)],
  ["offset_required", "long-poll", async () => api.get(`${await stream()}?live=long-poll`)],
  ["offset_required", "sse", async () => api.get(`${await stream()}?live=sse`)],
  ["invalid_live", "unknown mode", async () => api.get(`${await stream()}?offset=0&live=maybe`)],
  [
    "invalid_timeout",
    "too long",
    async () => api.get(`${await stream()}?offset=0&live=long-poll&timeout_ms=60001`),
  ],
  ["invalid_max_bytes", "zero", async () => api.get(`${await stream()}?max_bytes=0`)],
  ["invalid_max_bytes", "other spelling", async () => api.get(`${await stream()}?max-bytes=x`)],
  ["invalid_last", "zero", async () => api.get(`${await stream()}?last=0`)],
  ["invalid_since", "letters", async () => api.get(`${await stream()}?since=x`)],
  ["invalid_until", "without last", async () => api.get(`${await stream()}?until=0`)],
  ["invalid_limit", "zero", () => api.get("/?limit=0")],
  [
    "header_too_long",
    "producer id",
    () => post({ ...PRODUCER, "producer-id": "p".repeat(257) }),
  ],
  ["header_too_long", "stream seq", () => post({ "stream-seq": "s".repeat(257) })],
  ["invalid_stream_seq", "empty", () => post({ "stream-seq": "" })],
  [
    "missing_content_type",
    "append",
    async () => api.post(await stream(), undefined, new Uint8Array([1])),
  ],
  ["batch_empty", "no body", () => batch([])],
  ["batch_item_empty", "a zero length", () => batch([""])],
  ["batch_truncated", "an end missing", () => batch(["abc"], {}, -1)],
  ["batch_header_not_allowed", "Stream-Seq", () => batch(["abc"], { "stream-seq": "1" })],
  ["batch_too_large", "513 items", () => batch(Array.from({ length: 513 }, () => "x"))],
  [
    "too_many_messages",
    "four million, and some",
    async () => api.post(await api.create(JSON_TYPE), JSON_TYPE, `[${"0,".repeat(2 ** 22)}0]`),
  ],
  ["invalid_content_type", "create", () => api.put(fresh(), "nonsense")],
  ["invalid_ttl", "sign", () => api.put(fresh(), TEXT, "", { "stream-ttl": "+1" })],
  ["invalid_ttl", "leading zero", () => api.put(fresh(), TEXT, "", { "stream-ttl": "01" })],
  [
    "invalid_expires_at",
    "words",
    () => api.put(fresh(), TEXT, "", { "stream-expires-at": "tomorrow" }),
  ],
  [
    "ttl_and_expires_at",
    "both",
    () =>
      api.put(fresh(), TEXT, "", {
        "stream-ttl": "1",
        "stream-expires-at": "2099-01-01T00:00:00Z",
      }),
  ],
  ["invalid_producer", "one of three", () => post({ "producer-id": "p" })],
  ["invalid_if_match", "word", () => post({ "if-match": "tail" })],
  ["invalid_fork", "offset alone", () => api.put(fresh(), TEXT, "", { "stream-fork-offset": "0" })],
  [
    "invalid_offset",
    "fork offset",
    async () =>
      api.put(fresh(), TEXT, "", {
        "stream-forked-from": await stream(),
        "stream-fork-offset": "x",
      }),
  ],
  ["empty_body", "append", async () => api.post(await stream(), TEXT, "")],
  ["invalid_json", "append", async () => api.post(await api.create(JSON_TYPE), JSON_TYPE, "{")],
  ["invalid_json", "create", () => api.put(fresh(), JSON_TYPE, "{")],
  [
    "empty_json_array",
    "append",
    async () => api.post(await api.create(JSON_TYPE), JSON_TYPE, "[]"),
  ],
  ["not_found", "no such route", () => api.get("/some/path/that/is/none")],
  ["body_encoded", "append", () => post({ "content-encoding": "gzip" })],
  [
    "body_encoded",
    "create",
    () => api.put(fresh(), TEXT, "x", { "content-encoding": "gzip, br" }),
  ],
  ["body_encoded", "append batch", () => batch(["abc"], { "content-encoding": "zstd" })],
  ["body_encoded", "snapshot", async () => {
    const bucket = freshBucket();
    await api.put(`/v1/stream/${bucket}/s`, TEXT);
    const path = `/${bucket}/s/snapshot/${"0".repeat(20)}`;
    return api.put(path, TEXT, "x", { "content-encoding": "gzip" });
  }],
  ["method_not_allowed", "PROPFIND", async () => api.send("PROPFIND", await stream())],
  ["bucket_not_found", "describe", () => api.get(`/${freshBucket()}`)],
  ["bucket_not_empty", "delete", async () => {
    const bucket = freshBucket();
    await api.put(`/v1/stream/${bucket}/s`, TEXT);
    return api.delete(`/${bucket}`);
  }],
  ["stream_not_found", "read", () => api.get(fresh())],
  ["stream_not_found", "append", () => api.post(fresh(), TEXT, "x")],
  ["stream_not_found", "delete", () => api.delete(fresh())],
  ["stream_not_found", "long-poll", () => api.get(`${fresh()}?offset=0&live=long-poll`)],
  ["stream_not_found", "sse", () => api.get(`${fresh()}?offset=0&live=sse`)],
  ["stream_gone", "read", async () => api.get(await softDeleted())],
  ["stream_gone", "append", async () => api.post(await softDeleted(), TEXT, "x")],
  ["stream_gone", "delete", async () => api.delete(await softDeleted())],
  ["stream_exists", "other type", async () => api.put(await stream(), "text/html")],
  [
    "stream_exists",
    "other ttl",
    async () => api.put(await stream(), TEXT, "", { "stream-ttl": "9" }),
  ],
  ["stream_exists", "soft-deleted", async () => api.put(await softDeleted(), TEXT)],
  ["incarnation_mismatch", "append", () => post({ "stream-incarnation": "x" })],
  [
    "stream_closed",
    "append",
    async () => api.post(await api.create(TEXT, "a", { "stream-closed": "true" }), TEXT, "x"),
  ],
  ["producer_epoch_stale", "append", async () => {
    const path = await stream();
    await api.append(path, TEXT, "x", { ...PRODUCER, "producer-epoch": "3" });
    return api.post(path, TEXT, "x", PRODUCER);
  }],
  ["producer_epoch_start", "append", async () => {
    const path = await stream();
    await api.append(path, TEXT, "x", PRODUCER);
    return api.post(path, TEXT, "x", { ...PRODUCER, "producer-epoch": "1", "producer-seq": "1" });
  }],
  ["producer_gap", "append", async () => {
    const path = await stream();
    await api.append(path, TEXT, "x", PRODUCER);
    return api.post(path, TEXT, "x", { ...PRODUCER, "producer-seq": "5" });
  }],
  ["content_type_mismatch", "append", async () => api.post(await stream(), "text/html", "x")],
  ["offset_mismatch", "append", () => post({ "if-match": "99" })],
  [
    "precondition_failed",
    "create",
    async () => api.put(await stream(), TEXT, "", { "if-none-match": "*" }),
  ],
  ["stream_seq_conflict", "append", async () => {
    const path = await stream();
    await api.append(path, TEXT, "x", { "stream-seq": "b" });
    return api.post(path, TEXT, "x", { "stream-seq": "b" });
  }],
  [
    "offset_not_boundary",
    "read",
    async () => api.get(`${await api.create(JSON_TYPE, "[10,20]")}?offset=1`),
  ],
  ["offset_beyond_tail", "read", async () => api.get(`${await stream()}?offset=99`)],
  ["fork_source_not_found", "create", () => fork(fresh())],
  ["fork_source_gone", "create", async () => fork(await softDeleted())],
  [
    "fork_offset_beyond_tail",
    "create",
    async () => fork(await stream(), { "stream-fork-offset": "99" }),
  ],
  [
    "fork_sub_offset_invalid",
    "create",
    async () => fork(await stream(), { "stream-fork-offset": "0", "stream-fork-sub-offset": "99" }),
  ],
];

for (const [code, what, provoke] of ROWS) {
  Deno.test(`${code} has the status of the error table: ${what}`, async () => {
    const answer = await provoke();
    assertError(answer, code);
    assert.equal(answer.headers.get("x-content-type-options"), "nosniff");
    const { error } = JSON.parse(answer.text);
    assert.deepEqual(Object.keys(JSON.parse(answer.text)), ["error"]);
    assert.deepEqual(Object.keys(error).sort(), ["code", "message"]);
    assert.match(error.code, /^[a-z][a-z0-9_]*$/);
  });
}

Deno.test("error messages never contain data of clients or streams", async () => {
  const secret = "s3cr3t-b0dy";
  const path = await api.create(JSON_TYPE, JSON.stringify([secret]));
  const answers = [
    await api.post(path, JSON_TYPE, `{"${secret}":`),
    await api.post(path, secret, "x"),
    await api.get(`${path}?offset=${secret}`),
    await api.post(path, JSON_TYPE, "1", { "producer-id": secret }),
    await api.post(path, "text/plain", secret),
  ];
  for (const answer of answers) {
    assert.ok(answer.status >= 400);
    assert.ok(!answer.text.includes(secret), answer.text);
  }
});

Deno.test("a content type must be type/subtype, with or without parameters", async () => {
  for (const type of ["application/vnd.a+json", "text/plain;charset=utf-8", "A/b ; c=d"]) {
    for (let time = 0; time < 2; time++) assertStatus(await api.put(fresh(), type), 201, type);
  }
  const wrong = ["text", "/", "text/", "/plain", "text/plain/x", "te xt/plain", "text/plain x"];
  const path = await stream();
  for (const type of [...wrong, `text/${"x".repeat(512)}`, "text/plän"]) {
    for (let time = 0; time < 2; time++) {
      assertError(await api.put(fresh(), type), "invalid_content_type", type);
      assertError(await api.post(path, type, "x"), "invalid_content_type", type);
    }
  }
});

Deno.test("errors of HEAD requests have no body", async () => {
  for (const [path, status] of [[fresh(), 404], [await softDeleted(), 410]] as const) {
    const answer = await api.head(path);
    assert.equal(answer.status, status);
    assert.equal(answer.text, "");
  }
});

Deno.test("the error of a create or append contains the wrong header and its limit", async () => {
  const rows: [method: string, headers: Record<string, string>, message: RegExp][] = [
    [
      "PUT",
      { "stream-ttl": "3155760001" },
      /^Stream-TTL is 3155760001 seconds; the most is 3155760000$/,
    ],
    [
      "PUT",
      { "stream-ttl": "9".repeat(20) },
      /^Stream-TTL is 9{20} seconds; the most is 3155760000$/,
    ],
    ["PUT", { "stream-ttl": "-5" }, /^Stream-TTL is not valid: send a whole number of seconds/],
    [
      "PUT",
      { "content-type": "text/" + "x".repeat(600) },
      /^Content-Type has 605 bytes; the most is 512$/,
    ],
    [
      "POST",
      { "content-type": "text/" + "x".repeat(600) },
      /^Content-Type has 605 bytes; the most is 512$/,
    ],
    ["PUT", { "stream-fork-offset": "0" }, /need Stream-Forked-From$/],
    ["PUT", { "stream-forked-from": "nowhere" }, /^Stream-Forked-From is not valid/],
    [
      "PUT",
      { "stream-forked-from": "/v1/stream/a", "stream-fork-offset": "now" },
      /^Stream-Fork-Offset is not valid/,
    ],
    [
      "PUT",
      { "stream-forked-from": "/v1/stream/a", "stream-fork-sub-offset": "1" },
      /^Stream-Fork-Sub-Offset needs Stream-Fork-Offset$/,
    ],
    [
      "PUT",
      { "stream-forked-from": "/v1/stream/a", "stream-fork-sub-offset": "x" },
      /^Stream-Fork-Sub-Offset is not valid: send a whole number$/,
    ],
    [
      "POST",
      { "stream-seq": "s".repeat(257) },
      /^Stream-Seq has 257 bytes; the most is 256 \(--max-stream-seq-bytes\)$/,
    ],
    [
      "POST",
      { "producer-id": "p".repeat(300), "producer-epoch": "0", "producer-seq": "0" },
      /^Producer-Id has 300 bytes; the most is 256 \(--max-producer-id-bytes\)$/,
    ],
  ];
  for (const [method, headers, message] of rows) {
    const parts = { body: "x", headers: { "content-type": TEXT, ...headers } };
    const answer = await api.send(method, fresh(), parts);
    assertStatus(answer, 400);
    assert.match(JSON.parse(answer.text).error.message, message);
  }
});

Deno.test("the error for a path of the other address names that address", async () => {
  const answer = await api.send("POST", "/__ursula/raft/0/snapshot");
  assertError(answer, "not_found");
  assert.match(answer.text, /--admin-listen/);
  assert.match((await api.get("/demo/a/b/c/d")).text, /"there is nothing at this path"/);
});

function stream(): Promise<string> {
  return api.create(TEXT, "abc");
}

async function post(headers: Record<string, string>): Promise<Answer> {
  return await api.post(await stream(), TEXT, "x", headers);
}

async function batch(
  items: readonly string[],
  headers: Record<string, string> = {},
  end?: number,
): Promise<Answer> {
  const path = (await stream()).replace("/stream/", "/append-batch/");
  return await api.post(path, TEXT, batchOf(items).slice(0, end), headers);
}

function fork(source: string, headers: Record<string, string> = {}): Promise<Answer> {
  return api.put(fresh(), undefined, undefined, { "stream-forked-from": source, ...headers });
}

async function softDeleted(): Promise<string> {
  const path = await stream();
  await fork(path);
  await api.delete(path);
  return path;
}
