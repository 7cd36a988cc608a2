/**
 * Tokens with limits. Users always send their tokens, which nodes ignore without an auth file.
 *
 * @module
 */

import { createHash } from "node:crypto";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };

/** What each token may do. A token is its own name. */
const PERMISSIONS = {
  operator: { ...ALL, scopes: ["read", "write", "admin"] },
  owner: ALL,
  writer: { ...ALL, limits: { requests: "10/s", bytes: "4KiB/1s" } },
  reader: { ...ALL, scopes: ["read"], limits: { requests: "20/s", connections: 6 } },
  /** It never reaches its limit of subscriptions, but all groups have to count them. */
  worker: { ...ALL, limits: { requests: "40/s", subscriptions: 100 } },
  /** It finds every bucket full. */
  pauper: { ...ALL, limits: { bucket_bytes: "1KiB" } },
  /** It has room in its own folder, however full the bucket is. */
  lodger: {
    streams: { "homes/lodger/**": ["create", "append"] },
    limits: { bucket_bytes: "1KiB" },
  },
};

/** The token `operator` may do everything. */
export type Token = keyof typeof PERMISSIONS;

/** Number of tokens that can be revoked, one after the other. */
const GUESTS = 8;

/** The token of a guest, who can only read. */
export function guestToken(number: number): string {
  return `guest-${number}`;
}

/** The auth file with all tokens, except for those of the guests before this one. */
export function authFileFor(firstGuest: number): string {
  const guests = Array.from({ length: GUESTS }, (_, number) => guestToken(number)).slice(firstGuest)
    .map((name) => [name, { ...ALL, scopes: ["read"] }] as const);
  return JSON.stringify({
    tokens: [...Object.entries(PERMISSIONS), ...guests].map(([name, permissions]) => (
      { name, sha256: createHash("sha256").update(name).digest("hex"), ...permissions }
    )),
  });
}
