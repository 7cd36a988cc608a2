/**
 * Hashes for the names under which the durable `fetch` remembers responses, and for the bodies of a
 * chat's queue. Other releases read them, so the results must never change.
 *
 * @module
 */

import { toBytes } from "../encoding/content.ts";

/** Returns a hash that can be stored in place of credentials. */
export async function digestOf(text: string): Promise<string> {
  // Some runtimes have no `crypto`.
  if (!globalThis.crypto?.subtle) return hashOf(text);
  const bytes = new Uint8Array(await crypto.subtle.digest("SHA-256", toBytes(text)));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Only tells the requests of one user apart. `crypto.subtle` isn't available to all pages. */
export function hashOf(text: string): string {
  let [one, other] = [0x811c9dc5, 0x9747b28c];
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    one = Math.imul(one ^ unit, 0x01000193);
    other = Math.imul(other ^ unit, 0x85ebca6b);
  }
  return [one, other, text.length].map((part) => (part >>> 0).toString(36)).join("-");
}
