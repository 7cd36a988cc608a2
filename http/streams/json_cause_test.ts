import assert from "node:assert/strict";
import { storedBody } from "./write_request.ts";

function messageOf(body: string | Uint8Array): string {
  const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
  const found = storedBody(bytes, "application/json");
  assert.ok(found !== undefined && "error" in found, String(body));
  assert.equal(found.error, "invalid_json");
  return (found.message ?? "").replace("the body is not valid JSON: ", "");
}

/** Text in UTF-16, UTF-32, or an encoding with one byte per character. */
function encoded(text: string, width: 1 | 2 | 4, mark: number[] = [], littleEndian = true) {
  const view = new DataView(new ArrayBuffer(text.length * width));
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (width === 1) view.setUint8(at, unit);
    else if (width === 2) view.setUint16(at * 2, unit, littleEndian);
    else view.setUint32(at * 4, unit, littleEndian);
  }
  return new Uint8Array([...mark, ...new Uint8Array(view.buffer)]);
}

Deno.test("the error for JSON in another encoding names the encoding and the solution", () => {
  const text = '{"name": "Zoë"}';
  for (
    const body of [encoded(text, 2, [0xff, 0xfe]), encoded(text, 2), encoded(text, 2, [], false)]
  ) {
    assert.equal(messageOf(body), "it is UTF-16, not UTF-8; save it as UTF-8");
  }
  assert.match(messageOf(encoded(text, 2, [0xfe, 0xff], false)), /^it is UTF-16/);
  assert.match(messageOf(encoded(text, 4, [0xff, 0xfe, 0, 0])), /^it is UTF-32/);
  assert.match(messageOf(encoded(text, 4, [], false)), /^it is UTF-32/);
  assert.match(
    messageOf(encoded(text, 1)),
    /^byte 0xEB is not UTF-8 \(.*Latin-1.*\), at byte 12; save it as UTF-8$/,
  );
  assert.match(messageOf(new Uint8Array([0x1f, 0x8b, 8])), /gzip/);
});

Deno.test("the error for common mistakes in JSON has the position and the solution", () => {
  const rows: [body: string, message: RegExp][] = [
    ['{"a": "x\ty"}', /^an unescaped tab in a string, at byte 8; write it as \\t$/],
    ['{"a": "x\ny"}', /^an unescaped line break in a string, at byte 8; write it as \\n$/],
    ['{"a": "x\u0000y"}', /control character in a string, at byte 8; write it as \\u0000$/],
    ['{"a": "x\u001by"}', /write it as \\u001b$/],
    ['{"a": 1,}', /^a comma before the end .*, at byte 8; remove the comma$/],
    ["[1, 2, ]", /^a comma before the end/],
    ['{"a": NaN}', /^NaN or Infinity.*; send null or a string$/],
    ['{"a": True}', /^an unknown word.*; write true, false or null$/],
    ["// no\n{}", /^a comment, at byte 0; remove it$/],
    ['{"a": 1, # no\n"b": 2}', /^a comment, at byte 9/],
    ["```json\n{}\n```", /^a Markdown fence/],
    ["{'a': 1}", /^a quotation mark .*; use "$/],
    ["{“a”: 1}", /^a quotation mark/],
    ['{\u00a0"a": 1}', /^a special space/],
    ['{"a": 1}\n{"a": 2}\n', /^more than one value, at byte 9; send them as an array/],
    ['{"a": 1', /^ends early/],
    ['{"a" 1}', /^expected ':' after the key, at byte 5$/],
    ['{"a": "\\x"}', /^unexpected character in a value, at byte 8$/],
  ];
  for (const [body, message] of rows) assert.match(messageOf(body), message, body);
});
