/**
 * The server of this checkout on both runtimes.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";
import { run } from "../install/commands.ts";
import { nodePath } from "./path.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const PACKAGES = ["deno.json", "deno.lock", "package.json"];

/** Program and first arguments for the server on Deno. */
export const ON_DENO: readonly string[] = [
  ...[Deno.execPath(), "run", "-A", "--unstable-net"],
  `${ROOT}mod.ts`,
];

const KEEP_LINKS = ["--preserve-symlinks", "--preserve-symlinks-main"];

/** Returns the program and first arguments for the server on Node. */
export async function onNode(): Promise<readonly string[]> {
  const folder = await installPackages();
  // Starts of the server take half the time with it.
  Deno.env.set("NODE_COMPILE_CACHE", `${folder}/compiled`);
  return [nodePath(), ...KEEP_LINKS, `${folder}/source/mod.ts`];
}

let built: Promise<unknown> | undefined;

/** Like {@linkcode onNode}, for the npm package. The first call builds it in `dist/npm`. */
export async function fromNpmPackage(): Promise<readonly string[]> {
  await (built ??= run(ROOT, ["node", "deploy/npm/build.js"]));
  return [nodePath(), ...KEEP_LINKS, `${await installPackages()}/source/dist/npm/mod.js`];
}

/**
 * Returns a cache folder with the packages of `deno.lock` and a link to the source, so the checkout
 * needs no `node_modules`.
 */
async function installPackages(): Promise<string> {
  const hash = createHash("sha256").update(ROOT);
  for (const name of PACKAGES) hash.update(await Deno.readTextFile(ROOT + name));
  return await cached(`server-${hash.digest("hex").slice(0, 12)}`, async (building) => {
    for (const name of PACKAGES) await Deno.copyFile(ROOT + name, `${building}/${name}`);
    const { success, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["install", "--node-modules-dir=manual", "--node-modules-linker=hoisted"],
      cwd: building,
    }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr));
    await Deno.symlink(ROOT, `${building}/source`, { type: "junction" });
  });
}

/** Runs a script of this folder on Node. Fails with its output unless it succeeds. */
export async function assertPassesOnNode(
  script: string,
  flags: readonly string[],
  scriptArgs: readonly string[] = [],
): Promise<void> {
  const [program = "", ...start] = await onNode();
  const command = start.map((arg) => arg.replace(/mod\.ts$/, `tests/nodejs/${script}`));
  const args = [...flags, ...command, ...scriptArgs];
  const { success, stdout, stderr } = await new Deno.Command(program, { args }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  assert.ok(success, output);
  assert.doesNotMatch(output, /unrecognized flag/, "V8 knows each flag that the script has set");
}
