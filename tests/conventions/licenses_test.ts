import assert from "node:assert/strict";
import manifest from "../../package.json" with { type: "json" };
import { dependencies } from "./licenses.ts";
import { paths } from "./source.ts";

Deno.test("all shipped packages are listed, with licences that need no more than a notice", async () => {
  const listed = dependencies();
  for (const { name, license = "" } of listed) {
    assert.match(license, /^(?:MIT|Apache-2\.0|0BSD|BSD-[23]-Clause|ISC)$/, name);
  }
  const used = new Set(Object.keys(manifest.dependencies));
  for (const path of [...await paths(".ts"), ...await paths(".tsx")]) {
    if (!path.startsWith("console/") || /_test|build\.ts/.test(path)) continue;
    const text = await Deno.readTextFile(new URL(`../../${path}`, import.meta.url));
    for (const [, name = ""] of text.matchAll(/ from "([\w@-]+)["/]/g)) used.add(name);
  }
  assert.ok(used.has("preact"));
  assert.deepEqual([...used.difference(new Set(listed.map(({ name }) => name)))], []);
});
