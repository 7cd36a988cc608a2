// @ts-check
/**
 * The license texts that must be distributed with the executables.
 *
 * @module
 */

import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { readJson, ROOT } from "../npm/convert.js";

/** Already bundled into the console's page, and only installed for their licenses. */
const CONSOLE = ["anser", "preact", "uplot"];

/**
 * Returns the licenses of Ursula, of its packages and of Node.
 *
 * @param {string} server where the server's packages are installed
 * @param {string} tools where the packages of this folder are installed
 * @param {string} runtime the name of Node's package
 */
export async function licenses(server, tools, runtime) {
  const { packages } = await readJson(join(server, "node_modules/.package-lock.json"));
  const folders = [
    ROOT,
    ...Object.keys(packages).filter((path) => packages[path].version)
      .map((path) => join(server, path)),
    ...[...CONSOLE, runtime].map((name) => join(tools, "node_modules", name)),
  ];
  return (await Promise.all(folders.map(sectionOf))).join("\n\n");
}

/** @param {string} folder of a package */
async function sectionOf(folder) {
  const { name, version, license } = await readJson(join(folder, "package.json"));
  const files = (await readdir(folder)).filter((file) => /^(?:licen[cs]e|notice)\b/i.test(file));
  // Some packages of the AWS SDK have no file. Ursula's own section has the text of their license.
  if (files.length === 0 && license !== "Apache-2.0") {
    throw new Error(`${name} has no license file`);
  }
  const texts = await Promise.all(files.map((file) => readFile(join(folder, file), "utf8")));
  return [`===== ${name} ${version} (${license}) =====`, ...texts].join("\n\n");
}
