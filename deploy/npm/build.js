// @ts-check
/**
 * Writes the contents of the package `@ursula/server` to `dist/npm`. npm runs this as the `prepare`
 * script.
 *
 * @module
 */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { convert, ROOT, write } from "./convert.js";

const OUT = join(ROOT, "dist/npm");
/** The commands of the package. */
const PROGRAMS = ["mod.ts", "ctl/mod.ts"];
/** What other programs can import. */
const EXPORTS = [...PROGRAMS, "client/mod.ts", "client/fetch.ts"];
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
  await convert(ROOT, OUT, [...EXPORTS, OLD_WORKER], "js", PROGRAMS);
  await convert(ROOT, OUT, EXPORTS, "d.ts");
  const { findCommit } = await import(pathToFileURL(join(OUT, "io/commit.js")).href);
  const commit = findCommit(ROOT);
  if (commit !== null) await write(join(OUT, "dist/commit"), commit);
}
