import assert from "node:assert/strict";
import { fresh, offset, serve } from "../client.ts";
import { assertError, assertErrorShape, assertStatus } from "../expect.ts";
import { exchange, RawConnection, request } from "../raw.ts";

const api = serve();

/** Default limit for the body of an append. */
const APPEND_BYTES_MAX = 32 * 1024 * 1024;
const OCTETS = "application/octet-stream";

Deno.test("an append is rejected because of its Content-Length, before the body is sent", async () => {
  const path = await api.create(OCTETS);
  for (const method of ["POST", "PUT"]) {
    const began = performance.now();
    const answer = await exchange(
      api.server.address,
      request(method, method === "PUT" ? fresh() : path, {
        "content-type": OCTETS,
        "content-length": String(APPEND_BYTES_MAX + 1),
      }),
    );
    assertError(answer, "payload_too_large", method);
    assert.match(answer?.text ?? "", /32|33554432/, "the message names the limit");
    assert.ok(performance.now() - began < 8_000);
  }
  assert.equal((await api.head(path)).headers.get("stream-next-offset"), offset(0));
});

Deno.test("an append can have exactly the maximum size", async () => {
  const path = await api.create(OCTETS);
  const body = new Uint8Array(APPEND_BYTES_MAX);
  for (let at = 0; at < body.length; at += 4096) body[at] = (at >> 12) & 0xff;
  assertStatus(await api.post(path, OCTETS, body), 204);
  const answer = await api.get(`${path}?offset=0`);
  assertStatus(answer, 200);
  assert.equal(answer.bytes.length, APPEND_BYTES_MAX);
  for (let at = 0; at < body.length; at += 4096) assert.equal(answer.bytes[at], body[at]);
  assert.equal(answer.headers.get("stream-next-offset"), offset(APPEND_BYTES_MAX));
  assert.equal(answer.headers.get("stream-up-to-date"), "true");
});

Deno.test("Producer-Id and Stream-Seq can have up to 256 bytes", async () => {
  const path = await api.create("text/plain");
  const producer = (id: string) => ({
    "producer-id": id,
    "producer-epoch": "0",
    "producer-seq": "0",
  });
  assertStatus(await api.post(path, "text/plain", "x", producer("p".repeat(256))), 200);
  assertError(
    await api.post(path, "text/plain", "x", producer("p".repeat(257))),
    "header_too_long",
  );
  assertStatus(await api.post(path, "text/plain", "x", { "stream-seq": "s".repeat(256) }), 204);
  assertError(
    await api.post(path, "text/plain", "x", { "stream-seq": "t".repeat(257) }),
    "header_too_long",
  );
});

Deno.test("a header of many kilobytes is rejected, and the server still works", async () => {
  const path = await api.create("text/plain");
  for (
    const name of ["x-unknown", "content-type", "stream-forked-from", "if-none-match", "cookie"]
  ) {
    using connection = await RawConnection.open(api.server.address);
    const sent = connection.write(
      request("PUT", path, { "content-type": "text/plain", [name]: "y".repeat(2_000_000) }),
    ).catch(() => {});
    const answer = await connection.answer();
    connection[Symbol.dispose]();
    await sent;
    if (answer !== undefined) assert.ok(answer.status >= 400 && answer.status < 500, name);
  }
  assertStatus(await api.get(path), 200);
});

Deno.test("an extremely long content type is rejected or stored completely", async () => {
  const type = `text/plain; note=${"x".repeat(8_000)}`;
  const path = fresh();
  const answer = await api.put(path, type);
  if (answer.status === 201) {
    assert.equal((await api.head(path)).headers.get("content-type"), type);
  } else assertErrorShape(answer);
});
