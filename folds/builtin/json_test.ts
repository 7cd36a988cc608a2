import assert from "node:assert/strict";
import { type ChangeEvent, MaterializedState } from "@durable-streams/state";
import * as fc from "fast-check";
import type { Reducer } from "../reducer.ts";
import { JsonMergePatch } from "./json_merge_patch.ts";
import { LatestByKey } from "./latest_by_key.ts";
import { StateProtocol } from "./state_protocol.ts";
import { TotalsByKey } from "./totals_by_key.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const text = (state: Uint8Array) => new TextDecoder().decode(state);

/** The state after messages, and how many of them were skipped. */
function folded(reducer: Reducer, ...messages: string[]): [string, number] {
  const skipped = messages.filter((message) => !reducer.fold(bytes(message))).length;
  return [text(reducer.state()), skipped];
}

const patched = (state: string, ...patches: string[]) =>
  folded(new JsonMergePatch(bytes(state)), ...patches)[0];

Deno.test("json-merge-patch gives the results of RFC 7396, appendix A", () => {
  for (
    const [state, patch, result] of [
      [`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`],
      [`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`],
      [`{"a":"b"}`, `{"a":null}`, `{}`],
      [`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`],
      [`{"a":["b"]}`, `{"a":"c"}`, `{"a":"c"}`],
      [`{"a":"c"}`, `{"a":["b"]}`, `{"a":["b"]}`],
      [`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`],
      [`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`],
      [`["a","b"]`, `["c","d"]`, `["c","d"]`],
      [`{"a":"b"}`, `["c"]`, `["c"]`],
      [`{"a":"foo"}`, `null`, `null`],
      [`{"a":"foo"}`, `"bar"`, `"bar"`],
      [`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`],
      [`[1,2]`, `{"a":"b","c":null}`, `{"a":"b"}`],
      [`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`],
    ] as const
  ) assert.equal(patched(state, patch), result, `${state} with ${patch}`);
});

Deno.test("json-merge-patch keeps numbers and strings as they were written", () => {
  const exact = String
    .raw`{"a":12345678901234567890,"b":1.0,"c":"\u00e9\\","d":1e999,"__proto__":1}`;
  assert.equal(patched("", exact), exact);
  assert.equal(patched("", ` { "a" : [ 1, { "b" : null } ] } `), `{"a":[1,{"b":null}]}`);
});

Deno.test("json-merge-patch finds a key however it is written", () => {
  assert.equal(patched(`{"é":1,"\\"":2}`, String.raw`{"\u00e9":3,"\u0022":null}`), `{"é":3}`);
});

Deno.test("json-merge-patch starts with an empty object, and skips what isn't JSON", () => {
  assert.deepEqual(folded(new JsonMergePatch(bytes(""))), ["{}", 0]);
  const messages = [`{"a":1}`, `{"a":2`, ``, `{"a":2} 3`, `\u0000`];
  assert.deepEqual(folded(new JsonMergePatch(bytes("")), ...messages), [`{"a":1}`, 4]);
  const notUtf8 = new JsonMergePatch(bytes(""));
  assert.equal(notUtf8.fold(Uint8Array.of(0x22, 0xff, 0x22)), false);
  assert.throws(() => new JsonMergePatch(bytes("{")), /the state isn't JSON/);
});

/** RFC 7396 on parsed values. */
function merged(target: unknown, patch: unknown): unknown {
  if (typeof patch !== "object" || patch === null || Array.isArray(patch)) return patch;
  const isObject = typeof target === "object" && target !== null && !Array.isArray(target);
  const members = new Map(isObject ? Object.entries(target) : []);
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) members.delete(key);
    else members.set(key, merged(members.get(key), value));
  }
  return Object.fromEntries(members);
}

/**
 * V8's `JSON.parse()` can read the key `"\""` as `"\\"` if an earlier object has that one, so these
 * tests do without backslashes.
 */
