/** The compilers that a build installs for itself, in a checkout that has none yet. */

import assert from "node:assert/strict";
import { cp, mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT, run } from "./commands.ts";

const LOAD = `import { loadTool } from "./deploy/npm/convert.js";
  console.log(typeof (await loadTool("rolldown/dist/index.mjs")).build);`;

Deno.test("builds that start together all get complete tools, also after an aborted one", async () => {
  const checkout = await mkdtemp(join(tmpdir(), "ursula-tools-"));
  const load = (env = {}) => run(checkout, ["node", "--input-type=module", "-e", LOAD], env);
  try {
    for (const file of ["convert.js", "package.json", "package-lock.json"]) {
      await cp(join(ROOT, "deploy/npm", file), join(checkout, "deploy/npm", file));
    }
    // This npm only gets as far as creating the folders.
    const folders = "node_modules/oxc-transform node_modules/rolldown node_modules/sucrase";
    await Deno.writeTextFile(`${checkout}/npm`, `#!/bin/sh\nmkdir -p ${folders}\nexit 1\n`, {
      mode: 0o755,
    });
    await assert.rejects(load({ PATH: `${checkout}:${Deno.env.get("PATH")}` }), /npm ci/);

    assert.deepEqual(await Promise.all([load(), load(), load()]), Array(3).fill("function\n"));
    assert.equal((await readdir(join(checkout, "dist"))).length, 1);
  } finally {
    await rm(checkout, { recursive: true });
  }
});
