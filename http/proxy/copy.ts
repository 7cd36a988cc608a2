import type { Readable } from "node:stream";
import { type Clock, pause } from "../../io/mod.ts";
import type { ResponseWriter } from "./writer.ts";

/** How often a writer shows that it is there. */
export const BEAT_MS = 1_000;
/** Longest time without data. */
const SILENCE_MS_MAX = 10 * 60_000;
/** Longest time for a response. */
const RESPONSE_MS_MAX = 60 * 60_000;
/** Maximum size of a response. */
const RESPONSE_BYTES_MAX = 64 << 20;

/** Where a response goes. `full` means that the bytes are stored, and that there is no room for more. */
export interface Writer extends Pick<ResponseWriter, "close"> {
  write(bytes?: Uint8Array): Promise<Awaited<ReturnType<ResponseWriter["write"]>> | "full">;
}

/**
 * Copies a response into a stream until one of them ends. Never rejects.
 *
 * @param source not read by anybody else
 * @param signal ends this soon, as an interruption
 */
export async function copyResponse(
  source: Readable,
  writer: Writer,
  clock: Clock,
  signal: AbortSignal,
  bytesMax: number = RESPONSE_BYTES_MAX,
): Promise<void> {
  using news = newsOf(source, signal);
  const startMs = clock.monotonicMs();
  let heardMs = startMs;
  let length = 0;
  for (;;) {
    const arrived = news.next();
    // All that has arrived during the last append.
    const bytes: Uint8Array | null = source.read();
    if (bytes === null && source.readableEnded) return await writer.close();
    const nowMs = clock.monotonicMs();
    if (bytes !== null) heardMs = nowMs;
    length += bytes?.length ?? 0;
    const isOver = signal.aborted || length > bytesMax ||
      (bytes === null && source.destroyed) ||
      nowMs - heardMs > SILENCE_MS_MAX || nowMs - startMs > RESPONSE_MS_MAX;
    if (bytes === null && !isOver) {
      const beat = new AbortController();
      const isLate = await Promise.race([
        arrived.then(() => false),
        pause(clock, BEAT_MS, beat.signal).then(() => true),
      ]);
      beat.abort();
      if (!isLate) continue;
    }
    const next = bytes === null && isOver ? "go on" : await writer.write(bytes ?? undefined);
    if (next === "leave") return;
    if (next === "stop") {
      const rest: Uint8Array | null = source.read();
      if (rest !== null) await writer.write(rest);
      return await writer.close();
    }
    if (isOver || next === "full") return await writer.close("interrupted");
  }
}

interface News extends Disposable {
  /** Resolves when there is something new after the call. */
  next(): Promise<void>;
}

function newsOf(source: Readable, signal: AbortSignal): News {
  let resolve = () => {};
  const notify = () => resolve();
  for (const event of ["readable", "end", "error", "close"]) source.on(event, notify);
  signal.addEventListener("abort", notify);
  return {
    next: () => new Promise((next) => resolve = next),
    // The signal lasts as long as the shard.
    [Symbol.dispose]: () => signal.removeEventListener("abort", notify),
  };
}
