import { hexLine } from "../text/hex.ts";
import { colorJson, compactJson, type JsonKind, unescapeJson } from "../text/json.ts";
import { sliceText, visibleLine } from "../text/visible.ts";

/** How to show messages. */
export type ContentKind = "json" | "text" | "bytes";

/** Returns how to show messages with a content type. */
export function kindOfType(contentType: string): ContentKind {
  const type = (contentType.split(";")[0] ?? "").trim().toLowerCase();
  if (type === "application/json") return "json";
  const isText = type.startsWith("text/") ||
    /[/+](?:json|xml|yaml|x-ndjson|javascript)$/.test(type);
  return isText ? "text" : "bytes";
}

const PREVIEW_LENGTH = 320;
/** Enough for that length even if each character is an escape, so none is shown in half. */
export const PREVIEW_BYTES: number = 6 * (PREVIEW_LENGTH + 2);
const PREVIEW_HEX_BYTES = 48;

/** Returns the start of a message, in parts with one color each. */
export function previewOf(bytes: Uint8Array, kind: ContentKind): [JsonKind | "plain", string][] {
  if (kind === "bytes") return [["plain", hexLine(bytes, PREVIEW_HEX_BYTES)]];
  // An incomplete character at the end is left out.
  const text = new TextDecoder().decode(bytes.subarray(0, PREVIEW_BYTES), { stream: true });
  if (kind === "text") return [["plain", visibleLine(sliceText(text, 0, PREVIEW_LENGTH))]];
  const pieces: [JsonKind, string][] = [];
  let left = PREVIEW_LENGTH;
  for (const [kind, piece] of colorJson(compactJson(text))) {
    if (left <= 0) break;
    const shown = sliceText(spaced(kind, unescapeJson(piece)), 0, left);
    pieces.push([kind, visibleLine(shown)]);
    left -= shown.length;
  }
  return pieces;
}

/** Adds spaces and removes the quotes of names, which is easier to read. */
function spaced(kind: JsonKind, piece: string): string {
  if (kind === "key") return piece.slice(1, -1);
  return kind === "mark" ? piece.replace(/[,:]/g, "$& ") : piece;
}
