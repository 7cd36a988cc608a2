/** The manifests: `deno.json` for the server, `tests/deno.json` for its tests. */

import assert from "node:assert/strict";
import { importsOf } from "./imports.ts";
import { productFiles, readProjectFile } from "./source.ts";

interface Manifest {
  readonly imports: Readonly<Record<string, string>>;
  readonly compilerOptions: Readonly<Record<string, unknown>>;
}

const manifestOf = async (path: string): Promise<Manifest> =>
  JSON.parse(await readProjectFile(path));

Deno.test("deno.json has exactly the packages that the server imports", async () => {
  const { imports } = await manifestOf("deno.json");
  const imported = new Set(
    (await productFiles()).filter(({ path }) => !path.startsWith("adapters/")).flatMap(importsOf)
      .filter(({ path, specifier }) => path === undefined && !specifier.startsWith("node:"))
      .map(({ specifier }) => specifier.replace(/^cbor-x\/.*/, "cbor-x")),
  );
  assert.deepEqual(Object.keys(imports).sort(), Array.from(imported).sort());
});

Deno.test("only decodeCbor() decodes CBOR, so that no result depends on a native addon", async () => {
  const users = (await productFiles())
    .filter(({ code }) => /"cbor-x(?!\/encode")|\bdecode\w*\b[^;]* from "cbor-x/i.test(code));
  assert.deepEqual(users.map(({ path }) => path), ["stream/codec/cbor.ts"]);
});

Deno.test("tests/deno.json has the same versions of the server's packages", async () => {
  const { imports } = await manifestOf("deno.json");
  const tests = (await manifestOf("tests/deno.json")).imports;
  for (const [name, version] of Object.entries(imports)) {
    assert.equal(tests[name], version);
  }
  const locked = async (path: string): Promise<Record<string, string>> =>
    JSON.parse(await readProjectFile(path)).specifiers;
  const tested = await locked("tests/deno.lock");
  for (const [specifier, version] of Object.entries(await locked("deno.lock"))) {
    assert.equal(tested[specifier], version, specifier);
  }
});

// Deno keeps one compiled version of each file. With other options, tests and the servers that they
// start would replace each other's.
Deno.test("tests/deno.json has the same compiler options", async () => {
  const { compilerOptions } = await manifestOf("deno.json");
  assert.deepEqual((await manifestOf("tests/deno.json")).compilerOptions, compilerOptions);
});

Deno.test("npm installs the same versions of the server's packages, from any registry", async () => {
  const { imports } = await manifestOf("deno.json");
  const { dependencies } = JSON.parse(await readProjectFile("package.json"));
  const { specifiers } = JSON.parse(await readProjectFile("deno.lock"));
  const text = await readProjectFile("package-lock.json");
  const { packages } = JSON.parse(text);
  for (const [name, specifier] of Object.entries(imports)) {
    assert.equal(`npm:${name}@${dependencies[name]}`, specifier);
    const [, version] =
      Object.entries(specifiers).find(([key]) => key.startsWith(`npm:${name}@`)) ??
        [];
    assert.equal(packages[`node_modules/${name}`].version, version, name);
  }
  assert.equal(Object.keys(dependencies).length, Object.keys(imports).length);
  assert.doesNotMatch(text, /"resolved": "\w+:/, "see .npmrc");
});
