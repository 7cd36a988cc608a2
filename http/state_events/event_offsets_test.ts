import assert from "node:assert/strict";
import * as fc from "fast-check";
import { EventOffsets, HEADERS_BYTES_MAX } from "./event_offsets.ts";

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

function shown(message: string): string {
  return decode(new EventOffsets(0, () => "X").add(encode(`${message},`))).slice(0, -1);
}

Deno.test("EventOffsets changes nothing but the offset of an event", () => {
  for (
    const [before, old, added, after] of [
      ['{"headers":{"operation":"insert"', "", ',"offset":"X"', "}}"],
      ['{"headers":{"control":"reset"', "", ',"offset":"X"', '},"2":1.0,"1":12345678901234567890}'],
      ['{"é":"\\u00e9\\\\","headers":{"operation":"€","a":{"offset":1}', "", ',"offset":"X"', "}}"],
      ['{"headers":{"offset":', '[1,"}"]', '"X"', ',"operation":"delete"}}'],
    ] as const
  ) assert.equal(shown(before + old + after), before + added + after);
});

Deno.test("EventOffsets leaves other messages as they are", () => {
  const event = '{"headers":{"operation":"insert"}}';
  for (
    const message of [
      "1e400",
      `[${event}]`,
      `{"value":${event}}`,
      JSON.stringify(event),
      '{"headers":{}}',
      '{"headers":null}',
      '{"headers":{"operation":1,"offset":2}}',
      '{"headers":{"a":{"b":1,"operation":"insert"}}}',
      '{"a\\"headers":{"operation":"insert"}}',
      `{"headers":{"operation":"${"x".repeat(HEADERS_BYTES_MAX)}"}}`,
    ]
  ) assert.equal(shown(message), message);
});

Deno.test("EventOffsets gives each event its end, however a message is cut", async () => {
  const value = fc.jsonValue({ stringUnit: fc.constantFrom(...'"\\{}[],:é😀a') });
  const headers = fc.record(
    { offset: value, operation: fc.string(), other: value },
    { requiredKeys: ["operation"] },
  );
  const events = fc.array(fc.record({ key: value, headers, value }), { maxLength: 5 });
  await fc.assert(fc.property(events, fc.integer({ min: 1, max: 40 }), (events, partBytes) => {
    const inParts = new EventOffsets(7, String), parts: number[] = [];
    let end = 7, stored = "", expected = "";
    for (const event of events) {
      const text = `${JSON.stringify(event)},`, bytes = encode(text);
      stored += text;
      end += bytes.length;
      expected += `${
        JSON.stringify({ ...event, headers: { ...event.headers, offset: `${end}` } })
      },`;
      for (let at = 0; at < bytes.length; at += partBytes) {
        parts.push(...inParts.add(bytes.subarray(at, at + partBytes), end));
      }
    }
    assert.equal(decode(new EventOffsets(7, String).add(encode(stored))), expected);
    assert.equal(decode(Uint8Array.from(parts)), expected);
  }));
});
