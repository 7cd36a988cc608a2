/**
 * Finds what the examples of a page need, but its readers can't see. The words after the language
 * of a code block are only for tests: a rendered page doesn't show them.
 *
 * @module
 */

/** What the installation in `docs/install.md` provides. */
export const INSTALLED = ["@ursula/adapters", "@ursula/client", "@ursula/server"];

const FENCE = /^( *)```(\w*)([^\n]*)\n([^]*?)^\1```$/gm;
const FILE_NAME = /^[^\s=]+\.\w+$/;
const SCRIPTS = ["ts", "tsx", "js", "jsx"];
const IMPORT = /(?:\bfrom |^import |\bimport\(|\brequire\()"([^"\s]+)"/gm;
/** A command in a sentence, where it can have a line break, or in a code block. */
const INSTALL = /`npm\s+install\s([^`]+)`|^ *(?:\$ )?npm install ([^#&\n]+)/gm;
/** A package of a registry, with an optional version. Not a flag or a path. */
const PACKAGE = /^(?:@[\w.-]+\/)?\w[\w.-]*(?:@[\w.^~-]+)?$/;

/** Returns the packages that a page tells its readers to install, with their versions if any. */
export function installsOf(markdown: string): string[] {
  return Array.from(markdown.matchAll(INSTALL))
    .flatMap(([, inSentence, inBlock]) => (inSentence ?? inBlock ?? "").split(/\s+/))
    .filter((word) => PACKAGE.test(word) && !word.endsWith(".tgz"));
}

/** Returns a line for each file without a visible name, and each package that isn't installed. */
export function invisibleIn(markdown: string): string[] {
  const installed = new Set([...INSTALLED, ...installsOf(markdown).map(packageOf)]);
  const problems: string[] = [];
  let end = 0;
  for (const match of markdown.matchAll(FENCE)) {
    const [whole, , language = "", rest = "", code = ""] = match;
    const paragraph = markdown.slice(end, match.index).trim().split(/\n\s*\n/).at(-1) ?? "";
    end = match.index + whole.length;
    const line = markdown.slice(0, match.index).split("\n").length;
    const file = rest.split(" ").find((word) => FILE_NAME.test(word));
    if (file !== undefined && !paragraph.includes(`\`${file}\``)) {
      problems.push(`${line}: the paragraph before this block doesn't name \`${file}\``);
    }
    if (!SCRIPTS.includes(language)) continue;
    for (const [, specifier = ""] of code.matchAll(IMPORT)) {
      // `@/` is the root of a project in Next.js.
      if (/^(?:\.|@?\/|node:)/.test(specifier) || installed.has(packageOf(specifier))) continue;
      problems.push(`${line}: the page has no \`npm install ${packageOf(specifier)}\``);
    }
  }
  return problems;
}

/** Returns the name of a package without `npm:`, a version or a path. */
function packageOf(specifier: string): string {
  return /^(?:npm:)?((?:@[^/]+\/)?[^/@]+)/.exec(specifier)?.[1] ?? specifier;
}
