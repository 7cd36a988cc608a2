import assert from "node:assert/strict";
import { formatted, PAGES, pageUrl } from "../../docs/generators/generated_pages.ts";

Deno.test("generated files say so, in their text and in .gitattributes", async () => {
  const attributes = await Deno.readTextFile(pageUrl(".gitattributes"));
  // Only tables of these pages are generated.
  const partly = ["README.md", "bench/README.md", "docs/operations.md"];
  for (const path of Object.keys(PAGES).filter((path) => !partly.includes(path))) {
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
