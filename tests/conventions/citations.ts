/**
 * Comments and pages only cite texts that their readers have.
 *
 * @module
 */

import { lineAt, type SourceFile } from "./source.ts";

/** A section of a specification that is not part of the project. It can go over a line break. */
const CITATION = /\bSPEC(?:'s)?[\s*/]+(?:sections?\b|\d)/g;

/** Complaints about citations in comments, and in files without code. Strings don't count. */
export function wrongCitations(files: readonly SourceFile[]): string[] {
  return files.flatMap(({ path, text, code }) =>
    Array.from(text.matchAll(CITATION))
      // Comments are blank in `code`.
      .filter(({ index }) => code[index] !== text[index])
      .map(({ index }) =>
        `${path}:${lineAt(text, index)}: give the reason itself, or cite a heading in docs/`
      )
  );
}
