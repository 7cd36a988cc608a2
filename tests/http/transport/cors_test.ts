import assert from "node:assert/strict";
import { fresh, serve } from "../client.ts";
import { assertStatus } from "../expect.ts";
import { EventReader } from "../sse.ts";
import { TestFile } from "../test_file.ts";

const api = serve();
const file = new TestFile();
const off = file.serve("--cors-origin", "off");
const listed = file.serve("--cors-origin", "https://app.example,https://b.example");
const ORIGIN = { origin: "http://localhost:5173" };

/** Headers that a web page must be able to read. */
const EXPOSED = [
  "stream-next-offset",
  "stream-cursor",
  "stream-up-to-date",
  "stream-closed",
  "stream-incarnation",
  "stream-earliest-offset",
  "stream-ttl",
  "stream-expires-at",
  "stream-sse-data-encoding",
  "producer-epoch",
  "producer-seq",
  "producer-expected-seq",
  "producer-received-seq",
  "etag",
  "location",
  "retry-after",
];

/** Headers that a page must be able to send. */
const SENT = [
  "content-type",
  "stream-seq",
  "stream-ttl",
  "stream-expires-at",
  "stream-closed",
  "stream-forked-from",
  "stream-fork-offset",
  "stream-fork-sub-offset",
  "stream-incarnation",
  "producer-id",
  "producer-epoch",
  "producer-seq",
  "if-match",
  "if-none-match",
  "authorization",
];

file.test("a preflight allows every method and header of the protocol", async () => {
  for (const path of [fresh(), "/some-bucket", "/some-bucket/streams", "/some-bucket/s", "/"]) {
    for (const method of ["GET", "HEAD", "PUT", "POST", "DELETE"]) {
      const answer = await api.send("OPTIONS", path, {
        headers: {
          ...ORIGIN,
          "access-control-request-method": method,
          "access-control-request-headers": SENT.join(","),
        },
      });
      assert.ok(answer.status === 204 || answer.status === 200, `${path} ${answer.status}`);
      assert.equal(answer.headers.get("access-control-allow-origin"), "*");
      assert.ok(
        names(answer.headers, "access-control-allow-methods").includes(method.toLowerCase()),
      );
      const allowed = names(answer.headers, "access-control-allow-headers");
      for (const name of SENT) assert.ok(allowed.includes(name), `${path} ${name}`);
      assert.equal(answer.text, "");
    }
  }
});

file.test("a preflight allows the headers of tracing tools, and is valid for a day", async () => {
  const allowed = async (asked?: string) => {
    const headers: Record<string, string> = { ...ORIGIN, "access-control-request-method": "PUT" };
    if (asked !== undefined) headers["access-control-request-headers"] = asked;
    const answer = await api.send("OPTIONS", fresh(), { headers });
    assert.equal(answer.headers.get("access-control-max-age"), "86400");
    return names(answer.headers, "access-control-allow-headers");
  };
  const always = await allowed();
  for (const name of ["traceparent", "tracestate", "baggage"]) assert.ok(always.includes(name));
  const asked = await allowed("X-Datadog-Trace-Id,content-type, sentry-trace");
  for (const name of ["x-datadog-trace-id", "sentry-trace"]) assert.ok(asked.includes(name), name);
  assert.equal(asked.filter((name) => name === "content-type").length, 1);
  assert.deepEqual(await allowed("a b, ,x:y"), always);
});

file.test("every response, including errors, allows the origin and exposes the protocol's headers", async () => {
  const path = await api.create("text/plain", "abc");
  const answers = {
    read: await api.get(path, ORIGIN),
    head: await api.head(path, ORIGIN),
    append: await api.post(path, "text/plain", "d", ORIGIN),
    create: await api.put(fresh(), "text/plain", "d", ORIGIN),
    missing: await api.get(fresh(), ORIGIN),
    malformed: await api.get(`${path}?offset=x`, ORIGIN),
    conflict: await api.post(path, "text/html", "d", ORIGIN),
    method: await api.send("PATCH", path, { headers: ORIGIN }),
    delete: await api.delete(path, ORIGIN),
    bucket: await api.send("PUT", "/cors-bucket", { headers: ORIGIN }),
    listing: await api.get("/cors-bucket/streams", ORIGIN),
    path: await api.get("/v1/stream//", ORIGIN),
  };
  for (const [what, { headers }] of Object.entries(answers)) {
    assert.equal(headers.get("access-control-allow-origin"), "*", what);
    const exposed = names(headers, "access-control-expose-headers");
    for (const name of EXPOSED) {
      assert.ok(exposed.includes(name), `${what} does not expose ${name}`);
    }
    assert.equal(headers.get("access-control-allow-credentials"), null, what);
  }
});

file.test("a 304 and live reads have the CORS headers", async () => {
  const path = await api.create("text/plain", "abc");
  const etag = (await api.get(path)).headers.get("etag") ?? "";
  const unchanged = await api.get(path, { ...ORIGIN, "if-none-match": etag });
  assertStatus(unchanged, 304);
  assert.equal(unchanged.headers.get("access-control-allow-origin"), "*");
  await using reader = await EventReader.open(`${api.url}${path}?offset=-1&live=sse`, ORIGIN);
  assert.equal(reader.response.headers.get("access-control-allow-origin"), "*");
  const polled = await api.get(`${path}?offset=0&live=long-poll`, ORIGIN);
  assert.equal(polled.headers.get("access-control-allow-origin"), "*");
});

file.test("--cors-origin off sends no CORS headers", async () => {
  const path = fresh();
  const answers = [
    await off.put(path, "text/plain", "a", ORIGIN),
    await off.get(path, ORIGIN),
    await off.get(fresh(), ORIGIN),
    await off.send("OPTIONS", path, {
      headers: { ...ORIGIN, "access-control-request-method": "PUT" },
    }),
  ];
  for (const { headers } of answers) {
    for (const [name] of headers) assert.ok(!name.startsWith("access-control-"), name);
  }
});

file.test("--cors-origin with origins only allows those, and sends Vary", async () => {
  const path = fresh();
  const body = "x".repeat(2_000);
  assertStatus(await listed.put(path, "text/plain", body), 201);
  for (const origin of ["https://app.example", "https://b.example"]) {
    const { headers } = await listed.get(path, { origin });
    assert.equal(headers.get("access-control-allow-origin"), origin);
    assert.equal(headers.get("access-control-allow-credentials"), "true");
    assert.equal(headers.get("vary"), "accept-encoding, origin");
  }
  for (const origin of ["", "https://c.example", "https://app.example.evil.example", "null"]) {
    const { headers, status } = await listed.get(path, origin === "" ? {} : { origin });
    // Over a connection, a server without tokens also refuses the request.
    const vary = status === 403 ? "origin" : "accept-encoding, origin";
    assert.equal(headers.get("vary"), vary, origin);
    for (const [name] of headers) assert.ok(!name.startsWith("access-control-"), name);
  }
});

function names(headers: Headers, header: string): string[] {
  return (headers.get(header) ?? "").split(",").map((name) => name.trim().toLowerCase());
}
