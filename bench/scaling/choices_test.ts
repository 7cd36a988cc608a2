import assert from "node:assert/strict";
import { type Choices, choicesOf, setsOf, subjectOf } from "./choices.ts";

function subjectsOf(choices: Choices): string[] {
  return setsOf(choices).flat()
    .flatMap((entrant) => entrant.loads.map((load) => subjectOf(entrant, load)));
}

Deno.test("setsOf() only has Ursula in Rust on three nodes, and leaders in clusters", () => {
  assert.deepEqual(subjectsOf(choicesOf({ shapes: "1x2,3x4" })), [
    ...["1x2 node, append", "1x2 deno, append", "1x2 bare, append"],
    ...["3x4 node, append", "3x4 node, leader", "3x4 deno, append"],
    ...["3x4 rust, leader", "3x4 bare, append"],
  ]);
});

Deno.test("setsOf() leaves out the loads that a server can't take", () => {
  assert.deepEqual(subjectsOf(choicesOf({ shapes: "3x2", loads: "multi,hot" })), [
    ...["3x2 node, multi", "3x2 node, hot", "3x2 deno, multi", "3x2 deno, hot"],
    "3x2 rust, hot",
  ]);
});

Deno.test("setsOf() puts other checkouts beside this one", () => {
  const choices = choicesOf({ shapes: "3x4", servers: "node,rust", loads: "leader" });
  assert.deepEqual(
    subjectsOf({ ...choices, beside: ["/old"] }),
    ["3x4 node, leader", "3x4 node in /old, leader", "3x4 rust, leader"],
  );
});

Deno.test("setsOf() only lets servers with the same slowdown take turns", () => {
  const sets = setsOf(choicesOf({ shapes: "3x4" }))
    .map((set) => set.map(({ kind, slowdown }) => `${kind} ${slowdown}`));
  assert.deepEqual(sets, [["node 10", "deno 10", "rust 10"], ["bare 20"]]);
});

Deno.test("choicesOf() says what is wrong with an option", () => {
  assert.throws(() => choicesOf({ servers: "node,bun" }), /bun is none of node, deno/);
  assert.throws(() => choicesOf({ loads: "write" }), /write is none of append/);
  assert.throws(() => choicesOf({ "warm-up": "0" }), /a number from 1/);
  assert.throws(() => choicesOf({ beside: import.meta.dirname }), /is no checkout/);
});
