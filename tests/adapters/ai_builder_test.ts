/** The message builder against the SDK's reader, and the work that it leaves to the SDK. */

import assert from "node:assert/strict";
import { readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";
import * as fc from "fast-check";
import { MessageBuilder } from "../../adapters/ai/builder.ts";

const START: UIMessage = { id: "a", role: "assistant", parts: [] };

/** Few ids, so that parts share them within and across steps. */
const runs = fc.tuple(fc.constantFrom("1", "2", "3"), fc.string()).chain(([id, text]) => {
  const call = { toolCallId: id, toolName: "tool" };
  const input = { type: "tool-input-delta", ...call, inputTextDelta: "[1," } as const;
  return fc.constantFrom<UIMessageChunk[]>(
    [{ type: "start-step" }],
    [{ type: "text-start", id }],
    [{ type: "text-delta", id, delta: text }],
    [{ type: "text-end", id }, { type: "text-start", id }],
    [{ type: "data-row", id, data: text }],
    [{ type: "tool-input-start", ...call }],
    [input, input],
    [{ type: "tool-input-available", ...call, input: text }],
    [{ type: "tool-approval-request", ...call, approvalId: id }],
    [{ type: "tool-output-available", ...call, output: text }],
  );
});
const OPENING = ["1", "2", "3"].flatMap((id): UIMessageChunk[] => [
  { type: "text-start", id },
  { type: "tool-input-start", toolCallId: id, toolName: "tool" },
]);

Deno.test("each snapshot equals the SDK's message, however the chunks are batched", async () => {
  await fc.assert(fc.property(fc.array(fc.array(runs)), async (batches) => {
    const builder = new MessageBuilder(START), chunks = [], actual = [], expected = [];
    for (const batch of [OPENING, ...batches.map((batch) => batch.flat())]) {
      await builder.add(batch);
      actual.push(builder.snapshot());
      chunks.push(...batch);
      const stream = ReadableStream.from(chunks.map((chunk) => ({ ...chunk })));
      const messages = readUIMessageStream({ message: structuredClone(START), stream });
      expected.push((await Array.fromAsync(messages)).at(-1));
    }
    assert.equal(builder.error, undefined);
    assert.deepEqual(JSON.parse(JSON.stringify(actual)), JSON.parse(JSON.stringify(expected)));
  }));
});

Deno.test("a part that no chunk names isn't copied again", async () => {
  const builder = new MessageBuilder(START);
  await builder.add([{ type: "data-row", id: "old", data: 1 }]);
  const [part] = builder.snapshot().parts;
  await builder.add(OPENING);
  assert.equal(builder.snapshot().parts[0], part);
});

Deno.test("a chunk that doesn't fit ends the message", async () => {
  const builder = new MessageBuilder(START);
  await builder.add([{ type: "data-row", data: 1 }, { type: "text-end", id: "1" }, ...OPENING]);
  await builder.add(OPENING);
  assert.match(String(builder.error), /missing text part/);
  assert.equal(builder.snapshot().parts.length, 1);
});
