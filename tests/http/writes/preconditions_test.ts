/** Preconditions of writes (RFC 9110 section 13). Appends with If-Match are in `if_match_test.ts`. */

import assert from "node:assert/strict";
import { ADMIN_ROUTES } from "../../../http/admin/routes.ts";
import { ROUTES } from "../../../http/routes.ts";
import { YJS_PATTERN } from "../../../protocol/mod.ts";
import { pathOf } from "../route_requests.ts";
import { fresh, offset, send } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
const api = file.serve("--proxy-allow", "http://127.0.0.1:1/");
const TEXT = "text/plain";
const ONLY_NEW = { "if-none-match": "*" };

file.test("DELETE with If-Match is refused, and the stream keeps its messages", async () => {
  const path = await api.create(TEXT, "a");
  const etag = (await api.get(path)).headers.get("etag") ?? "";
  await api.append(path, TEXT, "b");
  for (const ifMatch of [etag, offset(2), "*"]) {
    const answer = await api.delete(path, { "if-match": ifMatch });
    assertError(answer, "invalid_header", ifMatch);
    assert.match(answer.text, /"If-Match is not supported here.*close.* If-Match/);
  }
  assert.equal((await api.get(path)).text, "ab");
});

file.test("a stream can be deleted only if nobody has appended meanwhile", async () => {
  const path = await api.create(TEXT, "a");
  const close = (end: number) =>
    api.post(path, undefined, undefined, { "stream-closed": "true", "if-match": offset(end) });
  await api.append(path, TEXT, "b");
  assertError(await close(1), "offset_mismatch");
  const closed = await close(2);
  assertStatus(closed, 204);
  const incarnation = closed.headers.get("stream-incarnation") ?? "";
  assertStatus(await api.delete(path, { "stream-incarnation": incarnation }), 204);
});

/** Headers that only some writes support, and some that none does. */
const PRECONDITIONS: Readonly<Record<string, string>> = {
  "If-Match": '"1"',
  "If-None-Match": "*",
  "If-Unmodified-Since": "Thu, 01 Jan 1970 00:00:00 GMT",
  // Of other servers.
  "Stream-Expected-Offset": "1",
  "Stream-Record-Match": "0",
};

const READS = ["GET", "HEAD"];

file.test("every write refuses the preconditions that it doesn't support, and changes nothing", async () => {
  const stream = pathOf("/{bucket}/{stream}"), subscriptions = pathOf("/__ds/subscriptions");
  assertStatus(await api.put(`/v1/stream${stream}`, TEXT, "a"), 201);
  const state = async () => {
    const paths = ["/", stream, `${stream}/fold`, pathOf("/{bucket}"), subscriptions];
    return (await Promise.all(paths.map((path) => api.get(path)))).map(({ text }) => text);
  };
  const before = await state();
  const { url, adminUrl } = api.server;
  const writes = [
    ...Object.entries(ROUTES).flatMap(([pattern, actions]) =>
      Object.entries(actions).map(([method, { precondition: checks }]) => ({
        url,
        pattern,
        method,
        checks,
      }))
    ),
    ...ADMIN_ROUTES.flatMap(({ path: pattern, methods }) =>
      Object.keys(methods).map((method) => ({ url: adminUrl, pattern, method, checks: undefined }))
    ),
  ].filter(({ method }) => !READS.includes(method));
  for (const { url, pattern, method, checks } of writes) {
    for (const [name, value] of Object.entries(PRECONDITIONS)) {
      const meaning = name === "Stream-Expected-Offset" ? "if-match" : name.toLowerCase();
      if (meaning === checks) continue;
      const answer = await send(url + pathOf(pattern), method, { headers: { [name]: value } });
      const what = `${method} ${pattern} with ${name}`;
      if (pattern !== YJS_PATTERN) assertError(answer, "invalid_header", what);
      else assert.equal(JSON.parse(answer.text).error.code, "INVALID_REQUEST", what);
      assert.match(answer.text, new RegExp(`"${name} is not supported`));
    }
  }
  assert.deepEqual(await state(), before);
});

file.test("writes ignore If-Modified-Since, and headers that only look like preconditions", async () => {
  const path = await api.create(TEXT, "a");
  const ignored = {
    "if-modified-since": new Date().toUTCString(),
    "x-stream-match": "0",
    "stream-matches": "0",
    "stream-record": "0",
  };
  assertStatus(await api.post(path, TEXT, "b", ignored), 204);
  assert.equal((await api.get(path, { "stream-record-match": "0" })).text, "ab");
});

file.test("PUT with If-None-Match: * creates a stream, but doesn't accept an existing one", async () => {
  const path = fresh();
  assertStatus(await api.put(path, TEXT, "a", ONLY_NEW), 201);
  for (const [type, closed] of [[TEXT, "false"], ["text/html", "false"], [TEXT, "true"]] as const) {
    const answer = await api.put(path, type, "b", { ...ONLY_NEW, "stream-closed": closed });
    assertError(answer, "precondition_failed", `${type} ${closed}`);
    assert.equal(answer.headers.get("stream-next-offset"), offset(1));
  }
  const fork = { ...ONLY_NEW, "stream-forked-from": path };
  assertError(await api.put(path, undefined, undefined, fork), "precondition_failed");
  const other = fresh();
  assertStatus(await api.put(other, undefined, undefined, fork), 201);
  assertError(await api.put(other, undefined, undefined, fork), "precondition_failed");
  assert.equal((await api.get(path)).text, "a");
  assertStatus(await api.put(path, TEXT), 200);
});

file.test("only one of many concurrent creates with If-None-Match: * is successful", async () => {
  for (let round = 0; round < 10; round++) {
    const path = fresh();
    const answers = await Promise.all(
      Array.from({ length: 16 }, (_, writer) => api.put(path, TEXT, `${writer}`, ONLY_NEW)),
    );
    const winners = answers.flatMap(({ status }, writer) => status === 201 ? [`${writer}`] : []);
    assert.deepEqual(winners, [(await api.get(path)).text]);
    assert.equal(answers.filter(({ status }) => status === 412).length, 15);
  }
});

file.test("PUT refuses other values of If-None-Match, and a producer with it", async () => {
  const path = fresh();
  const producer = { "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" };
  const wrong = [
    { "if-none-match": "" },
    { "if-none-match": '"a"' },
    { "if-none-match": '*, "a"' },
    { ...ONLY_NEW, ...producer },
  ];
  for (const headers of wrong) {
    const answer = await api.put(path, TEXT, undefined, headers);
    assertError(answer, "invalid_header", JSON.stringify(headers));
  }
  assertStatus(await api.get(path), 404);
});
