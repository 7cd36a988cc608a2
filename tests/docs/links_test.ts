/** Checks links between pages, and links from other files to headings. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const ROOT = new URL("../../", import.meta.url);
const FENCE = /^ *```[^]*?^ *```$/gm;
const LINK = /\]\(([^)\s]+)\)/g;
/** Links to headings in code, comments and YAML, including pages in subdirectories. */
const MENTION = /\b(docs\/[\w/-]+\.md#[\w-]+)/g;

/** Returns files of the repository with these endings, relative to its root. */
async function filesWith(...endings: string[]): Promise<string[]> {
  const { stdout } = await new Deno.Command("git", {
    args: ["ls-files", "--cached", "--others", "--exclude-standard", ...endings],
    cwd: ROOT,
  }).output();
  return new TextDecoder().decode(stdout).trim().split("\n");
}

/** Returns the anchors of a page: those that GitHub creates for headings, and its own. */
function anchorsOf(markdown: string): Set<string> {
  const text = markdown.replaceAll(FENCE, "");
  const headings = Array.from(
    text.matchAll(/^#+ (.+)$/gm),
    ([, heading = ""]) =>
      heading.toLowerCase().replace(/[^\p{L}\p{N}\s_-]/gu, "").replace(/\s/g, "-"),
  );
  return new Set([
    ...headings,
    ...Array.from(text.matchAll(/<a id="(.+?)">/g), ([, id = ""]) => id),
  ]);
}

/** Returns the problem of a link, or undefined if it works. */
async function problemOf(link: string, page: URL): Promise<string | undefined> {
  const target = new URL(link, page);
  const path = fileURLToPath(new URL(target.pathname, target));
  try {
    if ((await Deno.stat(path)).isDirectory) return undefined;
  } catch {
    return "no such file";
  }
  const anchor = target.hash.slice(1);
  if (anchor === "" || !path.endsWith(".md")) return undefined;
  return anchorsOf(await Deno.readTextFile(path)).has(anchor) ? undefined : "no such heading";
}

Deno.test("all links in the documentation work", async () => {
  const problems: string[] = [];
  for (const path of await filesWith("*.md", "llms.txt")) {
    const page = new URL(path, ROOT);
    const text = (await Deno.readTextFile(page)).replaceAll(FENCE, "");
    for (const [, link = ""] of text.matchAll(LINK)) {
      const problem = /^\w+:/.test(link) ? undefined : await problemOf(link, page);
      if (problem !== undefined) problems.push(`${path}: ${link}: ${problem}`);
    }
  }
  for (const path of await filesWith("*.ts", "*.tsx", "*.py", "*.rs", "deploy/*")) {
    for (const [, link = ""] of (await Deno.readTextFile(new URL(path, ROOT))).matchAll(MENTION)) {
      const problem = await problemOf(link, ROOT);
      if (problem !== undefined) problems.push(`${path}: ${link}: ${problem}`);
    }
  }
  assert.deepEqual(problems, []);
});

Deno.test("the index lists every page of the manual", async () => {
  const index = await Deno.readTextFile(new URL("docs/README.md", ROOT));
  const listed = Array.from(index.matchAll(LINK), ([, link]) => `docs/${link}`);
  const unlisted = (await filesWith("docs/*.md")).filter((page) => !listed.includes(page));
  assert.deepEqual(unlisted, ["docs/README.md"]);
});

Deno.test("mentions of reference pages are found and checked", async () => {
  const link = "docs/reference/ursulactl.md#status";
  assert.deepEqual(`// See ${link}.`.match(MENTION), [link]);
  assert.equal(await problemOf(link, ROOT), undefined);
  assert.equal(await problemOf(`${link}-missing`, ROOT), "no such heading");
});

Deno.test("anchorsOf() returns the anchors of GitHub", () => {
  const page =
    '# Size, disk & `--flag`\n```sh\n# a comment\n```\n### What isn\'t there\n<a id="old"></a>';
  assert.deepEqual([...anchorsOf(page)], ["size-disk----flag", "what-isnt-there", "old"]);
});
