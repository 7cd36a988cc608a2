/**
 * Finds the rare branches of the product that a run hasn't reached. Such a branch has a comment on
 * a line of its own, which says what happens there:
 *
 * ```ts
 * // mark: a removed replica drops its copy
 * ```
 *
 * V8 counts how often each block of code runs, so a mark costs the product nothing.
 *
 * @module
 */

import { readdirSync, readFileSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { Session } from "node:inspector/promises";

const ROOT = new URL("../../", import.meta.url);
const FOLDERS = [
  ...["client", "ctl", "folds", "group", "http", "io", "node", "peer", "protocol", "raft"],
  ...["server", "shard", "storage", "stream"],
];
/** A mark, up to the statement that it belongs to. */
const MARK = /^ *\/\/ mark: (.+)\n(?: *\/\/.*\n)* */gm;
/** Lines of JSDoc may show a mark as an example. */
const TRAILING_MARK = /^ *[^ *].*\/\/ mark:/;
const UNREACHED = "not reached: ";

/** A marked branch. */
export interface Mark {
  /** From the root of the repository. */
  readonly path: string;
  readonly name: string;
}

/** All marks in these folders of the repository. */
export function findMarks(folders: readonly string[] = FOLDERS): Mark[] {
  return folders.flatMap((folder) =>
    readdirSync(new URL(folder, ROOT), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts") && !name.endsWith("_test.ts"))
      .sort()
      .flatMap((file) => {
        const path = `${folder}/${file}`;
        return marksIn(path, readFileSync(new URL(path, ROOT), "utf8"));
      })
  );
}

/** The marks in the text of a file. @throws if one is behind code, where it would be overlooked */
export function marksIn(path: string, text: string): Mark[] {
  const at = text.split("\n").findIndex((line) => TRAILING_MARK.test(line));
  if (at >= 0) throw new Error(`${path}:${at + 1}: a mark needs a line of its own`);
  return Array.from(text.matchAll(MARK), ([, name = ""]) => ({ path, name }));
}

/**
 * Begins to count. V8 only counts blocks in functions that haven't run yet.
 * @returns a function that ends this, and returns the marks that weren't reached
 */
export async function watchMarks(marks = findMarks()): Promise<() => Promise<Mark[]>> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
  return async () => {
    try {
      const { result: scripts } = await session.post("Profiler.takePreciseCoverage");
      await session.post("Debugger.enable");
      const unreached: Mark[] = [];
      for (const mark of marks) {
        const { href } = new URL(mark.path, ROOT);
        const script = scripts.find(({ url }) => url === href);
        if (script === undefined || !await isReached(session, script, mark)) unreached.push(mark);
      }
      return unreached;
    } finally {
      await session.post("Profiler.stopPreciseCoverage");
      session.disconnect();
    }
  };
}

async function isReached(
  session: Session,
  { scriptId, functions }: Profiler.ScriptCoverage,
  { path, name }: Mark,
): Promise<boolean> {
  // Positions refer to the code without its types, which still has the comments.
  const { scriptSource } = await session.post("Debugger.getScriptSource", { scriptId });
  const match = [...scriptSource.matchAll(MARK)].find(([, found]) => found === name);
  if (match === undefined) throw new Error(`${path}: "${name}" isn't before a statement`);
  const at = match.index + match[0].length;
  // Ranges are nested, and outer ones come first.
  const range = functions
    .flatMap(({ ranges, isBlockCoverage }) => ranges.map((one) => ({ ...one, isBlockCoverage })))
    .findLast(({ startOffset, endOffset }) => startOffset <= at && at < endOffset);
  if (range === undefined || range.count === 0) return false;
  if (!range.isBlockCoverage) throw new Error(`${path}: "${name}" ran before the counting began`);
  return true;
}

/** The line of a report for a mark that wasn't reached. */
export function unreachedLine({ path, name }: Mark): string {
  return `${UNREACHED}${path}: ${name}`;
}

/** Whether a line is from {@linkcode unreachedLine}. */
export function isUnreachedLine(line: string): boolean {
  return line.startsWith(UNREACHED);
}

/** Of the lines of several processes, those for the marks that none of them has reached. */
export function unreachedByAll(reports: readonly (readonly string[])[]): string[] {
  const [first = []] = reports;
  return first.filter((line) => reports.every((lines) => lines.includes(line)));
}
