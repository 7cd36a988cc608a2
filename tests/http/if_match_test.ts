import assert from "node:assert/strict";
import { offset, serve } from "./client.ts";
import { assertError, assertStatus } from "./expect.ts";

const api = serve();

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
  const late = await append("e");
  assertError(late, "offset_mismatch");
  assert.equal(late.headers.get("stream-next-offset"), offset(4));
  assertStatus(await append("f", { "stream-expected-offset": offset(4) }), 204);
  assert.equal((await api.get(path)).text, "abcdf");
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
