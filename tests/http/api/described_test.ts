import assert from "node:assert/strict";
import { assertDescribed } from "../described.ts";

const JSON_TYPE = { "content-type": "application/json" };
const TAIL = { "stream-next-offset": "0".repeat(20), "stream-incarnation": "1" };
const BUCKET = { bucket_id: "demo", streams: 0, bytes: 0 };
const error = (code: string) => ({ error: { code, message: "" } });

type Row = [request: string, status: number, headers: Record<string, string>, body?: object];

function check([request, status, headers, body]: Row): void {
  const [method = "", path] = request.split(" ");
  const text = JSON.stringify(body);
  assertDescribed(method, `http://node${path}`, { status, headers: new Headers(headers), text });
}

Deno.test("assertDescribed() accepts responses as they are described", () => {
  check(["GET /demo", 200, JSON_TYPE, BUCKET]);
  check(["POST /v1/stream/demo/a/b", 204, TAIL]);
  check(["GET /demo/a", 404, JSON_TYPE, error("stream_not_found")]);
});

Deno.test("assertDescribed() fails for each way in which a response can differ", () => {
  const rows: [...Required<Row>, RegExp][] = [
    ["GET /demo", 202, JSON_TYPE, BUCKET, /getBucket lacks this status/],
    ["GET /demo", 200, JSON_TYPE, { ...BUCKET, color: 1 }, /additional properties.*color/],
    ["GET /demo", 200, JSON_TYPE, { ...BUCKET, bytes: "0" }, /bytes must be integer/],
    ["GET /demo", 200, JSON_TYPE, { bucket_id: "demo" }, /required property 'streams'/],
    ["GET /demo", 200, { "content-type": "text/csv" }, BUCKET, /no body of the type text\/csv/],
    ["GET /demo", 404, JSON_TYPE, error("fold_not_found"), /lacks the error fold_not_found/],
    ["POST /demo/a", 204, {}, {}, /requires the header Stream-Next-Offset/],
    ["POST /demo/a", 204, { ...TAIL, "stream-new": "1" }, {}, /lacks the header stream-new/],
    ["POST /demo/a", 204, { ...TAIL, "producer-seq": "x" }, {}, /Producer-Seq: x must be integer/],
    ["GET /__ursula/nodes/2/tokens", 200, JSON_TYPE, {}, /listTokensOnNode .*'tokens'/],
  ];
  for (const [request, status, headers, body, problem] of rows) {
    assert.throws(() => check([request, status, headers, body]), problem);
  }
});
