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

import { chmod, rm } from "node:fs/promises";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { bundle, THREADS } from "./bundle.js";
import { convert, entriesOf, readJson, ROOT, write } from "./convert.js";
import { buildLibrary, LIBRARIES } from "./libraries.js";

const OUT = join(ROOT, "dist/npm");
/** The commands of the package. */
const PROGRAMS = ["mod.js", "ctl/mod.js"];
/** This script finds the commit with it. */
const COMMIT = "io/commit.ts";
/** An import of one of Node's modules, as the bundler writes it. */
const BUILT_IN = /^import (?:(?:\* as )?([\w$]+))?(?:, )?(\{.*\})?(?: from )?("node:.*");$/gm;
const REQUIRE = 'import { createRequire as requireFrom } from "node:module"; ' +
  "const requireBuiltIn = requireFrom(import.meta.url); ";

if (!isPlainInstallation()) await build();

/** After `npm install` in a checkout, npm also runs `prepare`, but there the source runs. */
function isPlainInstallation() {
  const { npm_command = "", npm_config_local_prefix } = process.env;
  return ["install", "ci"].includes(npm_command) && npm_config_local_prefix === process.cwd();
}

async function build() {
  await rm(OUT, { recursive: true, force: true });
  const entries = entriesOf(await readJson(join(ROOT, "deno.json")));
  const ofClient = entriesOf(await readJson(join(ROOT, "client/deno.json")))
    .map((path) => `client/${path}`);
  await bundle([...entries, ...ofClient, ...THREADS, COMMIT], OUT, {
    input: { external: (/** @type {string} */ id) => !id.startsWith(".") && !isAbsolute(id) },
    output: { sourcemap: true, sourcemapPathTransform: inPackage, banner: bannerOf },
    edit: withRequire,
  });
  for (const path of PROGRAMS) await chmod(join(OUT, path), 0o755);
  await convert(ROOT, OUT, entries, "d.ts");
  for (const folder of LIBRARIES) await buildLibrary(folder, join(OUT, folder));
  const { findCommit } = await import(pathToFileURL(join(OUT, "io/commit.js")).href);
  const commit = findCommit(ROOT);
  if (commit !== null) await write(join(OUT, "dist/commit"), commit);
}

/**
 * Names a source by the path that it would have in the package, because its path in the checkout
 * would lead into the user's project. The map has its text.
 *
 * @param {string} source relative to the map
 * @param {string} map
 */
function inPackage(source, map) {
  const path = relative(ROOT, resolve(dirname(map), source));
  return relative(dirname(map), join(OUT, path)).replaceAll("\\", "/");
}

/** @param {{ fileName: string }} file */
function bannerOf({ fileName }) {
  return PROGRAMS.includes(fileName) ? "#!/usr/bin/env node" : "";
}

/**
 * Loads Node's modules with `require()`. An `import` reads all their exports, and some of these load
 * much more, as `WebSocket` of `node:http` does. Unlike `getBuiltinModule()`, `require()` also runs
 * the hooks of OpenTelemetry.
 *
 * @param {string} code
 */
function withRequire(code) {
  let isFirst = true;
  return code.replace(BUILT_IN, (_, whole, names, module) => {
    const patterns = [whole, names?.replaceAll(" as ", ": ")].filter((pattern) => pattern);
    const start = isFirst ? REQUIRE : "";
    isFirst = false;
    return start +
      patterns.map((pattern) => `const ${pattern} = requireBuiltIn(${module});`).join(" ");
  });
}
