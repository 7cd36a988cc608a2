/** What `@ursula/adapters` has instead of `resumable-stream` and storages of Redis. */

import assert from "node:assert/strict";
import type { ResumableStreamContext } from "resumable-stream";
import { createUrsulaAdapter } from "../../adapters/ai_resumable_stream.ts";
import { createResumableStreamContext } from "../../adapters/resumable_stream.ts";
import { Ursula } from "../../client/mod.ts";
import { start } from "../http/client.ts";
import { startServer } from "../server.ts";

const model = (text: string) => () => ReadableStream.from([text]);

async function read(answer: ReadableStream<string> | null | undefined): Promise<string> {
  return answer ? (await Array.fromAsync(answer)).join("") : `${answer}`;
}

Deno.test("an answer continues after a reload, without its first characters", async () => {
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  const ursula = new Ursula(server.url);
  const context: ResumableStreamContext = createResumableStreamContext({ ursula });
  const opened = Promise.withResolvers<void>();
  async function* words() {
    yield "Your tea ";
    await opened.promise;
    yield "is ready";
  }
  const first = await context.createNewResumableStream("tea", () => ReadableStream.from(words()));
  await first?.cancel();
  const again = await context.resumeExistingStream("tea", 5);
  opened.resolve();
  assert.equal(await read(again), "tea is ready");
  assert.equal(await context.hasExistingStream("tea"), "DONE");
  assert.equal(await context.resumableStream("tea", model("another")), null);
  assert.equal(await context.resumeExistingStream("cake"), undefined);
});

Deno.test("answers with other prefixes are separate", async () => {
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  const ursula = new Ursula(server.url);
  const [kim, lee] = [
    createResumableStreamContext({ ursula, keyPrefix: "kim" }),
    createResumableStreamContext({ ursula, keyPrefix: "lee" }),
  ];
  assert.equal(await read(await kim.resumableStream("1", model("for Kim"))), "for Kim");
  assert.equal(await read(await lee.resumableStream("1", model("for Lee"))), "for Lee");
  await assert.rejects(lee.createNewResumableStream("1", model("")), /already an answer/);
});

Deno.test("an answer of ai-resumable-stream continues until somebody stops it", async () => {
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  const adapter = createUrsulaAdapter(new Ursula(server.url));
  const id = { streamId: "chat-1", generationId: "answer-1" };
  assert.equal(await adapter.resumeStream({ streamId: "chat-1" }), null);
  const answer = new TransformStream<string, string>();
  const writer = answer.writable.getWriter();
  await adapter.createStream({ ...id, chunks: answer.readable });
  await adapter.onStopRequested({ ...id, onStop: () => void writer.close() });
  await writer.write("Your tea");
  const resumed = await adapter.resumeStream({ streamId: "chat-1" });
  await adapter.requestStop({ streamId: "chat-1" });
  assert.equal(await read(resumed), "Your tea");
  assert.equal(await adapter.resumeStream({ streamId: "chat-1" }), null);
});

Deno.test("resumableStream() continues an answer that has begun, without its first characters", async () => {
  await using server = await start();
  const context = createResumableStreamContext({ ursula: new Ursula(server.url) });
  const { readable, writable } = new TransformStream<string, string>();
  const first = await context.resumableStream("tea", () => readable);
  const again = await context.resumableStream("tea", model("Your coffee"), 5);
  await ReadableStream.from(["Your tea ", "is ready"]).pipeTo(writable);
  assert.deepEqual([await read(first), await read(again)], ["Your tea is ready", "tea is ready"]);
});
