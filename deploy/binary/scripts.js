// @ts-check
/**
 * Turns a program into the scripts of a single executable, which `load.cjs` runs.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { bundle } from "../npm/bundle.js";
import { ROOT, write } from "../npm/convert.js";

/** Writes the code cache of each script. Only the same Node with the same V8 flags accepts it. */
const WRITE_CACHES = `for (const file of process.argv.slice(1)) {
  const script = new vm.Script(fs.readFileSync(file, "utf8"));
  fs.writeFileSync(file + ".cache", script.createCachedData());
}`;

/**
 * The URL of a file inside the executable; see `io/embedded.ts`.
 *
 * @param {string} path in the checkout
 */
export function embeddedUrl(path) {
  return `sea:/${path}`;
}

/**
 * Writes the scripts, and returns the fields `main` and `assets` of the executable's configuration.
 *
 * @param {{ main: string, threads: readonly string[] }} program paths in the checkout
 * @param {{ packages: string, to: string, node: string }} places the `node_modules` of the server, a
 *   folder for the results, and the Node of the executable
 * @returns {Promise<{ main: string, assets: Record<string, string> }>} with paths in `to`
 */
export async function writeScripts({ main, threads }, { packages, to, node }) {
  const scripts = await bundle([main, ...threads], to, {
    input: { resolve: { modules: [packages] }, transform: { define: { "import.meta": "meta" } } },
    output: { format: "cjs", dynamicImportInCjs: false, externalLiveBindings: false },
    edit: (code) => `(function (module, exports, require, meta) { "use strict"; ${code}\n})`,
  });
  execFileSync(node, ["--eval", WRITE_CACHES, ...scripts], { cwd: to });
  const load = (await readFile(join(ROOT, "deploy/binary/load.cjs"), "utf8")).replace(/;\s*$/, "");
  await write(join(to, "load"), load);
  await write(join(to, "main.cjs"), `${load}("${embeddedUrl(main.replace(/ts$/, "js"))}");`);
  const paths = ["load", ...scripts.flatMap((path) => [path, `${path}.cache`])];
  const assets = Object.fromEntries(paths.map((path) => [embeddedUrl(path), path]));
  return { main: "main.cjs", assets };
}
