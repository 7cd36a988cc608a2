import type { RequestFields } from "../transport/request.ts";

/** How much is kept of a stream. 0 removes a limit. */
export interface Retention {
  /** Delete messages after this many seconds. */
  readonly maxAgeSeconds?: number | undefined;
  /** Delete the oldest messages if there are more bytes than this. The newest one always stays. */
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
