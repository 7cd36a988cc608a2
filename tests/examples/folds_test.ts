/** The compiled folds of `docs/examples/`, with messages that their guides don't show. */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { InstanceMemory } from "../../folds/instance_memory.ts";
import { ModuleReducer } from "../../folds/module_reducer.ts";

function load(path: string): (messages: readonly string[]) => string {
  const module = new WebAssembly.Module(Deno.readFileSync(new URL(path, import.meta.url)));
  return (messages) => {
    const reducer = new ModuleReducer(module, new InstanceMemory(Infinity), new Uint8Array());
    for (const message of messages) reducer.fold(new TextEncoder().encode(message));
    return new TextDecoder().decode(reducer.state());
  };
}

const totals = load("../../docs/examples/dashboard/totals.wasm");
const balance = load("../folds/balance.wasm");
const lastMessages = load("../folds/last_messages.wasm");

Deno.test("the dashboard's fold adds the numbers among other fields", () => {
  const cases: [string[], unknown][] = [
    [['{"Refunds":1,"city":"Oslo","Refunded":40}'], { Refunds: 1, Refunded: 40 }],
    [[String.raw`{"t":"1,\"a\":2}\\","n":{"a":[3,{"a":"]"}]},"x":null,"y":true,"a":4}`], { a: 4 }],
    [['{"a":-1.5}', '{"a":2E+2}', ' { "a" : 25e-2 ,\n"b" : 0 } '], { a: 198.75, b: 0 }],
    [[String.raw`{"Z\u00FCrich\/😀":1}`, String.raw`{"Zürich/\ud83d\ude00":2}`], {
      "Zürich/😀": 3,
    }],
    [[String.raw`{"\ud83d":1,"\n":2,"":3,"\":1":4}`], { "\ud83d": 1, "\n": 2, "": 3, '":1': 4 }],
    [['{"a":1,"a":2,"b":1,"b":"1"}'], { a: 2 }],
    [['[{"a":1}]', '"{\\"a\\":1}"', "1", "null", "{}"], {}],
    [['{"a":1e308}', '{"a":1e308,"b":1e999,"c":1}'], { a: 1e308, c: 1 }],
  ];
  for (const [events, expected] of cases) assert.deepEqual(JSON.parse(totals(events)), expected);
});

Deno.test("the dashboard's fold agrees with JSON.parse()", async () => {
  // After a name such as `\`, V8's JSON.parse() can take an escaped name for that one.
  const random = fc.string({ unit: "binary" }).filter((text) => !text.includes("\\"));
  const name = fc.oneof(fc.constantFrom("a", "ü", '"', "C:\\temp\\"), random);
  const value = fc.oneof(
    fc.integer().map((number) => number / 4),
    fc.jsonValue().map((it) => [it]),
    name,
  );
  const event = fc.dictionary(name, value);
  await fc.assert(fc.property(fc.array(event, { minLength: 1 }), fc.nat(2), (events, indent) => {
    const expected = new Map<string, number>();
    for (const [name, value] of events.flatMap(Object.entries)) {
      if (typeof value === "number") expected.set(name, (expected.get(name) ?? 0) + value);
    }
    const state = totals(events.map((event) => JSON.stringify(event, null, indent)));
    assert.deepEqual(new Map(Object.entries(JSON.parse(state))), expected);
  }));
});

Deno.test("the balance stops at an amount that it can't add", () => {
  assert.equal(balance(["250", "-30\n", '"a note"', "null"]), "220");
  for (const amount of ["2.5", "-1e3", "9223372036854775807", "9223372036854775808"]) {
    assert.throws(() => balance(["1", amount]), /unreachable/, amount);
  }
});

Deno.test("the last messages are 100 lines, also if they have line breaks", () => {
  const messages = Array.from({ length: 150 }, (_, at) => `${at}\nmore`);
  const lines = messages.slice(-100).map((message) => `${message.replace("\n", " ")}\n`);
  assert.equal(lastMessages(messages), lines.join(""));
});
