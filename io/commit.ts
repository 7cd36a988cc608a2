/**
 * The git commit that this program was built from.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { embeddedText, isEmbedded } from "./embedded.ts";
import { isGranted } from "./runtime.ts";

/** The file in which packages and executables record their commit. */
const BUILT_FROM = "dist/commit";
const COMMIT = /^(?:[0-9a-f]{40}|[0-9a-f]{64})$/;

/**
 * The commit of a checkout, or the one that a package was built from; null if it is unknown. Only
 * reads files that the process has permission for.
 *
 * @param root the program's folder; undefined if it was loaded from the network
 */
export function findCommit(root: string | undefined = ownFolder()): string | null {
  if (isEmbedded) return embeddedText(new URL(`../${BUILT_FROM}`, import.meta.url)) || null;
  if (root === undefined) return null;
  const found = commitOfCheckout(resolve(root, ".git")) ?? textOf(resolve(root, BUILT_FROM));
  return found !== undefined && COMMIT.test(found) ? found : null;
}

function ownFolder(): string | undefined {
  const { dirname } = import.meta;
  return dirname && resolve(dirname, "..");
}

/** Reads the commit of `HEAD`. Layout: https://git-scm.com/docs/gitrepository-layout */
function commitOfCheckout(git: string): string | undefined {
  // In a worktree, `.git` isn't a folder, but a file with the path of the real Git folder.
  const elsewhere = /^gitdir: (.+)$/.exec(textOf(git) ?? "")?.[1];
  const folder = resolve(git, "..", elsewhere ?? git);
  const head = textOf(resolve(folder, "HEAD"));
  const branch = /^ref: (.+)$/.exec(head ?? "")?.[1];
  if (branch === undefined) return head;
  const shared = resolve(folder, textOf(resolve(folder, "commondir")) ?? ".");
  return textOf(resolve(shared, branch)) ??
    textOf(resolve(shared, "packed-refs"))?.split("\n")
      .find((line) => line.endsWith(` ${branch}`))?.split(" ")[0];
}

function textOf(path: string): string | undefined {
  try {
    return isGranted({ name: "read", path }) ? readFileSync(path, "utf8").trim() : undefined;
  } catch {
    return undefined;
  }
}
