// @ts-check
/**
 * Writes the three npm packages and `llms-full.txt` to `dist/packages`. This is `npm run packages`.
 *
 * @module
 */

import { execSync } from "node:child_process";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import "./build.js";
import { readJson, ROOT, write, writeJson } from "./convert.js";
import { LIBRARIES } from "./libraries.js";
import { fullManual } from "./manual.js";

const OUT = join(ROOT, "dist/packages");

await rm(OUT, { recursive: true, force: true });
await packServer();
for (const folder of LIBRARIES) pack(`../npm/${folder}`);
await write(join(OUT, "llms-full.txt"), await fullManual());

/** Without the links to the other two packages, which only an installation from git needs. */
async function packServer() {
  const folder = join(OUT, "server");
  const manifest = await readJson(join(ROOT, "package.json"));
  delete manifest.optionalDependencies;
  delete manifest.scripts;
  await writeJson(join(folder, "package.json"), manifest);
  for (const path of [...manifest.files, "LICENSE", "README.md"]) {
    await cp(join(ROOT, path), join(folder, path), { recursive: true });
  }
  pack("./server");
  await rm(folder, { recursive: true });
}

/** @param {string} folder of a package, relative to `dist/packages` */
function pack(folder) {
  execSync(`npm pack --loglevel=error ${folder}`, { cwd: OUT, stdio: "inherit" });
}
