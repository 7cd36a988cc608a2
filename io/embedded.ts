/**
 * The files inside a single executable application (SEA) of Node, which `deploy/binary/` builds.
 * There, each module has a URL such as `sea:/io/embedded.ts`.
 *
 * @module
 */

import process from "node:process";

/** Whether this is an executable from `npm run binary`. */
export const isEmbedded: boolean = import.meta.url.startsWith("sea:");

/** Returns a file of the executable. @throws if it has no such file */
export function embeddedText({ href }: URL): string {
  // Not imported, because Deno lacks this module.
  return process.getBuiltinModule("node:sea").getAsset(href, "utf8");
}
