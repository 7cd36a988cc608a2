/**
 * Finds the tokens that an operator has removed from an auth file that has an error.
 *
 * @module
 */

import { decodeText } from "../../protocol/mod.ts";
import { parseText } from "./auth_file.ts";
import type { AuthTexts } from "./texts.ts";

/**
 * Matches a string or a comment, as the operator has meant them. A missing quote must not hide other
 * tokens, so strings end with their line, and the slashes of URLs and stream patterns neither begin
 * nor end a comment. `#` isn't valid, but a line that begins with it is a comment, too.
 */
const STRING_OR_COMMENT =
  /"(?:[^"\\\n]|\\.)*"|(?<!:)\/\/.*|^[ \t]*#.*|(?<![\w*/]|\w\})\/\*[^]*?\*\/(?![\w*]|\{\w)/gm;
/** A file that doesn't match is empty, cut off or something else, and says nothing about tokens. */
const WHOLE = /^\{[^]*[}\]]$/;

interface Entry {
  readonly name: string;
  readonly sha256: string;
}

/**
 * Returns the files in use without the tokens whose hashes `invalid` lacks, and the names of those
 * tokens. Undefined if there are none.
 */
export function withoutRemovedTokens(
  inUse: AuthTexts,
  invalid: Uint8Array,
): { readonly texts: AuthTexts; readonly names: readonly string[] } | undefined {
  const text = textOf(invalid).toLowerCase()
    .replace(STRING_OR_COMMENT, (match) => match.startsWith('"') ? match : " ").trim();
  if (!WHOLE.test(text)) return undefined;
  // The version in use is valid.
  const file = parseText(inUse.text) as { readonly tokens?: readonly Entry[] };
  const hashes = new Set(text.match(/[0-9a-f]{64}/g));
  // The set is faster, but misses a hash that has a stray digit before it.
  const isKept = (sha256: string) => hashes.has(sha256) || text.includes(sha256);
  const { kept = [], removed } = Object.groupBy(
    file.tokens ?? [],
    ({ sha256 }) => isKept(sha256.toLowerCase()) ? "kept" : "removed",
  );
  return removed && {
    texts: { ...inUse, text: JSON.stringify({ ...file, tokens: kept }) },
    names: removed.map(({ name }) => name),
  };
}

function textOf(bytes: Uint8Array): string {
  try {
    return decodeText(bytes);
  } catch {
    // The encoding is the file's error. Hashes are ASCII, so they survive.
    return new TextDecoder().decode(bytes);
  }
}
