/**
 * Keeps responses out of caches that mustn't have them. Handlers only say how long a response stays
 * valid, and these functions then restrict who may store it.
 *
 * @module
 */

import { CACHE_CONTROL } from "../protocol/mod.ts";
import type { HeaderMap } from "./reply.ts";

/**
 * Forbids shared caches to store a response that needed a token. `no-cache` isn't enough: some CDNs
 * ignore it and the `Authorization` header, and only honor `private` and `no-store`.
 */
export function keepPrivate(headers: HeaderMap): void {
  const value = headers[CACHE_CONTROL];
  if (value === undefined) {
    headers[CACHE_CONTROL] = "private";
  } else if (!value.includes("private") && !value.includes("no-store")) {
    headers[CACHE_CONTROL] = `private, ${value.replace("public, ", "")}`;
  }
}

/**
 * Sets headers for a request whose URL contains a token. They forbid caching, because caches would
 * store the URL, and keep browsers from sending the URL as `Referer`.
 */
export function keepSecret(headers: HeaderMap): void {
  const isLive = headers[CACHE_CONTROL]?.includes("no-transform");
  headers[CACHE_CONTROL] = isLive ? "no-store, no-transform" : "no-store";
  headers["referrer-policy"] = "no-referrer";
}
