import assert from "node:assert/strict";
import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { serve } from "../client.ts";
import { assertStatus } from "../expect.ts";
import { exchange, RawConnection, request } from "../raw.ts";

const api = serve();
const GZIP = { "accept-encoding": "gzip" };

function get(path: string, headers: Record<string, string> = {}) {
  return exchange(api.server.address, request("GET", path, headers));
}

Deno.test("a large response is compressed for clients that support it, and has the same content", async () => {
  for (const type of ["text/plain", "application/json"]) {
    const text = JSON.stringify({ text: "compress me ".repeat(20_000) });
    const path = await api.create(type, text);
    const plain = await get(path);
    const packed = await get(path, GZIP);
    assertStatus(packed, 200);
    assert.equal(plain?.headers.get("content-encoding"), undefined);
    assert.equal(packed.headers.get("content-encoding"), "gzip");
    assert.match(packed.headers.get("vary") ?? "", /accept-encoding/i);
    assert.equal(new TextDecoder().decode(gunzipSync(packed.bytes)), plain?.text);
    assert.ok(packed.bytes.length < text.length / 10);
    for (const name of ["stream-next-offset", "stream-up-to-date", "stream-incarnation"]) {
      assert.equal(packed.headers.get(name), plain?.headers.get(name), name);
    }
  }
});

Deno.test("clients that read the same data one after another each get their own encoding", async () => {
  const text = JSON.stringify({ text: "compress me ".repeat(20_000) });
  const path = await api.create("application/json", text);
  for (const encoding of ["zstd", "gzip", "zstd", undefined, "gzip", "zstd"]) {
    const reply = await get(path, { "accept-encoding": encoding ?? "identity" });
    assertStatus(reply, 200);
    assert.equal(reply.headers.get("content-encoding"), encoding);
    const unpack = encoding === "zstd" ? zstdDecompressSync : gunzipSync;
    assert.equal(encoding === undefined ? reply.text : unpack(reply.bytes).toString(), `[${text}]`);
  }
});

Deno.test("a compressed response can be revalidated with its own ETag", async () => {
  const path = await api.create("text/plain", "compress me ".repeat(20_000));
  const first = await get(path, GZIP);
  const etag = first?.headers.get("etag") ?? "";
  assert.notEqual(etag, "");
  for (const encoding of ["gzip", "zstd"]) {
    const again = await get(path, { "accept-encoding": encoding, "if-none-match": etag });
    assertStatus(again, 304);
    assert.equal(again.headers.get("etag"), etag, "or a cache wouldn't know what is confirmed");
    assert.match(again.headers.get("vary") ?? "", /accept-encoding/i);
    assert.equal(again.headers.get("content-encoding"), undefined);
  }
});

Deno.test("live reads aren't compressed", async () => {
  const text = "compress me ".repeat(20_000);
  const path = await api.create("text/plain", text);
  const polled = await get(`${path}?offset=0&live=long-poll`, GZIP);
  assert.equal(polled?.headers.get("content-encoding"), undefined);
  assert.equal(polled?.text, text);
  const closed = await api.create("text/plain", text, { "stream-closed": "true" });
  const events = await get(`${closed}?offset=0&live=sse`, GZIP);
  assert.equal(events?.headers.get("content-encoding"), undefined);
  assert.match(events?.text ?? "", /^event: ?data$/m);
});

Deno.test("many requests can use one connection, with and without bodies", async () => {
  const path = await api.create("text/plain", "abc");
  using connection = await RawConnection.open(api.server.address);
  for (let at = 0; at < 50; at++) {
    await connection.write(request("POST", path, { "content-type": "text/plain" }, "d"));
    assertStatus(await connection.answer(), 204);
    await connection.write(request("HEAD", path));
    assertStatus(await connection.answer(undefined, { head: true }), 200);
    await connection.write(request("GET", `${path}?offset=x`));
    assertStatus(await connection.answer(), 400);
  }
  // Pipelined: all requests are sent at once and answered in order.
  await connection.write(
    [0, 1, 2].map((from) => request("GET", `${path}?offset=${from}&max_bytes=1`)).join(""),
  );
  let text = "";
  for (let at = 0; at < 3; at++) text += (await connection.answer())?.text;
  assert.equal(text, "abcbcc", "each the rest of the first message");
});
