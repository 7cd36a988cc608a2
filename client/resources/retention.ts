import type { RequestFields } from "../transport/request.ts";

/**
 * A retention policy by age and size. A value of 0 removes a setting, so that a stream has that of
 * its bucket. To exempt a stream from its bucket's policy, give it the largest limits:
 * `maxAgeSeconds: 3_155_760_000` (100 years) and `maxBytes: Number.MAX_SAFE_INTEGER`.
 */
export interface Retention {
  /** Delete messages after this many seconds. */
  readonly maxAgeSeconds?: number | undefined;
  /**
   * Delete the oldest messages when the stream exceeds this size. The newest message is always
   * retained.
   */
  readonly maxBytes?: number | undefined;
}

/** Returns the headers for these limits. */
export function retentionHeaders({ maxAgeSeconds, maxBytes }: Retention): RequestFields {
  return { "stream-max-age": limitText(maxAgeSeconds), "stream-max-bytes": limitText(maxBytes) };
}

/** Returns the value of a header that sets a limit, or with 0 removes it. */
export function limitText(limit: number | string | undefined): number | string | undefined {
  return limit === 0 ? "none" : limit;
}
