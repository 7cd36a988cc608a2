import assert from "node:assert/strict";
import { offset, serve } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";

const api = serve();

function assertLost({ status, text }: { status: number; text: string }): void {
  assert.equal(status, 409, text);
  const { code, message } = JSON.parse(text).error;
  assert.equal(code, "offset_mismatch");
  assert.match(message, /Stream-Expected-Offset/);
}

Deno.test("an append with the tail in If-Match is successful, with or without quotes", async () => {
  const path = await api.create("text/plain", "abc");
  const spellings = [offset(3), `"${offset(4)}"`, "5", `"6"`, "0000000000000000_0000000000000007"];
  for (const [at, ifMatch] of spellings.entries()) {
    const answer = await api.post(path, "text/plain", "x", { "if-match": ifMatch });
    assertStatus(answer, 204, ifMatch);
    assert.equal(answer.headers.get("stream-next-offset"), offset(4 + at));
  }
});

Deno.test("If-Match with another offset returns 412 and the tail", async () => {
  const path = await api.create("text/plain", "abc");
  for (const ifMatch of [offset(2), `"${offset(4)}"`, "0"]) {
    const answer = await api.post(path, "text/plain", "x", { "if-match": ifMatch });
    assertError(answer, "offset_mismatch", ifMatch);
    assert.equal(answer.headers.get("stream-next-offset"), offset(3));
  }
  assert.equal((await api.get(path)).text, "abc");
});

Deno.test("of two writers with the same Stream-Expected-Offset, only one wins", async () => {
  const path = await api.create("text/plain", "abc");
  const append = (body: string, more = {}) =>
    api.post(path, "text/plain", body, { "stream-expected-offset": offset(3), ...more });
  assertError(await append("x", { "if-match": offset(2) }), "invalid_if_match");
  assertError(await append("x", { "stream-expected-offset": "soon" }), "invalid_if_match");
  assertStatus(await append("d", { "if-match": `"${offset(3)}"` }), 204);
  assertError(await append("e", { "if-match": offset(3) }), "offset_mismatch");
  const late = await append("e");
  assertLost(late);
  assert.equal(late.headers.get("stream-next-offset"), offset(4));
  assertStatus(await append("f", { "stream-expected-offset": offset(4) }), 204);
  assert.equal((await api.get(path)).text, "abcdf");
});

Deno.test("Stream-Expected-Offset: -1 is offset 0", async () => {
  for (const more of [{}, { "if-match": offset(0) }] as Record<string, string>[]) {
    const path = await api.create("text/plain");
    const append = (headers: Record<string, string>) =>
      api.post(path, "text/plain", "a", { "stream-expected-offset": "-1", ...headers });
    assertError(await append({ "if-match": "-1" }), "invalid_if_match");
    assertError(await append({ "if-match": offset(1) }), "invalid_if_match");
    assertError(await append({ "stream-expected-offset": "now" }), "invalid_if_match");
    assertStatus(await append(more), 204);
    assertLost(await append({}));
    assert.equal((await api.get(path)).text, "a");
  }
});

Deno.test("every write that checks Stream-Expected-Offset fails with 409", async () => {
  const path = "/races/stock";
  assertStatus(await api.put(`/v1/stream${path}`, "text/plain", "abc"), 201);
  const closed = await api.create("text/plain", "abc", { "stream-closed": "true" });
  const stale = { "stream-expected-offset": offset(2) };
  const close = { ...stale, "stream-closed": "true" };
  const copied = { ...stale, "stream-copy-progress": "1" };
  const responses = [
    await api.post(path, "text/plain", "x", { ...stale, "stream-seq": offset(2) }),
    await api.post(path, undefined, undefined, close),
    await api.post(closed, undefined, undefined, close),
    await api.post(`${path}/later`, "text/plain", "x", { ...stale, "stream-delay": "60" }),
    await api.post(`${path}/copy`, "text/plain", "\0\0\0\x01x", copied),
  ];
  for (const response of responses) {
    assertLost(response);
    assert.equal(response.headers.get("stream-next-offset"), offset(3));
  }
  const item = { path, headers: { "content-type": "text/plain", ...stale }, length: 1 };
  const multi = await api.post("/__ursula/writes", "text/plain", `${JSON.stringify([item])}\nx`);
  const { status, headers, body } = JSON.parse(multi.text);
  assertLost({ status, text: body });
  assert.equal(headers["stream-next-offset"], offset(3));
  assert.equal((await api.get(path)).text, "abc");
});

Deno.test("If-Match also works for closing a stream", async () => {
  const path = await api.create("text/plain", "abc");
  const close = (ifMatch: string) =>
    api.post(path, undefined, undefined, { "if-match": ifMatch, "stream-closed": "true" });
  assertError(await close(offset(9)), "offset_mismatch");
  assert.equal((await api.head(path)).headers.get("stream-closed"), null);
  assertStatus(await close(offset(3)), 204);
  assert.equal((await api.head(path)).headers.get("stream-closed"), "true");
});

Deno.test("closing a closed stream again checks If-Match, too", async () => {
  const path = await api.create("text/plain", "abc", { "stream-closed": "true" });
  const close = (ifMatch: string) =>
    api.post(path, undefined, undefined, { "if-match": ifMatch, "stream-closed": "true" });
  const stale = await close(offset(2));
  assertError(stale, "offset_mismatch");
  assert.equal(stale.headers.get("stream-next-offset"), offset(3));
  assert.equal(stale.headers.get("stream-closed"), "true");
  assertStatus(await close(offset(3)), 204);
});

Deno.test("If-Match without a valid offset returns 400", async () => {
  const path = await api.create("text/plain", "abc");
  for (const ifMatch of ["", `""`, "-1", "now", "*", "abc", `W/"3"`, "3,4", `"3`, "1".repeat(21)]) {
    const answer = await api.post(path, "text/plain", "x", { "if-match": ifMatch });
    assertError(answer, "invalid_if_match", JSON.stringify(ifMatch));
  }
});

Deno.test("only one of many concurrent appends with the same If-Match is successful", async () => {
  const path = await api.create("text/plain", "abc");
  for (let round = 0; round < 10; round++) {
    const tail = (await api.head(path)).headers.get("stream-next-offset") ?? "";
    const answers = await Promise.all(
      Array.from({ length: 16 }, () => api.post(path, "text/plain", "x", { "if-match": tail })),
    );
    assert.equal(answers.filter((answer) => answer.status === 204).length, 1);
    assert.equal(answers.filter((answer) => answer.status === 412).length, 15);
  }
  assert.equal((await api.get(path)).text, "abc" + "x".repeat(10));
});

Deno.test("a failed If-Match doesn't change the producer's state", async () => {
  const path = await api.create("text/plain", "abc");
  const producer = { "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" };
  assertError(
    await api.post(path, "text/plain", "x", { ...producer, "if-match": "0" }),
    "offset_mismatch",
  );
  assertStatus(await api.post(path, "text/plain", "x", { ...producer, "if-match": "3" }), 200);
  assert.equal((await api.get(path)).text, "abcx");
});
