import assert from "node:assert/strict";
import { formatted, PAGES, pageUrl } from "./generated_pages.ts";

Deno.test("generated files say so, in their text and in .gitattributes", async () => {
  const attributes = await Deno.readTextFile(pageUrl(".gitattributes"));
  // Only a table of this page is generated.
  for (const path of Object.keys(PAGES).filter((path) => path !== "docs/operations.md")) {
    assert.match(await Deno.readTextFile(pageUrl(path)), /`deno task docs`/, path);
    assert.ok(attributes.includes(`\n${path} linguist-generated`), path);
  }
});

for (const [path, page] of Object.entries(PAGES)) {
  Deno.test(`${path} says what the tables in the code say`, async () => {
    const written = await Deno.readTextFile(pageUrl(path));
    assert.equal(written, await formatted(page(), path.split(".").pop()), "run `deno task docs`");
  });
}
