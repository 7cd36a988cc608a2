import assert from "node:assert/strict";
import { type Delivery, deliveryOf, type PageFacts } from "./page_delivery.ts";

/** An uncompressed page on an idle node. */
const PLAIN: PageFacts = {
  isGenerated: false,
  isCached: false,
  isCompressible: false,
  fitsMemory: true,
  bytesAtHand: "all",
  isAdmitted: true,
  hasWaited: false,
  isCostlyToCopy: false,
};
const TEXT: PageFacts = { ...PLAIN, isCompressible: true };

const CASES: readonly (readonly [string, PageFacts, Delivery])[] = [
  ["a plain page", PLAIN, "buffer"],
  ["a plain page while the queue is full", { ...PLAIN, isAdmitted: false }, "buffer"],
  ["a plain page that is costly to copy", { ...PLAIN, isCostlyToCopy: true }, "stream"],
  ["a plain page without memory", { ...PLAIN, fitsMemory: false }, "stream"],
  ["a plain page from a busy shard", { ...PLAIN, bytesAtHand: "start" }, "stream"],
  ["a plain page from a busy store", { ...PLAIN, bytesAtHand: "none" }, "wait"],
  ["text", TEXT, "compress"],
  ["text on a busy shard", { ...TEXT, isCostlyToCopy: true }, "compress"],
  ["text while the queue is full", { ...TEXT, isAdmitted: false }, "wait"],
  ["text in its turn", { ...TEXT, isAdmitted: false, hasWaited: true }, "compress"],
  ["text from a busy shard", { ...TEXT, bytesAtHand: "start" }, "wait"],
  ["text from a busy store", { ...TEXT, bytesAtHand: "none" }, "wait"],
  ["text without memory", { ...TEXT, fitsMemory: false }, "stream"],
  ["text without memory or bytes", { ...TEXT, fitsMemory: false, bytesAtHand: "none" }, "stream"],
  [
    "text that had no memory in its turn",
    { ...TEXT, bytesAtHand: "none", hasWaited: true },
    "stream",
  ],
  ["a cached page", { ...TEXT, isCached: true, bytesAtHand: "none", isAdmitted: false }, "cached"],
  ["a cached page without memory", { ...PLAIN, isCached: true, fitsMemory: false }, "cached"],
  [
    "a body that exceeds its cached page",
    { ...PLAIN, isGenerated: true, isCached: true },
    "stream",
  ],
];

for (const [name, facts, delivery] of CASES) {
  Deno.test(`deliveryOf() returns ${delivery} for ${name}`, () => {
    assert.equal(deliveryOf(facts), delivery);
  });
}

Deno.test("deliveryOf() never lets a page wait twice, or sends bytes that it lacks", () => {
  const flags = Object.keys(PLAIN).filter((name) => name !== "bytesAtHand");
  for (const bytesAtHand of ["all", "start", "none"] as const) {
    for (let bits = 0; bits < 2 ** flags.length; bits++) {
      const chosen = Object.fromEntries(flags.map((name, at) => [name, (bits >> at & 1) === 1]));
      const facts: PageFacts = { ...PLAIN, ...chosen, bytesAtHand };
      const delivery = deliveryOf(facts);
      if (facts.hasWaited) assert.notEqual(delivery, "wait");
      if (delivery === "compress" || delivery === "buffer") assert.equal(bytesAtHand, "all");
    }
  }
});
