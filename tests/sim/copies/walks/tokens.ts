/**
 * Authentication for walks, so that a command can use a token that can't see the input.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { Site } from "../../operator/site.ts";

/** A token is its own name. */
const PERMISSIONS = {
  operator: { scopes: ["read", "write", "admin"], buckets: ["*"] },
  results: { scopes: ["read", "write"], buckets: ["results"] },
};

/** Makes new machines require tokens, and adds `operator` to each request that has none. */
export function requireTokens(site: Site): Disposable {
  const tokens = Object.entries(PERMISSIONS).map(([name, permissions]) => (
    { name, sha256: createHash("sha256").update(name).digest("hex"), ...permissions }
  ));
  site.files.set("/auth.json", JSON.stringify({ tokens }));
  site.options = { ...site.options, authFile: "/auth.json" };
  const send = globalThis.fetch;
  globalThis.fetch = (url: RequestInfo | URL, init?: RequestInit) => {
    const headers = new Headers(init?.headers);
    if (!headers.has("authorization")) headers.set("authorization", "Bearer operator");
    return send(url, { ...init, headers });
  };
  return { [Symbol.dispose]: () => void (globalThis.fetch = send) };
}