const hasNoBackslash = (value: unknown) => !JSON.stringify(value).includes(String.raw`\\`);
const value = fc.jsonValue({ maxDepth: 4 }).filter(hasNoBackslash);
const key = fc.oneof(
  fc.constantFrom("a", "b", "c", `"`, "é\u2028"),
  fc.string().filter(hasNoBackslash),
);

Deno.test("json-merge-patch equals a merge of parsed values, however messages are divided", async () => {
  const patch = fc.oneof(fc.dictionary(key, fc.oneof(value, fc.dictionary(key, value))), value);
  await fc.assert(fc.property(fc.array(patch, { maxLength: 8 }), fc.nat(8), (patches, cut) => {
    const messages = patches.map((item) => JSON.stringify(item));
    const whole = patched("", ...messages);
    const expected = patches.reduce(merged, {});
    assert.deepEqual(JSON.parse(whole), JSON.parse(JSON.stringify(expected)));
    assert.equal(patched(patched("", ...messages.slice(0, cut)), ...messages.slice(cut)), whole);
  }));
});

const latest = (state: string, ...messages: string[]) =>
  folded(new LatestByKey(bytes(state)), ...messages);

Deno.test("latest-by-key keeps the latest value of each key; null deletes", () => {
  assert.deepEqual(
    latest(
      "",
      `{"key":"anna","value":{"x":1.0}}`,
      `{"at":7,"value":[1,{"key":"no"}],"key":"ben"}`,
      `{"key":"anna","value":{"x":2.0,"y":null}}`,
      `{"key":"carl","value":false}`,
      `{"key":"ben","value":null}`,
      `{"key":"dora","value":null}`,
    ),
    [`{"anna":{"x":2.0,"y":null},"carl":false}`, 0],
  );
  assert.deepEqual(latest(`{"a":1,"b":2}`, String.raw`{"key":"\u0061","value":3}`), [
    `{"a":3,"b":2}`,
    0,
  ]);
});

