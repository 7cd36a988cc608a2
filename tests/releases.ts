/**
 * Tests with earlier releases, which come from the history of this repository.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("..", import.meta.url));

async function shell(script: string, ...args: string[]): Promise<boolean> {
  const { success } = await new Deno.Command("sh", { args: ["-c", script, "sh", ...args] })
    .output();
  return success;
}

/** Whether this checkout has the commit, and this system can extract it. */
export async function hasRelease(commit: string): Promise<boolean> {
  return Deno.build.os !== "windows" &&
    await shell('git -C "$1" cat-file -e "$2^{commit}"', ROOT, commit);
}

/** Calls `body` with a temporary folder that has the source of a commit, or only its `path`. */
export async function withRelease<T>(
  commit: string,
  body: (folder: string) => Promise<T>,
  path = ".",
): Promise<T> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-old-" });
  try {
    const script = 'git -C "$1" archive "$2" "$3" | tar -x -C "$4"';
    assert.ok(await shell(script, ROOT, commit, path, folder), `${commit} can be extracted`);
    return await body(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}
