// @ts-check
/**
 * Writes the contents of the package `@ursula/server` to `dist/npm`. npm runs this as the `prepare`
 * script. The client and the adapters are packages inside it, so that an installation from a git URL
 * can link to them (`optionalDependencies` in `package.json`).
 *
 * The entry points of each package are the `exports` in its `deno.json`.
 *
 * @module
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { convert, entriesOf, readJson, ROOT, write } from "./convert.js";
import { buildLibrary, LIBRARIES } from "./libraries.js";

const OUT = join(ROOT, "dist/npm");
/** The commands of the package. */
const PROGRAMS = ["mod.ts", "ctl/mod.ts"];
/** Nothing imports it, but `deno compile` of an app can include it. */
const OLD_WORKER = "shard/worker.ts";

if (!isPlainInstallation()) await build();

/** After `npm install` in a checkout, npm also runs `prepare`, but there the source runs. */
function isPlainInstallation() {
  const { npm_command = "", npm_config_local_prefix } = process.env;
  return ["install", "ci"].includes(npm_command) && npm_config_local_prefix === process.cwd();
}

async function build() {
  await rm(OUT, { recursive: true, force: true });
  const entries = entriesOf(await readJson(join(ROOT, "deno.json")));
  await convert(ROOT, OUT, [...entries, OLD_WORKER], "js", PROGRAMS);
  await convert(ROOT, OUT, entries, "d.ts");
  for (const folder of LIBRARIES) await buildLibrary(folder, join(OUT, folder));
  const { findCommit } = await import(pathToFileURL(join(OUT, "io/commit.js")).href);
  const commit = findCommit(ROOT);
  if (commit !== null) await write(join(OUT, "dist/commit"), commit);
}
