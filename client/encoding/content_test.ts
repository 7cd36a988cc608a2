import * as fc from "fast-check";
import assert from "node:assert/strict";
import { fromBase64, toBytes, toJson, toLenientJson } from "./content.ts";
import { splitJson } from "./json_array.ts";

Deno.test("splitJson() returns the text of each message", async () => {
  await fc.assert(fc.property(fc.array(fc.jsonValue()), (messages) => {
    const texts = splitJson(toBytes(JSON.stringify(messages)));
    const decoder = new TextDecoder();
    assert.deepEqual(
      texts.map((text) => decoder.decode(text)),
      messages.map((message) => JSON.stringify(message)),
    );
  }));
});

Deno.test("toJson() refuses what JSON would silently replace", () => {
  class Empty {}
  class Secret {
    #text = "x";
    read = () => this.#text;
  }
  const lost = [
    new Map([["a", 1]]),
    new Set([1]),
    Promise.resolve(1),
    new Response("a"),
    new Error("a"),
    new Empty(),
    [1].values(),
    (function* () {})(),
    (async function* () {})(),
    new ReadableStream(),
  ];
  for (const value of lost) {
    for (const message of [value, [value], { member: value }]) {
      assert.throws(() => toJson(message), /would be \{\} in JSON/);
    }
  }
  for (const value of [undefined, () => 1, Symbol("a"), NaN, Infinity, 1n]) {
    assert.throws(() => toJson(value), TypeError);
  }
  // Members without JSON are left out, or null, as in every program with JSON.
  assert.equal(toJson(new Secret()), "{}");
  assert.equal(toJson({ a: undefined, b: [undefined], c: () => 1 }), '{"b":[null]}');
});

Deno.test("toJson() names the field that would be null", () => {
  const values = [NaN, Infinity, -Infinity, Object(NaN), new Date(NaN), { toJSON: () => NaN }];
  for (const value of [...values, new Float64Array([1, NaN])]) {
    for (const text of ["", "full", "long".repeat(500)]) {
      const order = { text, note: null, items: [{ price: 1 }, { price: value }] };
      assert.throws(() => toJson(order), { name: "TypeError", message: /^items\.1\.price\b/ });
      assert.equal(toLenientJson(order), JSON.stringify(order));
    }
  }
  for (const value of values) assert.throws(() => toJson(value), TypeError);
});

Deno.test("toJson() accepts a NaN that isn't in the JSON", () => {
  const hidden = [
    { mean: NaN, toJSON: () => ({ mean: null }) },
    Object.create({ inherited: NaN }),
    Object.assign([1], { extra: NaN }),
  ];
  assert.equal(toJson([null, ...hidden]), '[null,{"mean":null},{},[1]]');
});

Deno.test("toJson() accepts everything that has JSON", () => {
  class Order {
    item = "tea";
    note?: string;
  }
  class Option {
    toJSON = () => null;
  }
  class List extends Array {}
  class Note {
    text: string | undefined = undefined;
  }
  const none = Object.create(null);
  const values = [{}, [], [{}], none, new Order(), new Note(), new Option(), new List(), "{}"];
  values.push(new Date(0), new URL("http://a/"), Object(1), Object(""), Object(false), null);
  for (const value of values) {
    // The second value makes it look closer.
    assert.equal(toJson([value, {}]), JSON.stringify([value, {}]));
    assert.equal(toJson(value), JSON.stringify(value));
  }
});

Deno.test("toJson() takes text as it is, without the mark of its encoding", () => {
  assert.equal(toJson('\uFEFF{"n": 1.0}', "text"), '{"n": 1.0}');
  assert.throws(() => toJson("1,2", "text"), SyntaxError);
});

Deno.test("splitJson() throws wherever an array is cut", () => {
  const array = toBytes(JSON.stringify(["a]", 'b\\"]', [1], { c: [] }]));
  for (let length = 1; length < array.length; length++) {
    assert.throws(() => splitJson(array.subarray(0, length)), SyntaxError, `${length}`);
  }
});

Deno.test("fromBase64() returns any bytes", async () => {
  await fc.assert(fc.property(fc.uint8Array(), (bytes) => {
    assert.deepEqual(fromBase64(bytes.toBase64()), bytes);
  }));
});

Deno.test("fromBase64() returns and refuses the same where Uint8Array.fromBase64() is missing", () => {
  const native = Uint8Array.fromBase64;
  const texts = ["", "AP8", "AP8=", "AP9=", " A\nP8=", "A", "AP8==", "A=P8", "-_", "éé", "+/+/"];
  const outcomes = (): unknown[] =>
    texts.map((text) => {
      try {
        return fromBase64(text);
      } catch {
        return "refused";
      }
    });
  const expected = outcomes();
  Reflect.set(Uint8Array, "fromBase64", undefined);
  try {
    assert.deepEqual(outcomes(), expected);
  } finally {
    Uint8Array.fromBase64 = native;
  }
});
