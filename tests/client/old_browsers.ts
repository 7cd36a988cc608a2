/**
 * Finds syntax and APIs that the oldest supported browsers lack. esbuild knows the syntax, and ESLint
 * checks the APIs against MDN's compatibility data.
 *
 * @module
 */

import tscompat from "@koddsson/eslint-plugin-tscompat";
import data from "@mdn/browser-compat-data" with { type: "json" };
import * as parser from "@typescript-eslint/parser";
import { Linter } from "eslint";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";

// Otherwise, esbuild keeps a process running, and offers no way to wait for its end.
Deno.env.set("ESBUILD_WORKER_THREADS", "0");
const { buildSync } = await import("esbuild");

/** The oldest supported versions, which the manual states, too. */
export const OLDEST = { safari: 15.4, chrome: 100 } as const;

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const CLIENT = join(ROOT, "client/mod.ts");
const BROWSERS = Object.entries(OLDEST);

/** The part of MDN's data about one feature that matters here. */
interface Feature {
  readonly __compat?: { readonly support: Record<string, Support | Support[]> };
}

interface Support {
  readonly version_added: string | false;
  readonly flags?: unknown;
  readonly prefix?: string;
}

/** Bundles a module, given as code with paths from the project's root. */
function filesOf(contents: string): { imported: string[]; bundled: string[] } {
  const { metafile: { inputs, outputs } } = buildSync({
    stdin: { contents, resolveDir: ROOT },
    absWorkingDir: ROOT,
    alias: { "@ursula/client": CLIENT },
    packages: "external",
    bundle: true,
    format: "esm",
    metafile: true,
    write: false,
  });
  const used = Object.values(outputs).flatMap(({ inputs }) => Object.entries(inputs))
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0).map(([path]) => path);
  const sources = (paths: string[]) =>
    paths.filter((path) => path !== "<stdin>").map((path) => join(ROOT, path));
  return { imported: sources(Object.keys(inputs)), bundled: sources(used) };
}

/**
 * Returns a line for each file that a module imports, and in which esbuild finds syntax to lower. The
 * packages are published as they are written, and without a bundler, a browser parses unused files, too.
 */
export function syntaxProblemsOf(entry: string): string[] {
  const files = filesOf(entry).imported;
  const target = BROWSERS.map(([name, version]) => `${name}${version}`);
  // esbuild only counts these as supported where a browser has the newest version of Unicode.
  const supported = { "regexp-unicode-property-escapes": true };
  const options = { entryPoints: files, outbase: ROOT, outdir: ROOT, write: false } as const;
  const lowered = buildSync({ ...options, target, supported }).outputFiles;
  return buildSync(options).outputFiles.flatMap(({ text }, at) => {
    const kept = new Set(lowered[at]?.text.split("\n"));
    const changed = text.split("\n").find((line) => !kept.has(line));
    return changed
      ? `${relative(ROOT, files[at] ?? "")}: unsupported syntax: ${changed.trim()}`
      : [];
  });
}

/** Returns a line for each missing API in the files that have code in the bundle of a module. */
export function apiProblemsOf(entry: string): string[] {
  const files = filesOf(entry).bundled;
  const program = programOf(files);
  const browserslist = BROWSERS.map(([name, version]) => `${name} ${version}`);
  const config: Linter.Config = {
    files: ["**/*.ts"],
    languageOptions: { parser, parserOptions: { programs: [program] } },
    // The plugin has the types of typescript-eslint, which differ from ESLint's.
    plugins: { tscompat } as unknown as Linter.Config["plugins"],
    rules: {
      "tscompat/tscompat": ["error", { browserslist }],
      // The plugin misses these two kinds.
      "no-restricted-properties": ["error", ...missingStatics()],
      "no-restricted-globals": ["error", ...missingIn({ ...data.api, ...data.api.Window })],
    },
  };
  const linter = new Linter({ cwd: "/" });
  return files.flatMap((file) =>
    linter.verify(Deno.readTextFileSync(file), config, file)
      .map(({ line, message }) => `${relative(ROOT, file)}:${line}: ${message}`)
  );
}

function programOf(files: readonly string[]): ts.Program {
  const options: ts.CompilerOptions = {
    target: ts.ScriptTarget.ESNext,
    module: ts.ModuleKind.Preserve,
    paths: { "@ursula/client": [CLIENT] },
    types: [],
    // The plugin doesn't see through a union with `undefined`.
    strictNullChecks: false,
  };
  // The plugin recognizes built-in types by this path, which Deno's cache doesn't have.
  const expected = "/typescript/lib";
  const actual = dirname(ts.getDefaultLibFilePath(options));
  const host = ts.createCompilerHost(options);
  host.getDefaultLibLocation = () => expected;
  host.getDefaultLibFileName = () => `${expected}/${ts.getDefaultLibFileName(options)}`;
  host.readFile = (path) => ts.sys.readFile(path.replace(expected, actual));
  return ts.createProgram(files, options, host);
}

/** Returns static members of web APIs, such as `AbortSignal.any`. */
function missingStatics(): { object: string; property: string }[] {
  return Object.entries(data.api).flatMap(([object, members]) =>
    missingIn(members as object).filter((name) => name.endsWith("_static"))
      .map((name) => ({ object, property: name.replace(/_static$/, "") }))
  );
}

/** Returns the names of the features that one of the browsers lacks. */
function missingIn(features: object): string[] {
  return Object.entries(features).filter(([, feature]) => isMissing(feature)).map(([name]) => name);
}

function isMissing({ __compat: compat }: Feature): boolean {
  if (!compat) return false;
  return BROWSERS.some(([name, oldest]) => {
    const usable = [compat.support[name] ?? []].flat().filter((one) => !one.flags && !one.prefix);
    // A version can also be "≤37", "preview" or false.
    return !usable.some((one) => parseFloat(`${one.version_added}`.replace("≤", "")) <= oldest);
  });
}
