/**
 * Decides whether a token allows a request.
 *
 * @module
 */

import type { UrlPatterns } from "../../io/egress/mod.ts";
import type { TokenLimits } from "./limits.ts";
import type { Lack, Omission } from "./omissions.ts";
import type { Permission, StreamPermissions } from "./stream_permissions.ts";

/** Token scopes. No scope implies another. */
export const SCOPES = ["read", "write", "admin"] as const;

/** One of {@linkcode SCOPES}. */
export type Scope = typeof SCOPES[number];

/** An entry of the auth file. */
export interface AuthEntry {
  readonly type: "token" | "issuer";
  readonly name: string;
  /**
   * Identifies the entry, since names may not be unique: the first digits of a token's hash,
   * or an issuer's `iss`.
   */
  readonly id: string;
  /** The serialized entry. On a reload, an entry whose text has changed counts as a new one. */
  readonly text: string;
  /** Set when a reload removes or changes the entry, or when its issuer removes a key. */
  isRemoved: boolean;
  /** When one of its tokens was last used, by the wall clock; 0 for never. */
  usedMs: number;
}

/** The identity, permissions and limits of a valid token. */
export interface Credentials {
  readonly source: AuthEntry;
  /** Name of the token or its issuer in the auth file. */
  readonly name: string;
  /** The user or program that the issuer has given the token to, for logs. */
  readonly subject?: string | undefined;
  readonly scopes: ReadonlySet<Scope>;
  /**
   * The allowed buckets: the auth file's patterns, and those in the token's claim. A bucket
   * must match each of these pattern lists.
   */
  readonly buckets: readonly BucketPatterns[];
  /** Per-stream permissions, which restrict the token further; undefined if unrestricted. */
  readonly streams: StreamPermissions | undefined;
  /** Why the token gets less than its issuer's entry offers. For operators only. */
  readonly omissions?: readonly Omission[];
  /**
   * The URLs that the token may request through the proxy. A URL must match each of these
   * pattern lists; undefined allows no URL.
   */
  readonly upstreams?: readonly UrlPatterns[] | undefined;
  /** The token's own limits; undefined if only the server's options apply. */
  readonly limits?: TokenLimits | undefined;
  /** If false, the token may only fork a stream that it is also allowed to delete. */
  readonly readOnlyForks?: boolean | undefined;
  /** The expiry time, by the wall clock; undefined if the token doesn't expire. */
  readonly expiresAtMs: number | undefined;
}

/** Whether the token covers a bucket. Doesn't check scopes. */
export function coversBucket({ buckets }: Credentials, bucket: string): boolean {
  return buckets.every((patterns) => patterns.match(bucket));
}

/** Patterns of bucket names, where `*` matches any text, even none. */
export class BucketPatterns {
  /** The patterns, as they were given. */
  readonly texts: readonly string[];
  readonly #patterns: readonly (readonly string[])[];

  /** @param patterns as in the auth file; an empty list matches no bucket */
  constructor(patterns: readonly string[]) {
    this.texts = patterns;
    this.#patterns = patterns.map((pattern) => pattern.split("*"));
  }

  /** Whether a pattern matches the whole name. */
  match(bucket: string): boolean {
    return this.#patterns.some((parts) => matches(parts, bucket));
  }

  /** Whether some name matches both these patterns and the others. */
  overlap(others: BucketPatterns): boolean {
    return this.#patterns.some((one) => others.#patterns.some((other) => canBothMatch(one, other)));
  }
}

/** Whether some text matches two patterns, which are split at their wildcards. */
function canBothMatch(one: readonly string[], other: readonly string[]): boolean {
  const [head = "", tail = ""] = [one[0], one.at(-1)];
  const [otherHead = "", otherTail = ""] = [other[0], other.at(-1)];
  if (one.length === 1) return matches(other, head);
  if (other.length === 1) return matches(one, otherHead);
  // Between its ends, a text has room for the inner parts of both.
  return (head.startsWith(otherHead) || otherHead.startsWith(head)) &&
    (tail.endsWith(otherTail) || otherTail.endsWith(tail));
}

/** Whether `text` matches a pattern. @param parts the pattern, split at its wildcards */
function matches(parts: readonly string[], text: string): boolean {
  const first = parts[0] as string; // `split` always returns at least one part
  if (parts.length === 1) return text === first;
  const last = parts[parts.length - 1] as string;
  const end = text.length - last.length;
  if (!text.startsWith(first) || !text.endsWith(last)) return false;
  // Use the earliest match of each part, which leaves the most text for the later parts.
  let at = first.length;
  for (let part = 1; part < parts.length - 1; part++) {
    const found = text.indexOf(parts[part] as string, at);
    if (found < 0) return false;
    at = found + (parts[part] as string).length;
  }
  return at <= end;
}

