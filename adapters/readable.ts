import type { Stream } from "@ursula/client";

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
    if ((error as { readonly code?: string }).code === "stream_closed") return;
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
  const texts = stream.open({ signal: stop.signal })[Symbol.asyncIterator]();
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
