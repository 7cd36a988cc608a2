/**
 * Installs JavaScript runtimes from npm, in the user's cache directory.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { cached } from "../../cached.ts";

/** This Node is too old for the server, which has to say so. */
const VERSIONS = { node: "24.24.1", bun: "1.5.0", workerd: "1.20270101.1" };

/** Returns the path of a runtime's program. */
export async function installed(name: keyof typeof VERSIONS): Promise<string> {
  const spec = `${name}@${VERSIONS[name]}`;
  const folder = await cached(`${name}-${VERSIONS[name]}-${Deno.build.arch}`, async (cwd) => {
    // Each package has a script that puts the binary for this machine in place.
    const manifest = { allowScripts: { [name]: true } };
    await Deno.writeTextFile(`${cwd}/package.json`, JSON.stringify(manifest));
    const args = ["install", "--no-audit", "--no-fund", "--loglevel=error", spec];
    const { status, stderr } = spawnSync("npm", args, { cwd, encoding: "utf8" });
    if (status !== 0) throw new Error(`npm install ${spec} failed:\n${stderr}`);
  });
  return `${folder}/node_modules/.bin/${name}`;
}
