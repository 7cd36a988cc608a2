import assert from "node:assert/strict";
import { eagerImports, importCycles, importsOf, wrongImports } from "./imports.ts";
import { sourceFile, sourceFiles } from "./source.ts";

/** Complaints about a file that imports one thing. */
function importing(path: string, specifier: string): string[] {
  return wrongImports([sourceFile(path, `import { a } from "${specifier}";\n`)]);
}

Deno.test("imports go from higher to lower folders", async () => {
  assert.deepEqual(wrongImports(await sourceFiles()), []);
});

Deno.test("importsOf() finds every way to import", () => {
  const text = `import a from "./a.ts";
import "./b.ts";
import type {
  C,
} from "./c.ts";
export * from "./d.ts";
export { e } from "./e.ts";
const f = await import("./f.ts");
new Worker(new URL("./g.ts", import.meta.url));
const url = new URL("../", import.meta.url);
// import "./comment.ts";
`;
  assert.deepEqual(
    importsOf(sourceFile("x/y.ts", text)).map(({ path }) => path),
    ["x/a.ts", "x/b.ts", "x/c.ts", "x/d.ts", "x/e.ts", "x/f.ts", "x/g.ts"],
  );
});

Deno.test("wrongImports() complains when an import goes up, sideways or out of a pure folder", () => {
  const wrong: [path: string, specifier: string][] = [
    ["node/a.ts", "../http/b.ts"],
    ["group/a.ts", "../shard/b.ts"],
    ["shard/a.ts", "../http/serve.ts"],
    ["peer/a.ts", "../storage/b.ts"],
    ["io/a.ts", "../protocol/b.ts"],
    ["raft/a.ts", "../io/mod.ts"],
    ["raft/log/a.ts", "../../stream/types.ts"],
    ["stream/a.ts", "node:fs"],
    ["stream/a.ts", "fast-check"],
    ["protocol/a_test.ts", "../io/disk.ts"],
    ["ctl/a.ts", "../node/b.ts"],
    ["client/a.ts", "../protocol/b.ts"],
    ["client/a.ts", "node:buffer"],
    ["http/a.ts", "../mod.ts"],
    ["http/a.ts", "../tests/server.ts"],
    ["attic/a.ts", "../io/mod.ts"],
    ["http/a.ts", "../attic/b.ts"],
  ];
  for (const [path, specifier] of wrong) {
    assert.equal(importing(path, specifier).length, 1, `${path} ${specifier}`);
  }
});

Deno.test("wrongImports() is silent when imports go down", () => {
  const right: [path: string, specifier: string][] = [
    ["http/a.ts", "../protocol/mod.ts"],
    ["http/live/a.ts", "../../node/b.ts"],
    ["group/a.ts", "../raft/types.ts"],
    ["storage/a.ts", "../io/mod.ts"],
    ["storage/a.ts", "../stream/types.ts"],
    ["stream/a.ts", "cbor-x/encode"],
    ["stream/a_test.ts", "fast-check"],
    ["storage/a_test.ts", "../tests/sim/disk.ts"],
    ["ctl/a.ts", "../protocol/mod.ts"],
    ["ctl/a.ts", "../client/mod.ts"],
    ["client/a_test.ts", "node:assert/strict"],
    ["tests/sim/a.ts", "../../shard/b.ts"],
    ["mod.ts", "./http/mod.ts"],
  ];
  for (const [path, specifier] of right) {
    assert.deepEqual(importing(path, specifier), [], `${path} ${specifier}`);
  }
});

Deno.test("no files import values from each other in a cycle", async () => {
  assert.deepEqual(importCycles(await sourceFiles()), []);
});

Deno.test("importCycles() finds cycles, except through types and import()", () => {
  const cyclesWith = (text: string) =>
    importCycles([
      sourceFile("x/a.ts", 'import { b } from "./b.ts";\nimport { c } from "../y/c.ts";\n'),
      sourceFile("x/b.ts", 'import { c } from "../y/c.ts";\n'),
      sourceFile("y/c.ts", text),
    ]);
  const a = '"../x/a.ts"';
  for (
    const start of ["import {\n  a,\n} from", "import { type A } from", "export * from", "import"]
  ) {
    assert.deepEqual(cyclesWith(`${start} ${a};`), ["x/a.ts → x/b.ts → y/c.ts → x/a.ts"], start);
  }
  for (
    const text of [`import type { A } from ${a};`, `export type { A } from ${a};`, `import(${a});`]
  ) {
    assert.deepEqual(cyclesWith(text), [], text);
  }
});

Deno.test("slow packages are loaded when they are asked for", async () => {
  assert.deepEqual(eagerImports(await sourceFiles()), []);
});

Deno.test("eagerImports() complains when a slow package is loaded with the program", () => {
  const complaints = (path: string, text: string) => eagerImports([sourceFile(path, text)]).length;
  const slow = '"@aws-sdk/client-s3"';
  for (const text of [`import { S3 } from ${slow};`, `import ${slow};`, `export * from ${slow};`]) {
    assert.equal(complaints("storage/a.ts", text), 1, text);
    assert.equal(complaints("storage/a_test.ts", text), 0, text);
    assert.equal(complaints("docs/examples/a.ts", text), 0, text);
  }
  for (const text of [`import type { S3 } from ${slow};`, `const a = await import(${slow});`]) {
    assert.equal(complaints("storage/a.ts", text), 0, text);
  }
});
