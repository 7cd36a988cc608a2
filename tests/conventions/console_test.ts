import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { hashSources } from "../../console/build.ts";
import files from "../../http/console/page.json" with { type: "json" };

/** Maximum size of the console's page in a browser. */
const BYTES_MAX = 120 * 1024;

Deno.test("the console's page is built from the current sources", async () => {
  const built = /<meta name="sources" content="(\w+)">/.exec(files["index.html"])?.[1];
  assert.equal(built, await hashSources(), "the sources have changed: run deno task console");
});

Deno.test("the console's page is small", () => {
  const bytes = Object.values(files).reduce((all, text) => all + gzipSync(text).length, 0);
  assert.ok(bytes <= BYTES_MAX, `${bytes} bytes`);
});
