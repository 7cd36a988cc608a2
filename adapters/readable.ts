import { hasCode, type Stream, UrsulaError } from "@ursula/client";
import { gapError } from "./errors.ts";

/** The last `seq` of a stream whose source has failed. */
const FAILED = "failed";

/** Stores texts as they come, and closes the stream. If that fails, its readers get an error, too. */
export async function storeTexts(
  stream: Stream<string>,
  texts: ReadableStream<string>,
): Promise<void> {
  try {
    await stream.append(texts);
  } catch (error) {
    // Somebody has stopped the answer.
    if (hasCode(error, "stream_closed")) return;
    await stream.append("", { seq: FAILED }).then(() => stream.close()).catch(() => {});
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
  stream: Stream<string>,
  skipCharacters = 0,
  stored?: Promise<void>,
): ReadableStream<string> {
  const stop = new AbortController();
  const texts = allTexts(stream, stop.signal);
  let skip = skipCharacters;
  return new ReadableStream({
    async pull(controller) {
      for (let next; !(next = await texts.next()).done;) {
        const text = next.value.slice(skip);
        skip = Math.max(0, skip - next.value.length);
        if (text) return controller.enqueue(text);
      }
      if (stored) await stored;
      else if ((await stream.info())?.seq === FAILED) throw new Error("the answer has broken off");
      controller.close();
    },
    cancel: () => stop.abort(),
  });
}

/** Yields the texts of a stream, and throws where some are missing. */
async function* allTexts(
  stream: Stream<string>,
  signal: AbortSignal,
): AsyncGenerator<string, void> {
  for await (const batch of stream.open({ signal }).batches()) {
    const { messages, skipped, snapshot, truncatedOffset: offset } = batch;
    if (skipped || snapshot) throw gapError(stream.name);
    if (offset !== undefined) {
      throw new UrsulaError("stream_truncated", "a recovery has cut off the answer", { offset });
    }
    yield* messages;
  }
}
