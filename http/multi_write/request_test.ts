import assert from "node:assert/strict";
import * as fc from "fast-check";
import { anyCharacter } from "../../tests/fixtures/characters.ts";
import { ITEMS_MAX, parseItems } from "./request.ts";

const SEEDS = [1, 2, 3];
const bytesOf = (text: string) => new TextEncoder().encode(text);

function problemOf(text: string): string {
  const parsed = parseItems(bytesOf(text));
  return "error" in parsed ? `${parsed.error}: ${parsed.message}` : assert.fail(text);
}

const item = fc.record({
  method: fc.constantFrom("POST", "PUT", "HEAD"),
  path: fc.stringMatching(/^\/[!-~]{0,20}$/),
  headers: fc.dictionary(
    fc.constantFrom("content-type", "stream-seq", "producer-id", "if-match"),
    fc.stringMatching(/^[!-~\xa1-\xff]{0,10}$/),
    { noNullPrototype: true },
  ),
  body: fc.uint8Array({ maxLength: 20 }),
});
const request = fc.array(item, { minLength: 1, maxLength: 5 }).map((items) => {
  const heads = items.map(({ body, ...head }) => ({ ...head, length: body.length }));
  const line = bytesOf(`${JSON.stringify(heads)}\n`);
  return {
    items,
    bytes: Uint8Array.from([line, ...items.map(({ body }) => body)].flatMap((b) => [...b])),
  };
});

Deno.test("parseItems() returns the items that were encoded, whatever their bodies contain", async () => {
  for (const seed of SEEDS) {
    await fc.assert(
      fc.property(
        request,
        ({ items, bytes }) => assert.deepEqual(parseItems(bytes), items.map((one) => ({ ...one }))),
      ),
      { seed },
    );
  }
});

Deno.test("parseItems() refuses a request that was cut off, or has more bytes", async () => {
  for (const seed of SEEDS) {
    await fc.assert(
      fc.property(request, fc.nat(), ({ items, bytes }, place) => {
        assert.ok("error" in parseItems(Uint8Array.from([...bytes, 32])));
        // Without bodies, the end of the line is optional.
        const isOptional = items.every(({ body }) => body.length === 0);
        assert.ok("error" in parseItems(bytes.subarray(0, place % (bytes.length - +isOptional))));
      }),
      { seed },
    );
  }
});

Deno.test("parseItems() only returns what HTTP could carry, after any damage", async () => {
  const damaged = fc.tuple(request, fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }))
    .map(([{ bytes }, changes]) => {
      for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
      return bytes;
    });
  const anyValue = fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.string({ unit: anyCharacter }));
  const odd = fc.record(
    {
      path: fc.oneof(fc.constant("/a/b"), anyValue),
      method: fc.oneof(fc.constant("PUT"), anyValue),
      length: fc.oneof(fc.constant(0), anyValue),
      headers: fc.dictionary(fc.constantFrom("stream-seq", "if-match", "__proto__"), anyValue),
    },
    { requiredKeys: ["path"] },
  ).map((head) => bytesOf(JSON.stringify([head])));
  for (const seed of SEEDS) {
    await fc.assert(
      fc.property(fc.oneof(damaged, odd), (bytes) => {
        const parsed = parseItems(bytes);
        if ("error" in parsed) return assert.ok((parsed.message ?? "").length < 200);
        const bodies = parsed.flatMap(({ body }) => [...body]);
        assert.deepEqual(bodies, [...bytes.subarray(bytes.length - bodies.length)]);
        for (const [name, value] of parsed.flatMap(({ headers }) => Object.entries(headers))) {
          if (value !== undefined) assert.equal(new Headers([[name, value]]).get(name), value);
        }
      }),
      { seed, numRuns: 200 },
    );
  }
});

Deno.test("parseItems() takes numbers and booleans for headers, and POST by default", () => {
  const headers = { "producer-seq": 0, "stream-closed": true, "if-match": null };
  assert.deepEqual(parseItems(bytesOf(`${JSON.stringify([{ path: "/a/b", headers }])}\r\n`)), [{
    method: "POST",
    path: "/a/b",
    headers: { "producer-seq": "0", "stream-closed": "true", "if-match": undefined },
    body: new Uint8Array(),
  }]);
});

Deno.test("parseItems() names the item that is wrong, and what is", () => {
  const second = (head: object) => JSON.stringify([{ path: "/a/b" }, { path: "/a/b", ...head }]);
  const cases: [string, RegExp][] = [
    ["", /first line must be a JSON array/],
    ["[]", /first line must be a JSON array/],
    ['[\n{"path":"/a/b"}]', /first line must be a JSON array/],
    ["[null]", /item 0 is not an object/],
    [second({ body: "x" }), /item 1 has an unknown field: use method, path, headers, length/],
    [second({ method: "DELETE" }), /item 1 has another method/],
    [second({ path: "a/b" }), /item 1 needs a path/],
    [second({ path: "/a/ä" }), /item 1 needs a path/],
    [second({ path: `/${"a".repeat(20_000)}` }), /item 1 has more than 16384 characters/],
    [second({ length: -1 }), /item 1 has a length/],
    [second({ headers: { "If-Match": "1" } }), /item 1 has a header other .* in lower case/],
    [second({ headers: { "authorization": "Bearer a" } }), /item 1 has a header other/],
    [second({ headers: { "x-forwarded-for": "10.0.0.1" } }), /item 1 has a header other/],
    [second({ headers: { "content-type": "a/b;\r\nx: y" } }), /whose value HTTP doesn't allow/],
    [`${second({ length: 1 })}\nab`, /add up to 1 bytes, but 2 follow/],
    [JSON.stringify(Array(ITEMS_MAX + 1).fill({ path: "/a/b" })), /^payload_too_large: .* 1000/],
  ];
  for (const [text, expected] of cases) assert.match(problemOf(text), expected);
});
