import {
  type Batch,
  hasCode,
  type OpenOptions,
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
  const abort = (): void => stop.abort(options.signal.reason);
  function onWait(reason: UrsulaError | undefined): void {
    if (hasCode(reason, "unauthorized")) stop.abort(reason);
    else options.onWait?.(reason);
  }
  options.signal.throwIfAborted();
  options.signal.addEventListener("abort", abort);
  try {
    yield* stream.open({ ...options, signal: stop.signal, onWait }).batches();
  } finally {
    options.signal.removeEventListener("abort", abort);
  }
}
