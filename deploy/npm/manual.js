// @ts-check
/**
 * Builds `llms-full.txt`, the whole manual in one file for LLMs. Each release includes it.
 *
 * @module
 */

import { readFile } from "node:fs/promises";

const ROOT = new URL("../../", import.meta.url);

/**
 * Returns the introduction of `llms.txt`, followed by every page that it lists.
 *
 * @returns {Promise<string>}
 */
export async function fullManual() {
  const index = await read("llms.txt");
  const { version } = JSON.parse(await read("deno.json"));
  const pages = Array.from(
    index.matchAll(/^- \[[^\]]+\]\(([^)]+\.md)\)/gm),
    async ([, path = ""]) => `---\n\nSource: ${path}\n\n${await read(path)}`,
  );
  return [
    index.slice(0, index.indexOf("\n## ")),
    `This is the manual of version ${version}. Links are relative to the source of their page.\n`,
    ...await Promise.all(pages),
  ].join("\n");
}

/** @param {string} path relative to the checkout */
function read(path) {
  return readFile(new URL(path, ROOT), "utf8");
}
