import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { blocksOf } from "./page.ts";

Deno.test("the repair of a fold publishes nothing if a request fails, or the fold works", async () => {
  const page = await Deno.readTextFile(new URL("../../docs/folds.md", import.meta.url));
  const recipe = blocksOf(page).find(({ code }) => code.includes("/snapshot/")) ?? assert.fail();
  const cwd = await Deno.makeTempDir();
  const publishes = (failing: number, header: string): boolean => {
    // Like the real one, this only fails for an error response if it has the flag `-f`.
    const curl = `curl() {
      echo "$@"; printf 'stream-next-offset: 1\\r\\n${header}: x\\r\\n' > headers.txt
      [[ $((++calls)) != ${failing} || $1 != -f* ]]
    }`;
    return spawnSync("bash", ["-c", `${curl}\n${recipe.code}`], { cwd }).stdout.includes("PUT");
  };
  try {
    assert.deepEqual([0, 1, 2].map((n) => publishes(n, "stream-fold-error")), [true, false, false]);
    assert.equal(publishes(0, "etag"), false);
  } finally {
    await Deno.remove(cwd, { recursive: true });
  }
});
