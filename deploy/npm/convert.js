// @ts-check
/**
 * Converts the source for npm packages: to JavaScript, because Node runs no TypeScript from
 * `node_modules`, and to type declarations.
 *
 * @module
 */

import { execSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { copyFile, mkdir, mkdtemp, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join, posix } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";

const HERE = new URL("./", import.meta.url);
/** The folder of the checkout. */
export const ROOT = fileURLToPath(new URL("../../", HERE));
/** A relative path in quotes, with the attribute that imports of JSON have. */
const REFERENCE = /"(\.\.?\/[^"\n]+\.)(ts|js|json)"(?: with \{ type: "json" \})?/g;

/**
 * Converts modules, and all files that they refer to.
 *
 * @param {string} from the folder of the source
 * @param {string} to the folder for the results
 * @param {readonly string[]} entries paths in `from`
 * @param {"js" | "d.ts"} type of the written files
 * @returns {Promise<string[]>} the written files
 */
export async function convert(from, to, entries, type) {
  const { isolatedDeclarationSync, transformSync } = await loadTool("oxc-transform/index.js");
  const transform = type === "js" ? transformSync : isolatedDeclarationSync;
  const paths = new Set(entries);
  /** @param {string} path */
  const fileOf = (path) => join(to, path.replace(/json$/, "json.js").replace(/[jt]s$/, type));
  for (const path of paths) {
    const text = await readFile(join(from, path), "utf8");
    if (path.endsWith(".json")) {
      await write(fileOf(path), `export default ${text.trim()};\n`);
      continue;
    }
    /** @type {{ code: string, errors: readonly { message: string }[] }} */
    const { code, errors: [error] } = transform(path, text);
    if (error !== undefined) throw new Error(`${path}: ${error.message}`);
    const converted = code.replace(REFERENCE, (_, name, suffix) => {
      paths.add(posix.join(posix.dirname(path), name + suffix));
      return `"${name}${suffix === "json" ? "json.js" : "js"}"`;
    });
    await write(fileOf(path), converted);
  }
  return Array.from(paths, fileOf);
}

/**
 * Converts modules to CommonJS, with type declarations. Jest can't load anything else by default.
 *
 * @param {string} from the folder of the source
 * @param {string} to the folder for the results
 * @param {readonly string[]} entries paths in `from`
 */
export async function convertToCommonJs(from, to, entries) {
  const files = await convert(from, to, entries, "js");
  const { transform } = await loadTool("sucrase/dist/index.js");
  for (const file of files) {
    await write(file, transform(await readFile(file, "utf8"), { transforms: ["imports"] }).code);
  }
  await convert(from, to, entries, "d.ts");
  await writeJson(join(to, "package.json"), { type: "commonjs" });
}

/**
 * The paths of a package's entry points.
 *
 * @param {{ exports: Record<string, string> }} config its `deno.json`
 */
export function entriesOf({ exports }) {
  return Object.values(exports).map((path) => posix.normalize(path));
}

/** @param {string} file */
export async function readJson(file) {
  return JSON.parse(await readFile(file, "utf8"));
}

/**
 * @param {string} file
 * @param {unknown} value
 */
export function writeJson(file, value) {
  return write(file, `${JSON.stringify(value, null, 2)}\n`);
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

/**
 * The compilers aren't packages of the server, because Deno would include them in executables.
 *
 * @param {string} path in `node_modules`
 */
export async function loadTool(path) {
  const lock = await readFile(new URL("package-lock.json", HERE));
  const hash = createHash("sha256").update(lock).digest("hex").slice(0, 12);
  const folder = join(ROOT, "dist", `tools-${hash}-${process.platform}-${process.arch}`);
  if (!existsSync(folder)) await installTools(folder);
  return import(pathToFileURL(join(folder, "node_modules", path)).href);
}

/**
 * The folder only appears when it is complete, so that no other build finds half of it.
 *
 * @param {string} folder
 */
async function installTools(folder) {
  await mkdir(dirname(folder), { recursive: true });
  const partial = await mkdtemp(`${folder}.`);
  try {
    for (const name of ["package.json", "package-lock.json"]) {
      await copyFile(new URL(name, HERE), join(partial, name));
    }
    // npm runs scripts with its own options, such as `--global` or `--dry-run`.
    execSync("npm ci --no-global --no-dry-run --no-audit --no-fund", {
      cwd: partial,
      stdio: ["ignore", 2, 2],
    });
    await rename(partial, folder).catch((error) => {
      // Another build may have been faster.
      if (!existsSync(folder)) throw error;
    });
  } finally {
    await rm(partial, { recursive: true, force: true });
  }
}
