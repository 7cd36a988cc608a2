import assert from "node:assert/strict";
import { formatted, PAGES, pageUrl } from "./generated_pages.ts";

for (const [path, page] of Object.entries(PAGES)) {
  Deno.test(`${path} says what the tables in the code say`, async () => {
    const written = await Deno.readTextFile(pageUrl(path));
    assert.equal(written, await formatted(page(), path.split(".").pop()), "run `deno task docs`");
  });
}
