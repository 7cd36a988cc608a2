/** What clients can do on a connection that `fetch` never does. */

import assert from "node:assert/strict";
import { fresh } from "../client.ts";
import { assertError, assertStatus } from "../expect.ts";
import { RawConnection, request } from "../raw.ts";
import { TestFile } from "../test_file.ts";

const BYTES_MAX = 64 * 1024;
const file = new TestFile();
const api = file.serve("--max-append-bytes", String(BYTES_MAX));
const TEXT = { "content-type": "text/plain" };

file.test("requests that are sent without waiting are answered one after the other", async () => {
  const path = fresh();
  using connection = await RawConnection.open(api.server.address);
  const appends = Array.from({ length: 50 }, (_, at) => request("POST", path, TEXT, `${at} `));
  await connection.write(
    request("PUT", path, TEXT) + appends.join("") + request("HEAD", path) + request("GET", path),
  );
  assertStatus(await connection.answer(), 201);
  for (const _ of appends) assertStatus(await connection.answer(), 204);
  assertStatus(await connection.answer(undefined, { head: true }), 200);
  const read = await connection.answer();
  assert.equal(read?.text, Array.from({ length: 50 }, (_, at) => `${at} `).join(""));
});

for (const how of ["keep-alive", "close"]) {
  file.test(`a client that sends a refused body to its end gets the error (${how})`, async () => {
    const path = await api.create("text/plain");
    const body = new Uint8Array(16 * 1024 * 1024);
    using connection = await RawConnection.open(api.server.address);
    const headers = { ...TEXT, connection: how, "content-length": String(body.length) };
    await connection.write(request("POST", path, headers));
    // Fails if the server has closed the connection.
    await connection.write(body);
    assertError(await connection.answer(), "payload_too_large");
  });
}

file.test("a body is only sent after 100 Continue if the client expects that", async () => {
  const path = await api.create("text/plain");
  using connection = await RawConnection.open(api.server.address);
  const headers = { ...TEXT, expect: "100-continue", "content-length": "3" };
  await connection.write(request("POST", path, headers));
  assert.match(await connection.head() ?? "", /^HTTP\/1.1 100 /);
  await connection.write("abc");
  assertStatus(await connection.answer(), 204);
  await connection.write(request("GET", path, { expect: "something else" }));
  assert.equal((await connection.answer())?.text, "abc");
});

file.test("requests can have 30 KB of headers, no Host, and upgrades that don't exist", async () => {
  const path = await api.create("text/plain", "abc");
  using connection = await RawConnection.open(api.server.address);
  const upgrade = { connection: "upgrade", upgrade: "h2c" };
  for (
    const text of [
      request("GET", path, { cookie: "c".repeat(30_000) }),
      `GET ${path} HTTP/1.1\r\n\r\n`,
      request("GET", path, upgrade),
    ]
  ) {
    await connection.write(text);
    assert.equal((await connection.answer())?.text, "abc");
  }
});
