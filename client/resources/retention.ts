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
  const text = (limit: number | undefined) => limit === 0 ? "none" : limit;
  return { "stream-max-age": text(maxAgeSeconds), "stream-max-bytes": text(maxBytes) };
}
