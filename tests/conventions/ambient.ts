/**
 * Only a few files can use `Deno.`. The pure folders can't use clocks, random numbers, timers or
 * the network either.
 *
 * @module
 */

import { PURE_FOLDERS } from "./imports.ts";
import { folderOf, isTestFile, lineAt, type SourceFile } from "./source.ts";

/**
 * Files that can use `Deno.`, apart from tests: what Node lacks or does differently. Everything else
 * uses `node:` modules, which work on both.
 */
const DENO_FILES: ReadonlySet<string> = new Set([
  "io/runtime.ts",
  "io/debug_signal.ts",
  "io/fetch.ts",
  "io/lock.ts",
  "io/socket.ts",
  "io/connections.ts",
  "http/transport/deno_server.ts",
  "server/exit.ts",
  "client/transport/http1.ts",
  "console/build.ts",
]);

const DENO = /\bDeno\b/g;
const AMBIENT =
  /\bDate\.now\b|\bnew Date\(\)|\bperformance\.|\bMath\.random\b|\bcrypto\.|\bset(?:Timeout|Interval)\b|\bqueueMicrotask\b|\bfetch\(|\bprocess\.|\bnavigator\.|\bconsole\.|\bnew Worker\b/g;

/** Complaints about files that use what they must not. */
export function wrongAmbients(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) => {
    // The examples of docs/ are programs of their own.
    if (isTestFile(file.path) || folderOf(file.path) === "docs") return [];
    const complaints: string[] = [];
    if (!DENO_FILES.has(file.path)) complaints.push(...finds(file, DENO, "belongs in io/"));
    if (PURE_FOLDERS.has(folderOf(file.path))) {
      complaints.push(...finds(file, AMBIENT, "is not allowed in a pure folder"));
    }
    return complaints;
  });
}

function finds(file: SourceFile, pattern: RegExp, why: string): string[] {
  return Array.from(
    file.code.matchAll(pattern),
    (match) => `${file.path}:${lineAt(file.code, match.index)}: ${match[0]} ${why}`,
  );
}
