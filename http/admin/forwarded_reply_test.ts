import assert from "node:assert/strict";
import { respondJson } from "../reply.ts";
import { decodeReply, decodeRequest, encodeReply, encodeRequest } from "./forwarded_reply.ts";

const REPORT = Array.from(
  { length: 64 },
  (_, id) => ({ id, last_applied_index: 0, zone: "Zürich" }),
);

function jsonOf(bytes: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(decodeReply(bytes).body as Uint8Array));
}

Deno.test("a forwarded reply is compressed if that helps", () => {
  const { acceptsZstd } = decodeRequest(encodeRequest("GET", "/metrics"));
  const bytes = encodeReply(respondJson(200, REPORT), acceptsZstd);
  assert.ok(bytes.length < JSON.stringify(REPORT).length / 4);
  assert.deepEqual(jsonOf(bytes), REPORT);
  assert.equal(jsonOf(encodeReply(respondJson(200, 1), acceptsZstd)), 1);
  assert.throws(() => decodeReply(bytes.subarray(0, -8)), /can't be decompressed/);
});

Deno.test("an older release gets a plain reply", () => {
  const request = decodeRequest(new TextEncoder().encode("GET /metrics"));
  assert.deepEqual(request, { method: "GET", path: "/metrics", acceptsZstd: false });
  const reply = respondJson(200, REPORT), { status, headers, body } = reply;
  const bytes = encodeReply(reply, request.acceptsZstd);
  assert.equal(new TextDecoder().decode(bytes), `${JSON.stringify({ status, headers })}\n${body}`);
  assert.deepEqual(jsonOf(bytes), REPORT);
});
