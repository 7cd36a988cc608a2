import {
  type Batch,
  hasCode,
  type OpenOptions,
  platform,
  type Stream,
  type UrsulaError,
} from "@ursula/client";

/**
 * Reads batches, but throws `unauthorized` where a reader would keep asking its token function. The
 * function of an earlier render may return an expired token for ever, so the caller has to resume
 * with its newest client.
 */
export async function* batchesUntilRefused<T>(
  stream: Stream<T>,
  options: OpenOptions & { readonly signal: AbortSignal },
): AsyncGenerator<Batch<T>, void, void> {
  const stop = new AbortController();
  function onWait(reason: UrsulaError | undefined): void {
    if (hasCode(reason, "unauthorized")) platform.abort(stop, reason);
    else options.onWait?.(reason);
  }
  platform.throwIfAborted(options.signal);
  const unlink = platform.linkAbort(options.signal, stop);
  try {
    yield* stream.open({ ...options, signal: stop.signal, onWait }).batches();
  } finally {
    unlink();
  }
}
