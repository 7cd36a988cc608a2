import { readBody, send } from "./server.ts";
import { resourcePath, type StreamName } from "./streams.ts";

/** The states that applications store in a stream. They are read in the same way. */
export type SavedKind = "snapshot" | "checkpoint";

/** A snapshot or a checkpoint. */
export interface SavedState {
  readonly contentType: string;
  /** It includes all messages before this offset. */
  readonly offset: number;
  /** In bytes. */
  readonly length: number;
  /** Changes with its content. */
  readonly version: string;
  /** Its content, or the start of that. */
  readonly bytes: Uint8Array;
}

/**
 * Reads the current snapshot or checkpoint, up to `bytesMax` bytes of its content.
 *
 * @returns undefined without a checkpoint
 */
export async function readSaved(
  name: StreamName,
  kind: SavedKind,
  bytesMax: number,
  signal: AbortSignal,
): Promise<SavedState | undefined> {
  const path = resourcePath(name, kind);
  if (path === undefined) return undefined;
  // Most streams have no checkpoint. The browser would log an error for each of them.
  const headers = { prefer: "handling=lenient" };
  const head = await send(path, { method: "HEAD", headers, signal });
  if (head.status === 204) return undefined;
  // An empty snapshot has no range.
  const response = Math.min(lengthOf(head), bytesMax) === 0
    ? head
    : await send(path, { headers: { range: `bytes=0-${bytesMax - 1}` }, signal });
  const bytes = new Uint8Array(await readBody(response.arrayBuffer(), signal));
  checkLength(response, bytes.length, bytesMax);
  return {
    contentType: response.headers.get("content-type") ?? "",
    offset: Number(response.headers.get("stream-next-offset")),
    length: lengthOf(response),
    // The last part of the tag only says whether the stream has later messages.
    version: response.headers.get("etag")?.replace(/:\w"$/, "") ?? "",
    bytes,
  };
}

/**
 * A proxy can end a compressed body early without an error, and the browser accepts that.
 *
 * @throws Error if `response` has a snapshot or checkpoint, and fewer of its bytes have arrived
 * than were asked for
 */
export function checkLength(response: Response, arrivedBytes: number, bytesMax = Infinity): void {
  const expectedBytes = Math.min(lengthOf(response), bytesMax);
  if (arrivedBytes >= expectedBytes) return;
  throw new Error(
    `the download broke off after ${arrivedBytes} of ${expectedBytes} bytes: try again`,
  );
}

function lengthOf({ headers }: Response): number {
  return Number(headers.get("stream-snapshot-length"));
}
