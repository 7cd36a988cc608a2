// @ts-check
/**
 * Collects the pages of the site: the README, and everything that its links lead to. As on GitHub,
 * a link to a source file shows that file, and a link to a folder lists it.
 *
 * @module
 */

import { existsSync, statSync } from "node:fs";
import { cp, readdir, readFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { ROOT, write } from "../npm/convert.js";

/** Matches code, in order to skip it, or captures the path of a relative link. */
const LINK = /^ *```[^]*?^ *```$|`[^`]*`|(?<=\]\(|^\[\w+\]: )(?!\w+:)([^)#\s]+)/gm;
const IMAGE = /\.(png|svg)$/;
const UNLISTED = /^(\.|node_modules$|ursula-data$)|\.wasm$/;
const HIGHLIGHTED = /\.(css|html|js|rs|ts|tsx|yaml)$/;

/**
 * Writes all pages and images into a folder.
 *
 * @param {string} folder
 * @throws {Error} for a link to a missing file
 */
export async function copyPages(folder) {
  const paths = new Set(["README.md"]);
  for (const path of paths) {
    if (IMAGE.test(path)) {
      await cp(join(ROOT, path), join(folder, path));
      continue;
    }
    const page = pageOf(path), base = posix.dirname(page);
    const text = (await markdownOf(path)).replace(LINK, (all, link) => {
      if (link === undefined) return all;
      const target = posix.join(base, link), readme = posix.join(target, "README.md");
      if (!existsSync(join(ROOT, target))) throw new Error(`${path} has a dead link: ${link}`);
      paths.add(existsSync(join(ROOT, readme)) ? readme : target);
      return `./${posix.relative(`/${base}`, `/${pageOf(target)}`)}`;
    });
    await write(join(folder, page), text);
  }
}

/** Returns the parts of the manual's index, each with its pages and its sections. */
export async function sidebar() {
  const [, ...parts] = (await markdownOf("docs/README.md")).split(/^## /m);
  return parts.map((part) => {
    const [start = "", ...sections] = part.split(/^### /m);
    const { text, items } = groupOf(start);
    const groups = sections.map((section) => ({ ...groupOf(section), collapsed: true }));
    return { text, items: [...items, ...groups] };
  });
}

/**
 * Returns a section's heading, and the first link of each of its list items.
 *
 * @param {string} section starts with the text of its heading
 */
function groupOf(section) {
  return {
    text: section.slice(0, section.indexOf("\n")),
    items: Array.from(section.matchAll(/^- \[(.+?)\]\((.+?)\)/gm), ([, text, link = ""]) => ({
      text,
      link: `/${pageOf(posix.join("docs", link))}`.replace(/index\.md$/, ""),
    })),
  };
}

/** Returns where a file or folder of the checkout is in the site. @param {string} path */
function pageOf(path) {
  if (isFolder(path)) return posix.join(path, "index.md");
  if (path.endsWith(".md") || IMAGE.test(path)) return path.replace(/README\.md$/, "index.md");
  // VitePress would take a name with the file's extension for a download.
  return `${path.replaceAll(".", "-")}.md`;
}

/** @param {string} path */
async function markdownOf(path) {
  const head = `---\nsearch: false\naside: false\nnext: false\n---\n\n# \`${path}\`\n\n`;
  if (isFolder(path)) {
    const names = (await readdir(join(ROOT, path))).filter((name) => !UNLISTED.test(name));
    return head + names.map((name) => `- [\`${name}\`](${name})\n`).join("");
  }
  const text = await readFile(join(ROOT, path), "utf8");
  if (path === "README.md") return withPictureFirst(text);
  if (path.endsWith(".md")) return text;
  return `${head}\`\`\`${HIGHLIGHTED.exec(path)?.[1] ?? "text"}\n${text}\`\`\`\n`;
}

/**
 * Moves the picture below the first paragraph. In a checkout, the commands have that place.
 *
 * @param {string} text
 */
function withPictureFirst(text) {
  const parts = text.split("\n\n"), at = parts.findIndex((part) => part.startsWith("!["));
  return parts.toSpliced(at, 1).toSpliced(2, 0, parts[at] ?? "").join("\n\n");
}

/** @param {string} path */
function isFolder(path) {
  return statSync(join(ROOT, path)).isDirectory();
}
