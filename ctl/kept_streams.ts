import { bucketPath } from "../client/encoding/path.ts";
import type { DeleteStreamsOptions, Ursula } from "../client/mod.ts";
import { connectionOf } from "../client/resources/stream.ts";
import type { Connection } from "../client/transport/connection.ts";

/** A page of a bucket's deleted streams. */
interface Page {
  readonly deleted?: boolean;
  readonly streams: readonly { readonly stream_id: string }[];
  readonly next_cursor: string | null;
}

/**
 * Returns the full names of the deleted streams that forks keep, whenever they were deleted.
 *
 * @throws if the server can't or won't tell
 */
export async function keptForForks(
  ursula: Ursula,
  bucket: string,
  { prefix, exact }: Pick<DeleteStreamsOptions, "prefix" | "exact">,
): Promise<string[]> {
  const connection = connectionOf(ursula.stream(`${bucket}/any`)) as Connection; // made right here
  const path = bucketPath(bucket, "streams");
  const names: string[] = [];
  for (let after: string | null = ""; after !== null;) {
    const query = { prefix, after, deleted: "true" };
    const page: Page = await connection.json<Page>(path, { query }, "streams", "next_cursor");
    if (!page.deleted) throw new Error("the server doesn't list deleted streams");
    names.push(...page.streams.map(({ stream_id }) => `${bucket}/${stream_id}`));
    // An exact name sorts first under its prefix.
    if (exact) return names.filter((name) => name === `${bucket}/${prefix}`);
    after = page.next_cursor;
  }
  return names;
}
