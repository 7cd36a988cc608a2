// @ts-check
/**
 * Builds the packages `@ursula/client` and `@ursula/adapters`, as ES modules and as CommonJS.
 *
 * @module
 */

import { copyFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { convert, convertToCommonJs, entriesOf, readJson, ROOT, writeJson } from "./convert.js";

const { version: clientVersion } = await readJson(join(ROOT, "client/deno.json"));

/** Each adapter only needs those that its app already has. */
const OPTIONAL_PEERS = {
  "@assistant-ui/react": "*",
  "ai": ">=6.0.0",
  "react": "*",
  "y-protocols": "^1.0.6",
  "yjs": "^13.6.0",
};

/** Fields for the `package.json` of each folder, besides those from its `deno.json`. */
const FIELDS = {
  client: { description: "A client for the Durable Streams Protocol" },
  adapters: {
    description: "Connects Ursula's streams with React, MCP and other libraries",
    peerDependencies: { "@ursula/client": `^${clientVersion}`, ...OPTIONAL_PEERS },
    peerDependenciesMeta: mapValues(OPTIONAL_PEERS, () => ({ optional: true })),
  },
};

/** The folders of the checkout that are packages of their own. */
export const LIBRARIES = /** @type {(keyof typeof FIELDS)[]} */ (Object.keys(FIELDS));

/**
 * @param {keyof typeof FIELDS} folder of the checkout
 * @param {string} to the folder for the package
 */
export async function buildLibrary(folder, to) {
  const from = join(ROOT, folder);
  const config = await readJson(join(from, "deno.json"));
  const entries = entriesOf(config);
  // The client is bundled with the server, because `ursulactl` shares its files.
  if (folder !== "client") await convert(from, to, entries, "js");
  await convert(from, to, entries, "d.ts");
  await convertToCommonJs(from, join(to, "cjs"), entries);
  await copyFile(join(ROOT, "LICENSE"), join(to, "LICENSE"));
  await copyFile(join(from, "README.md"), join(to, "README.md"));
  const { name, version, license, exports } = config;
  await writeJson(join(to, "package.json"), {
    ...{ name, version, license, type: "module", ...FIELDS[folder] },
    ...fieldsWithoutExports(exports),
    // An adapter must get the same build of Yjs or React as the code that requires it.
    exports: mapValues(exports, (path) => conditionsOf(path, folder === "client")),
  });
}

/**
 * @param {string} path of an entry point's source
 * @param {boolean} isShared whether `require()` gets the ES module where Node can load that, so that
 *   a program has only one `UrsulaError`
 */
function conditionsOf(path, isShared) {
  const [module, commonJs] = [filesOf(".", path), filesOf("cjs", path)];
  const shared = isShared ? { "module-sync": module.default } : {};
  return { require: { types: commonJs.types, ...shared, default: commonJs.default }, ...module };
}

/**
 * With `"module": "commonjs"`, TypeScript 5 doesn't read `exports`.
 *
 * @param {Record<string, string>} exports
 */
function fieldsWithoutExports({ ".": main, ...others }) {
  const paths = Object.entries(others).map(([entry, path]) => [
    posix.normalize(entry),
    [filesOf("cjs", path).types],
  ]);
  return {
    ...main && { main: filesOf("cjs", main).default, types: filesOf("cjs", main).types },
    typesVersions: { "*": Object.fromEntries(paths) },
  };
}

/**
 * @param {string} folder in the package
 * @param {string} path of the source
 */
function filesOf(folder, path) {
  const stem = `./${posix.join(folder, path).replace(/\.ts$/, "")}`;
  return { types: `${stem}.d.ts`, default: `${stem}.js` };
}

/**
 * @param {Record<string, string>} object
 * @param {(value: string) => object} map
 */
function mapValues(object, map) {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value)]));
}
