import assert from "node:assert/strict";
import manifest from "../../deno.json" with { type: "json" };
import { readProjectFile } from "./source.ts";
import { COPIES } from "./version.ts";

Deno.test("all packages and images have the version of deno.json", async () => {
  for (const [path, place] of Object.entries(COPIES)) {
    const found = new Set((await readProjectFile(path)).match(place));
    assert.deepEqual([...found], [manifest.version], `${path}: run \`deno task version\``);
  }
});
