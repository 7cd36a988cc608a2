/**
 * Decides whether a token allows a request.
 *
 * @module
 */

import type { UrlPatterns } from "../../io/egress/mod.ts";
import type { TokenLimits } from "./limits.ts";
import type { Right, StreamRights } from "./stream_rights.ts";

/** Scopes of tokens. None includes another. */
export const SCOPES = ["read", "write", "admin"] as const;

/** One of {@linkcode SCOPES}. */
export type Scope = typeof SCOPES[number];

/** An entry of the auth file. */
export interface Source {
  readonly type: "token" | "issuer";
  readonly name: string;
  /** First digits of the token's hash, as names may not be unique. For an issuer, its `iss`. */
  readonly id: string;
  /** The whole entry as text. If it changes, it counts as a new one. */
  readonly text: string;
  /** Whether it was removed from the file. */
  isRemoved: boolean;
  /** When one of its tokens was last used, by the wall clock; 0 for never. */
  usedMs: number;
}

/** What a valid token allows. */
export interface Credentials {
  readonly source: Source;
  /** Name of the token or its issuer in the auth file. */
  readonly name: string;
  /** The user or program that the issuer has given the token to, for logs. */
  readonly subject?: string | undefined;
  readonly scopes: ReadonlySet<Scope>;
  /** A bucket must match all: the patterns in the auth file, and those in the token's claim. */
  readonly buckets: readonly BucketPatterns[];
  /** Rights for streams, which limit the token further; undefined if there is no such limit. */
  readonly streams: StreamRights | undefined;
  /** URLs that it can reach through the proxy. They must match all of these; undefined for none. */
  readonly upstreams?: readonly UrlPatterns[] | undefined;
  /** Undefined if only the server's options limit it. */
  readonly limits?: TokenLimits | undefined;
  /** If false, a fork also needs the right to delete its source. */
  readonly readOnlyForks?: boolean | undefined;
  /** By the wall clock; undefined if the token doesn't expire. */
  readonly expiresAtMs: number | undefined;
}

/** Whether the token covers a bucket. Doesn't check scopes. */
export function coversBucket({ buckets }: Credentials, bucket: string): boolean {
  return buckets.every((patterns) => patterns.match(bucket));
}

/** Patterns of bucket names, where `*` matches any text, even none. */
export class BucketPatterns {
  readonly #patterns: readonly (readonly string[])[];

  /** @param patterns as in the auth file; an empty list matches no bucket */
  constructor(patterns: readonly string[]) {
    this.#patterns = patterns.map((pattern) => pattern.split("*"));
  }

  /** Whether a pattern matches the whole name. */
  match(bucket: string): boolean {
    return this.#patterns.some((parts) => matches(parts, bucket));
  }
}

/** @param parts text between the wildcards */
function matches(parts: readonly string[], text: string): boolean {
  const first = parts[0] as string; // `split` always returns at least one part
  if (parts.length === 1) return text === first;
  const last = parts[parts.length - 1] as string;
  const end = text.length - last.length;
  if (!text.startsWith(first) || !text.endsWith(last)) return false;
  // Use the first match of each part, which leaves the most text for the others.
  let at = first.length;
  for (let part = 1; part < parts.length - 1; part++) {
    const found = text.indexOf(parts[part] as string, at);
    if (found < 0) return false;
    at = found + (parts[part] as string).length;
  }
  return at <= end;
}

/** What a token needs for a request. */
export interface Need {
  /** At least one of these scopes. */
  readonly scopes: readonly Scope[];
  /** Bucket of the request. An empty text means all buckets, and undefined that it needs none. */
  readonly bucket?: string | undefined;
  /** At least one of these, if the token has rights for streams. If empty, the route checks it. */
  readonly rights: readonly Right[];
  /** The stream for these rights; undefined for all streams of the bucket or server. */
  readonly stream?: string | undefined;
  /** Whether that stream is the source of a new fork. */
  readonly isForked?: boolean;
}

/** Needed at the admin address. */
export const ADMIN_NEED: Need = { scopes: ["admin"], rights: [] };

/** Needed for files of backups besides {@linkcode ADMIN_NEED}, because they contain all streams. */
export const BACKUP_NEED: Need = { scopes: ["read"], bucket: "", rights: ["read"] };

/** What the token lacks for a request, as the end of a sentence; undefined if it is allowed. */
export function missingPermission(credentials: Credentials, need: Need): string | undefined {
  const { scopes, bucket } = need;
  if (!scopes.some((scope) => credentials.scopes.has(scope))) {
    return `lacks the scope ${scopes.join(" or ")}`;
  }
  if (bucket !== undefined && !coversBucket(credentials, bucket)) {
    return `does not cover ${bucket === "" ? "all buckets" : `the bucket ${bucket}`}`;
  }
  return credentials.streams &&
    (missingRight(credentials, credentials.streams, need) ?? missingToFork(credentials, need));
}

/**
 * While a fork exists, its source can't be created again or replaced. Of all rights, only `delete`
 * already allows worse: a guest who can append or create could still block the owner.
 */
function missingToFork(
  { readOnlyForks, streams }: Credentials,
  { isForked, stream = "" }: Need,
): string | undefined {
  return isForked && readOnlyForks === false && streams?.allow("delete", stream) === false
    ? "lacks the right delete for the source, which a fork needs because read_only_forks is false"
    : undefined;
}

function missingRight(
  { scopes }: Credentials,
  streams: StreamRights,
  { scopes: asked, rights, bucket = "", stream }: Need,
): string | undefined {
  // Operators can see metrics, whatever streams they can read.
  if (rights.length === 0 || (asked.includes("admin") && scopes.has("admin"))) return undefined;
  const isAllowed = (right: Right) =>
    stream === undefined ? streams.allowAllIn(bucket, right, "**") : streams.allow(right, stream);
  if (rights.some(isAllowed)) return undefined;
  const what = stream !== undefined ? "this stream" : `all streams${bucket && " of the bucket"}`;
  return `lacks the right ${rights.join(" or ")} for ${what}`;
}

/** What a token with rights for streams lacks to append to a stream, close it or delete its data. */
export function missingWritePermission(
  credentials: Credentials | undefined,
  stream: string,
  appends: boolean,
  closes: boolean,
  deletes = false,
): string | undefined {
  const streams = credentials?.streams;
  if (streams === undefined) return undefined;
  const right = appends && !streams.allow("append", stream)
    ? "append"
    : closes && !streams.allow("close", stream)
    ? "close"
    : deletes && !streams.allow("delete", stream)
    ? "delete"
    : undefined;
  return right && `lacks the right ${right} for this stream`;
}
