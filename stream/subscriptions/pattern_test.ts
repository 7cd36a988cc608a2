import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isPattern, Pattern } from "./pattern.ts";

Deno.test("matches() accepts one segment for * and any number for **", () => {
  const cases: [string, string, boolean][] = [
    ["events/*", "events/a", true],
    ["events/*", "events/a/b", false],
    ["events/*", "events", false],
    ["events/**", "events", true],
    ["events/**", "events/a/b", true],
    ["**", "a", true],
    ["**/b", "b", true],
    ["**/b", "a/b/b", true],
    ["a/**/c/*", "a/b/c/c/d", true],
    ["a/**/c/*", "a/b/c", false],
    ["events/a", "events/a", true],
    ["events/a", "events/ab", false],
  ];
  for (const [pattern, path, matches] of cases) {
    assert.equal(new Pattern(pattern).matches(path), matches, `${pattern} and ${path}`);
  }
});

Deno.test("isPattern() rejects wildcards inside of a segment, and empty segments", () => {
  for (const text of ["a/*", "**", "a"]) assert.ok(isPattern(text), text);
  for (const text of ["", "/a", "a/", "a//b", "a*", "***", "a/*b"]) {
    assert.equal(isPattern(text), false, text);
  }
});

Deno.test("matches() has the same result as a regular expression", async () => {
  const segment = fc.constantFrom("a", "b", "*", "**");
  const path = fc.array(fc.constantFrom("a", "b"), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.property(fc.array(segment, { minLength: 1, maxLength: 5 }), path, (parts, path) => {
      const source = parts.map((part) =>
        part === "**" ? "(?:[^/]+/)*" : part === "*" ? "[^/]+/" : `${part}/`
      );
      const expected = new RegExp(`^${source.join("")}$`).test(`${path.join("/")}/`);
      assert.equal(new Pattern(parts.join("/")).matches(path.join("/")), expected);
    }),
  );
});

Deno.test("matches() finds long sections of segments between two **", async () => {
  const section = fc.array(fc.constantFrom("a", "a", "a", "*", "b"), {
    maxLength: 100,
    size: "max",
  });
  const gap = fc.array(fc.constantFrom("a", "b"), { maxLength: 4 });
  const cases = fc.array(fc.tuple(section, gap), { minLength: 1, maxLength: 3 });
  await fc.assert(fc.property(cases, fc.nat(400), (sections, changed) => {
    const parts = ["x", ...sections.flatMap(([section]) => ["**", ...section]), "**"];
    const path = ["x", ...sections.flatMap(([section, gap]) => [...gap, ...section])]
      .map((part, at) => at === changed ? "c" : part === "*" ? "b" : part);
    const source = parts.filter((part, at) => part !== "**" || parts[at - 1] !== "**")
      .map((part) => part === "**" ? "(?:[^/]+/)*" : part === "*" ? "[^/]+/" : `${part}/`);
    const expected = new RegExp(`^${source.join("")}$`).test(`${path.join("/")}/`);
    assert.equal(new Pattern(parts.join("/")).matches(path.join("/")), expected);
  }));
});

/** A path that counts how often it is split, and how often one of its segments is read. */
function countingPath(segments: readonly string[]) {
  const counts = { splits: 0, looks: 0 };
  const watched = new Proxy(segments, {
    get(target, name) {
      if (name !== "length") counts.looks++;
      return Reflect.get(target, name);
    },
  });
  const split = () => (counts.splits++, watched);
  return { path: { split } as unknown as string, counts };
}

Deno.test("matches() doesn't go through a long pattern for each segment of a path", () => {
  const section = "a/*/".repeat(100);
  for (const text of [`**/${section}b`, `**/${section}b/**`, `${"**/a/".repeat(200)}**/b/**`]) {
    const { path, counts } = countingPath(Array(500).fill("a"));
    assert.equal(new Pattern(text).matches(path), false);
    assert.ok(counts.looks <= 500, `${counts.looks} looks`);
  }
});

Deno.test("matches() splits a path once for many patterns", () => {
  const { path, counts } = countingPath(["a", "7"]);
  const patterns = Array.from({ length: 100 }, (_, at) => new Pattern(`*/${at}`));
  assert.equal(patterns.findIndex((pattern) => pattern.matches(path)), 7);
  assert.equal(counts.splits, 1);
});
