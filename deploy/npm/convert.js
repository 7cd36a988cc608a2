// @ts-check
/**
 * Converts the source for npm packages: to JavaScript, because Node runs no TypeScript from
 * `node_modules`, and to type declarations. The scripts in this folder are JavaScript because they
 * also have to run in Node 20.
 *
 * @module
 */

import { execSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const HERE = new URL("./", import.meta.url);
/** The folder of the checkout. */
export const ROOT = fileURLToPath(new URL("../../", HERE));
/** Not a package of the server, because Deno would include it in executables. */
const COMPILER = new URL("node_modules/oxc-transform/index.js", HERE);
/** A relative path in quotes, with the attribute that imports of JSON have. */
const REFERENCE = /"(\.\.?\/[^"\n]+\.)(ts|json)"(?: with \{ type: "json" \})?/g;

/**
 * Converts modules, and all files that they refer to.
 *
 * @param {string} from the folder of the source
 * @param {string} to the folder for the results
 * @param {readonly string[]} entries paths in `from`
 * @param {"js" | "d.ts"} type of the written files
 * @param {readonly string[]} programs the entries that are commands
 */
export async function convert(from, to, entries, type, programs = []) {
  const { isolatedDeclarationSync, transformSync } = await loadCompiler();
  const transform = type === "js" ? transformSync : isolatedDeclarationSync;
  const paths = new Set(entries);
  for (const path of paths) {
    const text = await readFile(join(from, path), "utf8");
    if (path.endsWith(".json")) {
      await write(join(to, `${path}.js`), `export default ${text.trim()};\n`);
      continue;
    }
    /** @type {{ code: string, errors: readonly { message: string }[] }} */
    const { code, errors: [error] } = transform(path, text);
    if (error !== undefined) throw new Error(`${path}: ${error.message}`);
    const converted = code.replace(REFERENCE, (_, name, suffix) => {
      paths.add(join(dirname(path), name + suffix));
      return `"${name}${suffix === "json" ? "json.js" : "js"}"`;
    });
    const isProgram = programs.includes(path);
    const start = isProgram ? "#!/usr/bin/env node\n" : "";
    await write(join(to, path.replace(/ts$/, type)), start + converted, isProgram ? 0o755 : 0o644);
  }
}

/**
 * Writes a file, and creates its folder if necessary.
 *
 * @param {string} file
 * @param {string} text
 * @param {number} mode permissions
 */
export async function write(file, text, mode = 0o644) {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, text, { mode });
}

function loadCompiler() {
  if (!existsSync(COMPILER)) {
    // npm runs scripts with its own options, such as `--global`.
    execSync("npm ci --no-global --no-audit --no-fund", { cwd: HERE, stdio: ["ignore", 2, 2] });
  }
  return import(COMPILER.href);
}
