/**
 * The forms in which an app can return an answer.
 *
 * @module
 */

import { parseJsonEventStream, type UIMessageChunk, uiMessageChunkSchema } from "ai";

/**
 * The result of `streamText()` or of an agent's `stream()`, any stream of UI message chunks, or the
 * response of a route for `useChat()`.
 */
export type Answer =
  | { toUIMessageStream(options: { onError(error: unknown): string }): AsyncIterable<unknown> }
  | ReadableStream<UIMessageChunk>
  | AsyncIterable<UIMessageChunk>
  | Response;

/** @param errorText returns what users see of an error in the result of `streamText()` */
export function chunksIn(
  answer: Answer,
  errorText: (error: unknown) => string,
): AsyncIterable<UIMessageChunk> {
  // Some frameworks replace the class `Response`.
  if ("ok" in answer) return chunksInResponse(answer);
  const chunks = "toUIMessageStream" in answer
    ? answer.toUIMessageStream({ onError: errorText })
    : answer;
  return chunks as AsyncIterable<UIMessageChunk>;
}

async function* chunksInResponse(response: Response): AsyncGenerator<UIMessageChunk> {
  const { ok, status, headers, body } = response;
  if (!ok) {
    const responseBody = await response.text();
    const message = `answer() has responded with ${status}: ${responseBody}`;
    throw Object.assign(new Error(message), { status, responseBody });
  }
  const type = headers.get("content-type");
  if (!body || !type?.startsWith("text/event-stream")) {
    await body?.cancel();
    throw new Error(`answer() has responded with ${type}. Use toUIMessageStreamResponse().`);
  }
  for await (const chunk of parseJsonEventStream({ stream: body, schema: uiMessageChunkSchema })) {
    if (!chunk.success) throw chunk.error;
    yield chunk.value;
  }
}
