/**
 * Answers of the AI SDK that repeat one kind of chunk.
 *
 * @module
 */

function times(count: number, chunksOf: (id: string) => object | object[]): object[] {
  return Array.from({ length: count }, (_, at) => chunksOf(`${at}`)).flat();
}

function text(kind: string, count: number, id = "t"): object[] {
  const deltas = times(count, () => ({ type: `${kind}-delta`, id, delta: "tea " }));
  return [{ type: `${kind}-start`, id }, ...deltas, { type: `${kind}-end`, id }];
}

function call(toolCallId: string, input: object = {}): object {
  return { type: "tool-input-available", toolCallId, toolName: "write", input };
}

function output(toolCallId: string, fields: object = {}): object {
  return { type: "tool-output-available", toolCallId, output: "done", ...fields };
}

function inputs(count: number, ids: string[]): object[] {
  const deltas = (inputTextDelta: string) =>
    ids.map((toolCallId) => ({ type: "tool-input-delta", toolCallId, inputTextDelta }));
  return [
    ...ids.map((toolCallId) => ({ type: "tool-input-start", toolCallId, toolName: "write" })),
    ...deltas('{"file":"'),
    ...times(count, () => deltas("tea ")),
    ...ids.flatMap((id) => [call(id, { file: "tea ".repeat(count) }), output(id)]),
  ];
}

/** Each returns about this many chunks. */
export const CHUNK_KINDS: Record<string, (count: number) => object[]> = {
  "text": (count) => text("text", count),
  "reasoning": (count) => text("reasoning", count),
  "tool input": (count) => inputs(count, ["a"]),
  "two tool inputs": (count) => inputs(count / 2, ["a", "b"]),
  "tool calls": (count) => times(count / 2, (id) => [call(id), output(id)]),
  "tool errors": (count) =>
    times(count / 2, (id) => [call(id), output(id, { type: "tool-output-error", errorText: id })]),
  "approvals": (count) =>
    times(count / 3, (id) => [
      call(id),
      { type: "tool-approval-request", toolCallId: id, approvalId: id },
      { type: "tool-output-denied", toolCallId: id },
    ]),
  "preliminary outputs": (
    count,
  ) => [call("a"), ...times(count, () => output("a", { preliminary: true })), output("a")],
  "text after a large output": (
    count,
  ) => [call("a"), output("a", { output: times(count, (id) => ({ id })) }), ...text("text", count)],
  "steps": (count) =>
    times(
      count / 5,
      (id) => [{ type: "start-step" }, ...text("text", 1, id), { type: "finish-step" }],
    ),
  "sources": (count) => times(count, (sourceId) => ({ type: "source-url", sourceId, url: "a:b" })),
  "files": (count) => times(count, () => ({ type: "file", mediaType: "image/png", url: "a:b" })),
  "data parts": (count) => times(count, (id) => ({ type: "data-row", id, data: id })),
  "data updates": (count) => times(count, (data) => ({ type: "data-row", id: "a", data })),
  "transient data": (count) =>
    times(count, (data) => ({ type: "data-row", data, transient: true })),
  "metadata": (count) =>
    times(count, (id) => ({ type: "message-metadata", messageMetadata: { id } })),
};
