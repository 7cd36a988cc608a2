import { hasCode, type Stream, type Ursula, UrsulaError } from "@ursula/client";
import { gapError } from "./errors.ts";
import { FAILED, HEARTBEAT, markFailed, withHeartbeats, WriterWatch } from "./writer_heartbeats.ts";

const BROKEN_OFF = "the answer has broken off";

/** Stores texts as they come, and closes the stream. If that fails, its readers get an error, too. */
export async function storeTexts(
  ursula: Ursula,
  stream: Stream<string>,
  texts: ReadableStream<string>,
): Promise<void> {
  try {
    await stream.append(withHeartbeats(texts, ursula.stream(stream.name)));
  } catch (error) {
    // Somebody has stopped the answer, or has taken this writer for dead.
    if (hasCode(error, "stream_closed")) return;
    await markFailed(stream).catch(() => {});
    throw error;
  }
  await stream.close();
}

/**
 * Reads texts from the beginning until the stream is closed. Can leave out the first characters.
 *
 * @param stored the result of {@linkcode storeTexts}, if this process writes the stream
 */
export function readableOf(
  ursula: Ursula,
  stream: Stream<string>,
  skipCharacters = 0,
  stored?: Promise<void>,
): ReadableStream<string> {
  const stop = new AbortController();
  const watch = new WriterWatch(
    ursula.stream(stream.name),
    () => stop.abort(new Error(BROKEN_OFF)),
  );
  const texts = allTexts(stream, watch, stop.signal);
  let skip = skipCharacters;
  return new ReadableStream({
    async pull(controller) {
      for (let next; !(next = await texts.next()).done;) {
        const text = next.value.slice(skip);
        skip = Math.max(0, skip - next.value.length);
        if (text) return controller.enqueue(text);
      }
      await stored;
      if ((await stream.info())?.seq === FAILED) throw new Error(BROKEN_OFF);
      controller.close();
    },
    cancel: () => stop.abort(),
  });
}

/** Yields the texts of a stream, and throws where some are missing. */
async function* allTexts(
  stream: Stream<string>,
  watch: WriterWatch,
  signal: AbortSignal,
): AsyncGenerator<string, void> {
  const reader = stream.open({ signal, onWait: (reason) => watch.noteOutage(reason) });
  let first: string | undefined;
  try {
    for await (const batch of reader.batches()) {
      watch.stop();
      const { messages, skipped, snapshot, truncatedOffset: offset } = batch;
      if (skipped || snapshot) throw gapError(stream.name);
      if (offset !== undefined) {
        throw new UrsulaError("stream_truncated", "a recovery has cut off the answer", { offset });
      }
      yield* messages;
      first ??= messages[0];
      if (first === HEARTBEAT) watch.start(batch.offset);
    }
  } finally {
    watch.stop();
  }
}
