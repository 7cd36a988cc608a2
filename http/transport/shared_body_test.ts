import assert from "node:assert/strict";
import { SharedBody } from "./shared_body.ts";

const BYTES = new TextEncoder().encode("for all");

function headersOf({ headers }: Response): Record<string, string> {
  return Object.fromEntries(headers);
}

Deno.test("response() creates independent responses with the same bytes and headers", async () => {
  const body = new SharedBody(BYTES);
  const headers = { etag: "e", "content-type": "text/plain" };
  const responses = [1, 2, 3].map(() => body.response(200, { ...headers }));
  for (const response of responses) {
    assert.equal(response.status, 200);
    assert.deepEqual(headersOf(response), headers);
    response.headers.set("etag", "mine");
    assert.equal(await response.text(), "for all");
  }
});

Deno.test("response() uses other headers if they differ", async () => {
  const body = new SharedBody(BYTES);
  const asked: [number, Record<string, string>][] = [
    [200, { a: "1" }],
    [200, { a: "1", b: "2" }],
    [200, { a: "1" }],
    [200, { b: "2" }],
    [200, { a: "2" }],
    [206, { a: "2" }],
  ];
  for (const [status, headers] of asked) {
    const response = body.response(status, headers);
    assert.deepEqual([response.status, headersOf(response)], [status, headers]);
    assert.equal(await response.text(), "for all");
  }
});

Deno.test("noteRequest() is only true for the first client if others are expected", () => {
  const body = new SharedBody(BYTES);
  assert.deepEqual(
    [body.noteRequest(), body.noteRequest(), body.noteRequest()],
    [false, true, true],
  );
  assert.equal(new SharedBody(BYTES, true).noteRequest(), true);
});

Deno.test("packed() compresses once, and again after a failure", async () => {
  const body = new SharedBody(BYTES);
  let tries = 0;
  const pack = (bytes: Uint8Array) =>
    ++tries === 1 ? Promise.reject(new Error("no memory")) : Promise.resolve(bytes.slice(0, 3));
  await assert.rejects(body.packed("gzip", pack), /no memory/);
  const [one, other] = await Promise.all([body.packed("gzip", pack), body.packed("gzip", pack)]);
  assert.equal(one, other);
  assert.deepEqual([one.bytes, tries], [BYTES.slice(0, 3), 2]);
});
