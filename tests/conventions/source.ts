/**
 * The project's source files, for the tests of code style.
 *
 * @module
 */

/** A source file. */
export interface SourceFile {
  /** Path from the project's root, with `/`. */
  readonly path: string;
  readonly text: string;
  /** The text with blanks instead of comments. Line breaks stay. */
  readonly code: string;
}

const ROOT = new URL("../../", import.meta.url);
const SKIPPED = new Set(["node_modules", "ursula-data", "coverage", "dist", "npm", "target"]);

/** Folders whose files belong neither to the server nor to its tests. */
const OTHER_FOLDERS = new Set(["console", "docs", "deploy"]);

/** Creates a file to test these tests with. */
export function sourceFile(path: string, text: string): SourceFile {
  return { path, text, code: blankComments(text) };
}

let allFiles: Promise<SourceFile[]> | undefined;

/** All TypeScript files of the project, sorted by path. They are only read once. */
export async function sourceFiles(): Promise<SourceFile[]> {
  return [...await (allFiles ??= readSourceFiles())];
}

async function readSourceFiles(): Promise<SourceFile[]> {
  const files: SourceFile[] = [];
  for (const path of [...await paths(".ts"), ...await paths(".tsx")].sort()) {
    files.push(sourceFile(path, await readProjectFile(path)));
  }
  return files;
}

/** The files of the server and of `ursulactl`, without their tests. */
export async function productFiles(): Promise<SourceFile[]> {
  const files = await sourceFiles();
  return files.filter(({ path }) => !isTestFile(path) && !OTHER_FOLDERS.has(folderOf(path)));
}

/** Reads a file of the project. */
export function readProjectFile(path: string): Promise<string> {
  return Deno.readTextFile(new URL(path, ROOT));
}

/** Paths of all files in the project that end in `suffix`, sorted. */
export async function paths(suffix: string): Promise<string[]> {
  const found: string[] = [];
  const folders = [""];
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    for await (const entry of Deno.readDir(new URL(`./${folder}`, ROOT))) {
      if (entry.name.startsWith(".") || SKIPPED.has(entry.name)) continue;
      if (entry.isDirectory) folders.push(`${folder}${entry.name}/`);
      else if (entry.name.endsWith(suffix)) found.push(folder + entry.name);
    }
  }
  return found.sort();
}

/** First folder of a path; `""` for files in the root. */
export function folderOf(path: string): string {
  const slash = path.indexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}

/** Whether the file is only for tests. */
export function isTestFile(path: string): boolean {
  const folder = folderOf(path);
  return path.endsWith("_test.ts") || folder === "tests" || folder === "bench";
}

/** Line of a position in a text, counted from 1. */
export function lineAt(text: string, position: number): number {
  return text.slice(0, position).split("\n").length;
}

/**
 * A string, a template without nested templates, a regular expression where one is allowed, or a
 * comment. This is one expression, so that none of them is found inside another.
 */
const LITERAL_OR_COMMENT =
  /"(?:[^"\\\n]|\\[^])*"|'(?:[^'\\\n]|\\[^])*'|`(?:[^`\\]|\\[^])*`|(?<=(?:^|[(,=:[!&|?{};+]|return|=>)\s*)\/(?![/*])(?:[^/\\[\n]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\/|\/\/[^\n]*|\/\*[^]*?\*\//g;

/** Replaces comments with blanks. All other characters keep their positions. */
export function blankComments(text: string): string {
  return text.replace(
    LITERAL_OR_COMMENT,
    (match) =>
      match.startsWith("//") || match.startsWith("/*") ? match.replace(/[^\n]/g, " ") : match,
  );
}
