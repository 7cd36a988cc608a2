// @ts-check
/**
 * Writes the three npm packages to `dist/packages`. This is `npm run packages`.
 *
 * @module
 */

import { execSync } from "node:child_process";
import { copyFile, mkdir, readFile, rm } from "node:fs/promises";
import { join, posix } from "node:path";
import { convert, ROOT, write } from "./convert.js";

const OUT = join(ROOT, "dist/packages");

await rm(OUT, { recursive: true, force: true });
await mkdir(OUT, { recursive: true });
pack("../..");
await packLibrary("client", { description: "A client for the Durable Streams Protocol" });
await packLibrary("adapters", {
  description: "Connects Ursula's streams with React, MCP and other libraries",
  peerDependencies: {
    "@ursula/client": `^${(await configOf("client")).version}`,
    "@assistant-ui/react": "*",
    "react": "*",
    "y-protocols": "^1.0.6",
    "yjs": "^13.6.0",
  },
  // Each adapter only needs those that its app already has.
  peerDependenciesMeta: Object.fromEntries(
    ["@assistant-ui/react", "react", "y-protocols", "yjs"].map((
      name,
    ) => [name, { optional: true }]),
  ),
});

/**
 * Packs a folder of the checkout, with the name and the exports in its `deno.json`.
 *
 * @param {string} folder
 * @param {object} fields others for its `package.json`
 */
async function packLibrary(folder, fields) {
  const { name, version, license, exports } = await configOf(folder);
  const built = join(OUT, folder);
  const entries = Object.values(exports).map((path) => posix.normalize(path));
  await convert(join(ROOT, folder), built, entries, "js");
  await convert(join(ROOT, folder), built, entries, "d.ts");
  const converted = Object.entries(exports).map(([entry, path]) => [
    entry,
    { types: path.replace(/ts$/, "d.ts"), default: path.replace(/ts$/, "js") },
  ]);
  const manifest = { name, version, license, type: "module", ...fields };
  const text = JSON.stringify({ ...manifest, exports: Object.fromEntries(converted) }, null, 2);
  await write(join(built, "package.json"), `${text}\n`);
  await copyFile(join(ROOT, "LICENSE"), join(built, "LICENSE"));
  pack(`./${folder}`);
  await rm(built, { recursive: true });
}

/**
 * @param {string} folder
 * @returns {Promise<{ name: string, version: string, license: string, exports: Record<string, string> }>}
 */
async function configOf(folder) {
  return JSON.parse(await readFile(join(ROOT, folder, "deno.json"), "utf8"));
}

/** @param {string} folder of a package, relative to `dist/packages` */
function pack(folder) {
  execSync(`npm pack --loglevel=error ${folder}`, { cwd: OUT, stdio: "inherit" });
}
