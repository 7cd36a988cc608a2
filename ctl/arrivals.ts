import { abortable } from "../client/abort.ts";
import { joinBytes } from "../client/encoding/content.ts";
import { pause } from "./time.ts";

/** Input isn't read further ahead than this, so that a slow server slows down the writer. */
export const AHEAD_BYTES = 1 << 20;
/** How long the first byte waits for more, so that a chatty writer needs few requests. */
const GATHER_MS = 10;

/** The result of a read, or its failure. */
type Next = { readonly value?: Uint8Array | undefined; readonly error?: unknown };

/**
 * Yields input as it arrives: much at a time from a fast writer, and little from a slow one.
 *
 * @param stop gives up the rest of the input
 * @throws the error of the source or the reason of `stop`, after all that has arrived before
 */
export async function* arrivalsOf(
  source: ReadableStream<Uint8Array>,
  stop?: AbortSignal,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const reader = source.getReader();
  const read = (): Promise<Next> => reader.read().catch((error) => ({ error }));
  let reading = read();
  try {
    for (;;) {
      const isStopped = await abortable(stop, () => reading).then(() => stop?.aborted, () => true);
      const timer = new AbortController();
      const late = pause(GATHER_MS, timer.signal).then(() => undefined);
      const pieces: Uint8Array[] = [];
      let next: Next | undefined;
      for (let bytes = 0; bytes < AHEAD_BYTES; bytes += next.value.length) {
        next = await Promise.race([reading, late]);
        if (next?.value === undefined) break;
        pieces.push(next.value);
        reading = read();
      }
      timer.abort();
      if (pieces.length > 0) yield joinBytes(pieces);
      if (next?.error !== undefined) throw next.error;
      if (next !== undefined && next.value === undefined) return;
      if (isStopped) throw stop?.reason;
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}
