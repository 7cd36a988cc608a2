/**
 * Provides Node 24 on machines that have an older one.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import process from "node:process";
import { cached } from "../cached.ts";

const WANTED = "24.2.0";

/**
 * Returns the path of a Node that can run the server: the one on the PATH, or else one from npm, which
 * is installed in the user's cache directory.
 */
export async function node24(): Promise<string> {
  const own = spawnSync("node", ["-p", "process.versions.node + ' ' + process.execPath"], {
    encoding: "utf8",
  });
  const [version = "", path = ""] = (own.stdout ?? "").trim().split(" ");
  if (version.localeCompare(WANTED, "en", { numeric: true }) >= 0) return path;

  const folder = await cached("node-24", async (building) => {
    await writeFile(join(building, "package.json"), '{ "allowScripts": { "node": true } }');
    const args = ["install", "--no-audit", "--no-fund", "--loglevel=error", "node@24"];
    const { status, stderr } = spawnSync("npm", args, { cwd: building, encoding: "utf8" });
    if (status !== 0) throw new Error(`npm install node@24 failed:\n${stderr}`);
  });
  return join(folder, "node_modules/node/bin/node");
}

/** Returns environment variables with this Node as `node`. */
export async function withNode24(): Promise<{ readonly PATH: string }> {
  return { PATH: `${dirname(await node24())}:${process.env.PATH}` };
}
