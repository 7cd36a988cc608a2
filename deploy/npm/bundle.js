// @ts-check
/**
 * Joins the source into a few files, because Node takes about a millisecond for each file, in each
 * thread. What a module loads with `import()` stays in a file of its own. Names and statements stay
 * as they are, and a comment says from which module they come.
 *
 * @module
 */

import { posix, relative } from "node:path";
import { loadTool, ROOT } from "./convert.js";

/** The modules that the server passes to `startThread()`. */
export const THREADS = ["server/worker.ts", "server/store_worker.ts", "folds/worker.ts"];

/** The end of a relative path in quotes, as in `new URL("./worker.ts", import.meta.url)`. */
const MODULE_SUFFIX = /(?<="\.\.?\/[^"\n]+\.)ts(?=")/g;

/**
 * Writes the files. Each entry keeps its path, with `.js`.
 *
 * @param {readonly string[]} entries paths in the checkout
 * @param {string} to the folder for the results
 * @param {{ input?: object, output?: object, edit?: (code: string) => string }} format further
 *   options of Rolldown, and a change to each file that keeps its lines in place
 * @returns {Promise<string[]>} the paths of the written files in `to`
 */
export async function bundle(entries, to, { input, output, edit = (code) => code }) {
  const { build } = await loadTool("rolldown/dist/index.mjs");
  /** @param {string} code */
  const renderChunk = (code) => ({ code: edit(code.replace(MODULE_SUFFIX, "js")), map: null });
  /** @type {{ output: { fileName: string }[] }} */
  const written = await build({
    cwd: ROOT,
    input: Object.fromEntries(entries.map((path) => [path.replace(/\.ts$/, ""), `./${path}`])),
    platform: "node",
    tsconfig: false,
    preserveEntrySignatures: "strict",
    plugins: [{ name: "edit", renderChunk }],
    checks: { pluginTimings: false },
    ...input,
    output: {
      dir: to,
      chunkFileNames: pathOfChunk,
      comments: { legal: true, annotation: true, jsdoc: false },
      minifyInternalExports: false,
      minify: false,
      ...output,
    },
  });
  return written.output.map(({ fileName }) => fileName);
}

/**
 * Files are one folder deep, so a module finds an entry as `../folder/file`. The client is a package
 * of its own, so its files are in its folder. What is loaded on demand has no hash in its name, so
 * that a running node still finds it after the next release has been installed.
 *
 * @param {{ moduleIds: readonly string[], isDynamicEntry: boolean }} chunk
 */
function pathOfChunk({ moduleIds, isDynamicEntry }) {
  // Ids with a NUL are helpers of the bundler.
  const paths = moduleIds.filter((id) => !id.startsWith("\0")).map((id) => relative(ROOT, id));
  const isClient = paths.every((path) => /^client[\\/]/.test(path));
  return posix.join(
    isClient ? "client" : "server",
    isDynamicEntry ? "[name].js" : "[name]-[hash].js",
  );
}