Deno.test("latest-by-key skips messages without a key or a value", () => {
  const skipped = [
    `{"key":"a"}`,
    `{"value":1}`,
    `{"key":1,"value":1}`,
    `[]`,
    `1`,
    `{`,
    `null`,
    `{}`,
  ];
  assert.deepEqual(latest(`{"a":0}`, ...skipped), [`{"a":0}`, skipped.length]);
  assert.throws(() => latest("[]"), /the state isn't a JSON object/);
});

Deno.test("latest-by-key equals what a client does with the same messages", async () => {
  const message = fc.record({ key, value: fc.oneof(value, fc.constant(null)) });
  await fc.assert(fc.property(fc.array(message, { maxLength: 12 }), fc.nat(12), (items, cut) => {
    const expected = new Map<string, unknown>();
    for (const { key, value } of items) {
      if (value === null) expected.delete(key);
      else expected.set(key, value);
    }
    const messages = items.map((item) => JSON.stringify(item));
    const [whole] = latest("", ...messages);
    assert.deepEqual(
      JSON.parse(whole),
      JSON.parse(JSON.stringify(Object.fromEntries(expected))),
    );
    assert.equal(
      latest(latest("", ...messages.slice(0, cut))[0], ...messages.slice(cut))[0],
      whole,
    );
  }));
});

Deno.test("state-protocol equals the state that the official package makes", async () => {
  const name = fc.constantFrom("a", "b", "__proto__", `"`, "7");
  const change = fc.record({
    type: name,
    key: name,
    value,
    headers: fc.record({ operation: fc.constantFrom("insert", "update", "upsert", "delete") }),
  });
  await fc.assert(fc.property(fc.array(change, { maxLength: 12 }), fc.nat(12), (changes, cut) => {
    const expected = new MaterializedState();
    expected.applyBatch(changes as ChangeEvent[]);
    const messages = changes.map((item) => JSON.stringify(item));
    const fold = (state: string, ...given: string[]) =>
      folded(new StateProtocol(bytes(state)), ...given);
    const [whole, skipped] = fold("", ...messages);
    const types = expected.types.map((type) => [type, Object.fromEntries(expected.getType(type))]);
    assert.deepEqual(JSON.parse(whole), JSON.parse(JSON.stringify(Object.fromEntries(types))));
    assert.equal(skipped, 0);
    assert.equal(fold(fold("", ...messages.slice(0, cut))[0], ...messages.slice(cut))[0], whole);
  }));
});

Deno.test("state-protocol begins anew after a reset, and skips what is no change", () => {
  const set = (key: string) =>
    `{"type":"t","key":"${key}","value":1,"headers":{"operation":"insert"}}`;
  const reset = `{"headers":{"control":"reset"}}`;
  const others = [`{"headers":{"control":"snapshot-start"}}`, `{"key":"a","value":1}`, `1`, `{}`];
  assert.deepEqual(
    folded(new StateProtocol(bytes(`{"old":{"a":1}}`)), set("a"), reset, set("b"), ...others),
    [`{"t":{"b":1}}`, 3],
  );
});

Deno.test("totals-by-key adds up numbers, however messages are divided", () => {
  const fold = (state: string, ...messages: string[]) =>
    folded(new TotalsByKey(bytes(state)), ...messages);
  const message = (key: string, value: unknown) => JSON.stringify({ key, value });
  const messages = [message("tea", 3), message("tea", -1), message("7", 2), message("milk", 0.5)];
  const whole =
    `{"7":{"sum":2,"count":1,"min":2,"max":2},"tea":{"sum":2,"count":2,"min":-1,"max":3},` +
    `"milk":{"sum":0.5,"count":1,"min":0.5,"max":0.5}}`;
  assert.deepEqual(fold("", ...messages), [whole, 0]);
  for (let cut = 0; cut <= messages.length; cut++) {
    assert.equal(fold(fold("", ...messages.slice(0, cut))[0], ...messages.slice(cut))[0], whole);
  }
  const skipped = [message("a", "1"), `{"value":1}`, `{"key":"a","value":1e999}`, "null", "{"];
  assert.deepEqual(fold("", message("a", 1), message("a", null), ...skipped), [
    "{}",
    skipped.length,
  ]);
  assert.throws(() => fold(`{"a":1}`), /isn't one of totals-by-key/);
});

Deno.test("with numeric keys, folds by key take a number as its exact text", () => {
  const keys = ["9007199254740993", "9007199254740992", "1.0", "-1e3", "17", `"17"`, "true", "[1]"];
  const messages = keys.map((key) => `{"key": ${key}, "value": 1}`);
  for (const Fold of [LatestByKey, TotalsByKey]) {
    const open = (state = "") => new Fold(bytes(state), { numericKeys: true });
    const [state, skipped] = folded(open(), ...messages);
    assert.deepEqual(
      [Object.keys(JSON.parse(state)).sort(), skipped],
      [keys.slice(0, 5).sort(), 2],
    );
    assert.ok(!folded(open(state), `{"key":1.0,"value":null}`)[0].includes(`"1.0"`));
    assert.equal(folded(new Fold(bytes("")), ...messages)[1], keys.length - 1);
  }
});

Deno.test("with decimal strings, totals-by-key counts a string that is exactly a JSON number", () => {
  const messagesOf = (...values: string[]) => values.map((one) => `{"key":"a","value":${one}}`);
  const counted = messagesOf("30", '"12.50"', '"-0.5"', '"1E+2"', '"\\u0031"');
  const others = ["", " 1", "1\n", "+1", "01", ".5", "1.", "1,5", "0x10", "NaN", "1e999", "null"];
  const skipped = messagesOf(...others.map((one) => JSON.stringify(one)), '["1"]');
  const fold = (decimalStrings: boolean) =>
    folded(new TotalsByKey(bytes(""), { decimalStrings }), ...counted, ...skipped);
  assert.deepEqual(fold(true), [
    `{"a":{"sum":143,"count":5,"min":-0.5,"max":100}}`,
    skipped.length,
  ]);
  assert.equal(fold(false)[0], `{"a":{"sum":30,"count":1,"min":30,"max":30}}`);
});
