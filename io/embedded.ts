/**
 * The files inside a single executable application (SEA) of Node, which `deploy/binary/` builds.
 * There, each script has a URL such as `sea:/server/worker.js`.
 *
 * @module
 */

import process from "node:process";

/** Whether this is an executable from `npm run binary`. */
export const isEmbedded: boolean = import.meta.url.startsWith("sea:");

/** Returns code that runs a module of the executable, with the code cache that the build made. */
export function embeddedScript({ href }: URL): string {
  return `${embeddedText(new URL("sea:/load"))}(${JSON.stringify(href)})`;
}

/** Returns a file of the executable. @throws if it has no such file */
export function embeddedText({ href }: URL): string {
  // Not imported, because Deno lacks this module.
  return process.getBuiltinModule("node:sea").getAsset(href, "utf8");
}
