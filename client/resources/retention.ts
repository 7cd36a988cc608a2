import type { RequestFields } from "../transport/request.ts";

/**
 * A retention policy by age and size. `"unlimited"` exempts a stream from its bucket's limit, and
 * `"inherit"` gives it that limit. So does 0, but it fails with `invalid_retention` if that would
 * lower the stream's limit. On a bucket, all three remove the limit.
 */
export interface Retention {
  /** Delete messages after this many seconds. */
  readonly maxAgeSeconds?: number | "inherit" | "unlimited" | undefined;
  /**
   * Delete the oldest messages when the stream exceeds this size. The newest message is always
   * retained.
   */
  readonly maxBytes?: number | "inherit" | "unlimited" | undefined;
}

/** Returns the headers for these limits. */
export function retentionHeaders({ maxAgeSeconds, maxBytes }: Retention): RequestFields {
  return { "stream-max-age": limitText(maxAgeSeconds), "stream-max-bytes": limitText(maxBytes) };
}

/** Returns the value of a header that sets a limit, or with 0 removes it. */
export function limitText(limit: number | string | undefined): number | string | undefined {
  return limit === 0 ? "none" : limit;
}
