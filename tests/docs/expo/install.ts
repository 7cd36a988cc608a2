/**
 * Installs Expo and the other packages of its guide, in the versions of the lock file here.
 *
 * @module
 */

import { createHash } from "node:crypto";
import process from "node:process";
import { cached } from "../../cached.ts";
import { run } from "../../install/commands.ts";

/** Returns a folder with `node_modules`, which all tests share. */
export async function installedExpo(): Promise<string> {
  const manifest = await Deno.readTextFile(new URL("package.json", import.meta.url));
  const lock = await Deno.readTextFile(new URL("package-lock.json", import.meta.url));
  const hash = createHash("sha256").update(manifest).update(lock).digest("hex").slice(0, 12);
  return await cached(`expo-${process.arch}-${hash}`, async (into) => {
    await Deno.writeTextFile(`${into}/package.json`, manifest);
    await Deno.writeTextFile(`${into}/package-lock.json`, lock);
    await run(into, ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
  });
}
