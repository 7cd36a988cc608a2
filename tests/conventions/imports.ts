/**
 * The direction of imports:
 * `server → http → node → shard → group → {raft, peer, storage, folds} → {stream, protocol, io}`.
 *
 * @module
 */

import { folderOf, isTestFile, lineAt, type SourceFile } from "./source.ts";

/** Height of each folder. Imports go from higher to lower ones. */
const HEIGHT: Readonly<Record<string, number>> = {
  server: 6,
  http: 5,
  node: 4,
  shard: 3,
  group: 2,
  raft: 1,
  peer: 1,
  folds: 1,
  storage: 1,
  stream: 0,
  protocol: 0,
  io: 0,
};

/** Folders that import no other folder, and only packages without I/O. */
export const PURE_FOLDERS: ReadonlySet<string> = new Set([
  "raft",
  "stream",
  "protocol",
]);
const PURE_PACKAGES: ReadonlySet<string> = new Set([
  "cbor-x/decode-no-eval",
  "cbor-x/encode",
]);
const TEST_PACKAGES: ReadonlySet<string> = new Set([
  "node:assert/strict",
  "fast-check",
]);

/**
 * Packages that take long to load. Except for tests, examples and adapters, files load them with `import()` when
 * they are needed.
 */
const LAZY_PACKAGES = ["@aws-sdk/client-s3", "jose", "yjs"];

/** An import in a file. */
export interface Import {
  /** The text between the quotes. */
  readonly specifier: string;
  /** Path of the imported file; undefined for packages. */
  readonly path: string | undefined;
  /** Line of the specifier. */
  readonly line: number;
}

const IMPORT =
  /(?:\bimport\s*\(\s*|\b(?:import|export)\s[^"';]*?\bfrom\s*|\bimport\s+|\bnew\s+URL\s*\(\s*)"([^"]+)"/g;

/** Every import of a file: static, dynamic, and `new URL("./worker.ts", …)`. */
export function importsOf(file: SourceFile): Import[] {
  const imports: Import[] = [];
  for (const match of file.code.matchAll(IMPORT)) {
    const specifier = match[1] ?? "";
    const isUrl = match[0].startsWith("new");
    if (isUrl && !/^\..*\.ts$/.test(specifier)) continue;
    const path = specifier.startsWith(".") ? resolvePath(file.path, specifier) : undefined;
    imports.push({ specifier, path, line: lineAt(file.code, match.index) });
  }
  return imports;
}

/** Complaints about imports that go in the wrong direction, or out of a pure folder. */
export function wrongImports(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) =>
    importsOf(file).flatMap(({ specifier, path, line }) => {
      const complaint = path === undefined
        ? packageComplaint(file.path, specifier)
        : pathComplaint(file.path, path);
      return complaint === undefined ? [] : [`${file.path}:${line}: ${complaint}`];
    })
  );
}

/** Complaints about imports that load a slow package when the program starts. */
export function eagerImports(files: readonly SourceFile[]): string[] {
  const checked = files.filter(({ path }) =>
    !isTestFile(path) && !["docs", "adapters"].includes(folderOf(path))
  );
  return checked.flatMap(({ path, code }) =>
    LAZY_PACKAGES.flatMap((name) =>
      Array.from(
        code.matchAll(new RegExp(`\\b(?:import|export)(?! type\\b)\\s[^"';(]*"${name}"`, "g")),
        (match) => `${path}:${lineAt(code, match.index)}: import ${name} by import()`,
      )
    )
  );
}

/** Imports that load a file before the importing one runs. Only `import type` is erased. */
const VALUE_IMPORT = /^(?:(?:import|export)(?! type\b)\s[^"';]*?\bfrom|import)\s*"(\.[^"]+)"/gm;

/**
 * Cycles of value imports outside of tests, each as `a.ts → b.ts → a.ts`. In a cycle, the file that
 * is loaded first decides whether a constant exists when another file needs it.
 */
export function importCycles(files: readonly SourceFile[]): string[] {
  const imported = new Map(
    files.filter(({ path }) => !isTestFile(path)).map(({ path, code }) => [
      path,
      Array.from(code.matchAll(VALUE_IMPORT), (match) => resolvePath(path, match[1] ?? "")),
    ]),
  );
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (path: string, trail: readonly string[]): void => {
    const start = trail.indexOf(path);
    if (start >= 0) cycles.push([...trail.slice(start), path].join(" → "));
    if (visited.has(path)) return;
    visited.add(path);
    for (const next of new Set(imported.get(path))) {
      visit(next, [...trail, path]);
    }
  };
  for (const path of imported.keys()) visit(path, []);
  return cycles;
}

function pathComplaint(from: string, to: string): string | undefined {
  const fromFolder = folderOf(from);
  const toFolder = folderOf(to);
  if (to === "mod.ts") {
    return fromFolder === "tests" || fromFolder === "bench" || from.endsWith("_test.ts")
      ? undefined
      : "nothing imports mod.ts";
  }
  if (fromFolder === toFolder) return undefined;
  // The manual is generated from the tables of all folders, and from the benchmarks.
  if (from.startsWith("docs/generators/")) return undefined;
  // The local cluster and its demo are programs on top of the server and the client.
  if (from.startsWith("deploy/local/") && !isTestFile(to)) return undefined;
  if (
    isTestFile(from) && (toFolder === "tests" || fromFolder === "tests" || fromFolder === "bench")
  ) {
    return undefined;
  }
  if (toFolder === "tests" || toFolder === "bench") {
    return `only tests import ${toFolder}/`;
  }
  if (fromFolder === "") return undefined;
  // The version is in the package's own manifest.
  if (to === "deno.json") return undefined;
  // They read backups, and check tokens and the runtime, as the server does.
  if (/^ctl\/(backup_store|mod|own_machine|token_check)\.ts$/.test(from)) {
    return undefined;
  }
  if (
    /^ctl\/copy\/source\/(backup_source|backup_group|cluster_store)\.ts$/.test(from)
  ) return undefined;
  if (fromFolder === "console" || fromFolder === "ctl") {
    const isBelow = toFolder === "client" || toFolder === "protocol";
    return isBelow ? undefined : `${fromFolder}/ imports client/ and protocol/ alone`;
  }
  if (fromFolder === "client") {
    return "client/ is a package of its own and imports no other folder";
  }
  if (PURE_FOLDERS.has(fromFolder)) {
    return `${fromFolder}/ is pure and imports no other folder`;
  }
  const fromHeight = HEIGHT[fromFolder];
  const toHeight = HEIGHT[toFolder];
  if (fromHeight === undefined) {
    return `${fromFolder}/ is not in the list of folders`;
  }
  if (toHeight === undefined) {
    return `${toFolder || to} is not in the list of folders`;
  }
  return fromHeight > toHeight ? undefined : `${fromFolder}/ must not import ${toFolder}/`;
}

function packageComplaint(from: string, specifier: string): string | undefined {
  const folder = folderOf(from);
  if (folder === "client" && !isTestFile(from)) {
    return `client/ has no dependencies and does not import ${specifier}`;
  }
  if (!PURE_FOLDERS.has(folder)) return undefined;
  if (PURE_PACKAGES.has(specifier)) return undefined;
  if (isTestFile(from) && TEST_PACKAGES.has(specifier)) return undefined;
  return `${folder}/ is pure and does not import ${specifier}`;
}

function resolvePath(from: string, specifier: string): string {
  const base = new URL(`file:///${from}`);
  return decodeURIComponent(new URL(specifier, base).pathname.slice(1));
}
