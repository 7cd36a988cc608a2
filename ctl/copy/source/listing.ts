import { bucketPath } from "../../../client/encoding/path.ts";
import { CallError } from "../../client.ts";
import type { StreamSelection } from "../stream_selection.ts";
import { uncached } from "./protocol_reader.ts";
import { type Remote, unless } from "../remote.ts";
import type { Listed } from "./source.ts";

/** A page of buckets or streams. */
interface Page {
  readonly buckets?: readonly { readonly bucket_id: string }[];
  readonly streams?: readonly {
    readonly stream_id: string;
    readonly messages_for_later?: number;
  }[];
  readonly next_cursor?: string | null;
}

/** Returns the buckets that can contain the selected streams. @throws {CallError} */
export async function bucketsIn(remote: Remote, { bucket }: StreamSelection): Promise<string[]> {
  if (bucket !== undefined) return [bucket];
  const pages = await Array.fromAsync(pagesOf(remote, "/", "buckets", ""));
  return pages.flatMap(({ buckets = [] }) => buckets.map(({ bucket_id }) => bucket_id));
}

/** Lists the selected streams on an Ursula server, page by page. @throws {CallError} */
export async function* streamsIn(remote: Remote, place: StreamSelection): AsyncGenerator<Listed[]> {
  for (const bucket of await bucketsIn(remote, place)) {
    const path = bucketPath(bucket, "streams");
    for await (const { streams = [] } of pagesOf(remote, path, "streams", place.prefix)) {
      yield streams
        .map(({ stream_id, ...facts }) => ({
          name: `${bucket}/${stream_id}`,
          version: Object.values(facts).join(),
          hasWaiting: (facts.messages_for_later ?? 0) > 0,
        }))
        .filter(({ name }) => place.includes(name));
      // A single stream sorts before all other names that begin with its name, so the first page is
      // enough.
      if (place.isStream) return;
    }
  }
}

async function* pagesOf(
  remote: Remote,
  path: string,
  list: "buckets" | "streams",
  prefix: string,
): AsyncGenerator<Page> {
  for (let after: string | null | undefined = ""; typeof after === "string";) {
    const query: Record<string, string> = { ...prefix && { prefix }, ...after && { after } };
    const page: Page | null | undefined = await remote.json<Page | null>(uncached(path, query))
      .catch(unless("bucket_not_found"));
    if (page === undefined) return;
    if (!Array.isArray(page?.[list])) throw new CallError(`${remote.url}${path} is no list`, 200);
    yield page;
    after = page.next_cursor;
  }
}
