// @ts-check
/**
 * Bundles an entry point into one CommonJS script, because a single executable can't import modules.
 *
 * @module
 */

import { readFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { readJson, ROOT } from "../npm/convert.js";

/**
 * The URL of a file inside the executable; see `io/embedded.ts`.
 *
 * @param {string} path in the checkout
 */
export function embeddedUrl(path) {
  return `sea:/${path}`;
}

/**
 * Writes the script, and returns its path in `folder`.
 *
 * @param {any} esbuild untyped, because it is only installed during a build
 * @param {string} entry a path in the checkout
 * @param {string} folder where the server's packages are installed
 */
export async function bundle(esbuild, entry, folder) {
  /** Gives each module its own `import.meta`. @param {{ path: string }} file */
  const load = async ({ path }) => {
    const sourcefile = relative(ROOT, path);
    const define = {
      "import.meta": JSON.stringify({
        url: embeddedUrl(sourcefile),
        main: sourcefile === entry,
      }),
    };
    const source = await readFile(path, "utf8");
    if (!source.includes("import.meta")) return undefined;
    const { code } = await esbuild.transform(source, {
      loader: "ts",
      sourcefile,
      define,
    });
    return { contents: code };
  };
  const { dependencies } = await readJson(join(folder, "package.json"));
  const outfile = entry.replace(/ts$/, "cjs");
  await esbuild.build({
    entryPoints: [join(ROOT, entry)],
    absWorkingDir: folder,
    outfile,
    bundle: true,
    platform: "node",
    format: "cjs",
    supported: { "dynamic-import": false },
    // Every thread keeps its script in memory. Names stay, for stack traces and profiles.
    minifyWhitespace: true,
    lineLimit: 200,
    // Aliases are resolved in `folder` instead of the checkout.
    alias: Object.fromEntries(
      Object.keys(dependencies).map((name) => [name, name]),
    ),
    // The function keeps a thread's variables out of the global scope. It gets the regular
    // `require`, because the executable's own bypasses the hooks of OpenTelemetry.
    banner: { js: '(function (require) { "use strict";' },
    footer: {
      js: '})(require("node:module").createRequire(process.execPath));',
    },
    plugins: [{
      name: "import-meta",
      /** @param {{ onLoad(options: { filter: RegExp }, callback: typeof load): void }} build */
      setup: (build) => build.onLoad({ filter: /\.ts$/ }, load),
    }],
  });
  return outfile;
}
