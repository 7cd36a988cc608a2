/**
 * Turns a text into the pattern that finds it. People type what they see, or paste what is stored.
 *
 * @module
 */

import { isJson } from "../../client/encoding/content.ts";
import { unescapeJson } from "../text/json.ts";
import { withoutSymbols } from "../text/visible.ts";

/** Stored JSON has quotes around names and no spaces. The console shows it the other way round. */
const JSON_MARKS: Readonly<Record<string, string>> = {
  "{": '\\{"??',
  ":": '"?:',
  ": ": '(?:: |"?(?<="):)',
  ", ": '(?:, |,(?=["{[\\d-]|true|false|null)"??)',
};

/** Returns a pattern that ignores case. Use it on JSON after {@linkcode unescapeJson}. */
export function patternOf(text: string, contentType: string): RegExp {
  const isParsed = isJson(contentType);
  const forms = [text, withoutSymbols(text)];
  if (isParsed) forms.push(unescapeJson(text));
  // Lines of JSON and events are stored and shown as text, with the escapes of their writer.
  else if (/json|event-stream/i.test(contentType)) {
    const escaped = JSON.stringify(text).slice(1, -1).replace(/[^ -~]/g, escapeOf);
    forms.push(escaped, escaped.replaceAll("/", "\\/"));
  }
  const sourceOf = (form: string) =>
    form.replace(/[:,] |[:\\^$.*+?()[\]{}|]/g, (mark) => {
      return (isParsed && JSON_MARKS[mark]) || (/[:,]/.test(mark) ? mark : `\\${mark}`);
    });
  return new RegExp(Array.from(new Set(forms), sourceOf).join("|"), "iu");
}

function escapeOf(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