/** The permissions that a request requires. */
export interface Need {
  /** The token needs at least one of these scopes. */
  readonly scopes: readonly Scope[];
  /**
   * The bucket that the token must have access to. An empty string requires access to all
   * buckets. If undefined, buckets aren't checked.
   */
  readonly bucket?: string | undefined;
  /**
   * A token with per-stream permissions needs at least one of these. If the list is empty,
   * the handler checks the per-stream permissions itself.
   */
  readonly permissions: readonly Permission[];
  /** The stream that `permissions` apply to; undefined for all streams of the bucket or server. */
  readonly stream?: string | undefined;
  /** Whether `stream` is the source of a new fork. */
  readonly isForked?: boolean;
}

/** The permission that the admin address requires. */
export const ADMIN_NEED: Need = { scopes: ["admin"], permissions: [] };

/** Required besides {@linkcode ADMIN_NEED} for backup files, because they contain all streams. */
export const BACKUP_NEED: Need = { scopes: ["read"], bucket: "", permissions: ["read"] };

/** Returns the missing permission as a phrase ("lacks the scope …"), or undefined if allowed. */
export function missingPermission(credentials: Credentials, need: Need): string | undefined {
  const { scopes, bucket } = need;
  if (!scopes.some((scope) => credentials.scopes.has(scope))) {
    return `lacks the scope ${scopes.join(" or ")}`;
  }
  if (bucket !== undefined && !coversBucket(credentials, bucket)) {
    return `does not cover ${bucket === "" ? "all buckets" : `the bucket ${bucket}`}`;
  }
  return credentials.streams &&
    (missingStreamPermission(credentials, credentials.streams, need) ??
      missingToFork(credentials, need));
}

/** Returns which part of a need a token fails, given that it has a {@linkcode missingPermission}. */
export function lackOf(credentials: Credentials, need: Need): Lack {
  const { scopes, bucket, stream, isForked } = need;
  if (!scopes.some((scope) => credentials.scopes.has(scope))) return { type: "scope", scopes };
  if (bucket !== undefined && !coversBucket(credentials, bucket)) return { type: "bucket", bucket };
  const mayReadSource = isForked && credentials.streams?.allow("read", stream ?? "");
  const permissions: readonly Permission[] = mayReadSource ? ["delete"] : need.permissions;
  return { type: "permission", target: { bucket, stream, permissions } };
}

/**
 * Requires `delete` on a fork's source if `readOnlyForks` is false. While a fork exists, its
 * source can't be recreated or replaced, so a guest could block the owner by forking. `delete` is
 * the only permission that already allows more harm than that.
 */
function missingToFork(
  { readOnlyForks, streams }: Credentials,
  { isForked, stream = "" }: Need,
): string | undefined {
  return isForked && readOnlyForks === false && streams?.allow("delete", stream) === false
    ? "lacks the permission delete for the source, which a fork needs " +
      "because read_only_forks is false; set it to true in the auth file to allow such forks"
    : undefined;
}

function missingStreamPermission(
  { scopes }: Credentials,
  streams: StreamPermissions,
  { scopes: asked, permissions, bucket = "", stream }: Need,
): string | undefined {
  // Skip the check if the request needs no per-stream permission, or if the scope `admin`
  // allows it. This lets operators see metrics whatever their per-stream permissions are.
  if (permissions.length === 0 || (asked.includes("admin") && scopes.has("admin"))) {
    return undefined;
  }
  const isAllowed = (permission: Permission) =>
    stream === undefined
      ? streams.allowAllIn(bucket, permission, "**")
      : streams.allow(permission, stream);
  if (permissions.some(isAllowed)) return undefined;
  const what = stream !== undefined ? "this stream" : `all streams${bucket && " of the bucket"}`;
  return `lacks the permission ${permissions.join(" or ")} for ${what}`;
}

/** Returns the per-stream permission that a token lacks to append, close or delete, if any. */
export function missingWritePermission(
  credentials: Credentials | undefined,
  stream: string,
  appends: boolean,
  closes: boolean,
  deletes = false,
): string | undefined {
  const streams = credentials?.streams;
  if (streams === undefined) return undefined;
  const permission = appends && !streams.allow("append", stream)
    ? "append"
    : closes && !streams.allow("close", stream)
    ? "close"
    : deletes && !streams.allow("delete", stream)
    ? "delete"
    : undefined;
  return permission && `lacks the permission ${permission} for this stream`;
}
