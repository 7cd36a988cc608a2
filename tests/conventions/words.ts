/**
 * Words that the code must not contain, and what to write instead.
 *
 * @module
 */

import { isTestFile, lineAt, type SourceFile } from "./source.ts";

interface BannedWord {
  readonly pattern: RegExp;
  readonly instead: string;
  /** Whether to search comments, too. */
  readonly inComments: boolean;
}

const BANNED_WORDS: readonly BannedWord[] = [
  { pattern: /\b(?:TODO|FIXME|XXX|HACK)\b/g, instead: "do it, or leave it out", inComments: true },
  // The exceptions are a class of Yjs and a registry key of Windows.
  {
    pattern: /\b(?!UndoManager)(?<!Session )[A-Za-z]*Manager\b/g,
    instead: "say what it does",
    inComments: false,
  },
  // "Right" alone usually means "correct", so only look for the forms that can't.
  {
    pattern: /\b(?:lacks the right|access rights)\b/g,
    instead: 'write "permission", as the manual does',
    inComments: true,
  },
  { pattern: /["']jsr:/g, instead: "use a package of npm", inComments: false },
  { pattern: /\bdeno\.land\b/g, instead: "use a package of npm", inComments: false },
  {
    pattern: /@ts-(?:ignore|nocheck)\b|\bdeno-lint-ignore-file\b/g,
    instead: "repair the type, or excuse one line with its reason",
    inComments: true,
  },
];

const BANNED_PATHS: readonly { readonly pattern: RegExp; readonly instead: string }[] = [
  {
    pattern: /(?:^|\/)(?:utils?|helpers?|common|misc)(?:\.ts$|_test\.ts$|\/)/,
    instead: "name the subject",
  },
];

/** Complaints about words and names. Skips this folder, because it contains them. */
export function wrongWords(files: readonly SourceFile[]): string[] {
  return files.filter(({ path }) => !path.startsWith("tests/conventions/")).flatMap((file) => [
    ...BANNED_PATHS.filter(({ pattern }) => pattern.test(file.path))
      .map(({ instead }) => `${file.path}: ${instead}`),
    ...BANNED_WORDS.flatMap(({ pattern, instead, inComments }) => {
      const text = inComments ? file.text : file.code;
      return Array.from(
        text.matchAll(pattern),
        (match) => `${file.path}:${lineAt(text, match.index)}: ${match[0]}: ${instead}`,
      );
    }),
  ]);
}

/** Complaints about folders whose `mod.ts` doesn't describe the folder. */
export function missingModuleDocs(files: readonly SourceFile[]): string[] {
  return files
    .filter(({ path }) => /(?:^|\/)mod\.ts$/.test(path) && !isTestFile(path))
    .filter(({ text }) => !/^(?:#![^\n]*\n)?\/\*\*(?:(?!\*\/)[^])*@module\b/.test(text))
    .map(({ path }) => `${path}: begin with a JSDoc comment that ends in @module`);
}
