/**
 * Tests with earlier releases, which come from the history of this repository.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("..", import.meta.url));

/** An earlier release. */
export interface Release {
  readonly commit: string;
  /** The newest command version that it supports. */
  readonly commandVersion: number;
}

/** The data of these releases must open, and take writes. */
export const RELEASES: readonly Release[] = [
  { commit: "c1fd6e8", commandVersion: 1 },
  { commit: "48fbe99", commandVersion: 2 },
  { commit: "283b6b11", commandVersion: 4 },
  { commit: "7bed8708", commandVersion: 6 },
  { commit: "75adb2b9", commandVersion: 9 },
  { commit: "60ece95b", commandVersion: 12 },
  { commit: "6dfe9ac2", commandVersion: 13 },
  { commit: "6e1078c", commandVersion: 19 },
  { commit: "d7e7687", commandVersion: 21 },
  { commit: "9f2f8a6", commandVersion: 22 },
  { commit: "0337166", commandVersion: 22 },
  { commit: "e6b1557", commandVersion: 22 },
  { commit: "2a97ac36", commandVersion: 22 },
  { commit: "585d0ac3", commandVersion: 23 },
  { commit: "472c6bb9", commandVersion: 24 },
];
/** The only release with which a rolling upgrade and a rollback must work. */
export const PREVIOUS = RELEASES.at(-1) as Release; // the list isn't empty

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
