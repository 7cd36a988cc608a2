/**
 * Measures the CPU time of the chat adapter for one answer: in a backend, and in a page that follows it.
 *
 * @module
 */

import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { UIMessageChunk } from "ai";
import { ChatSession, createChatHandler } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { CHUNK_KINDS } from "./chunk_kinds.ts";
import { answer, planOf } from "./plan.ts";

const { port, kind } = planOf<{ port: number; kind: string }>();
const ursula = new Ursula(`http://127.0.0.1:${port}`);

async function microsPerChunk(count: number, hasPage: boolean): Promise<number> {
  const chunks = CHUNK_KINDS[kind]?.(count) as UIMessageChunk[];
  const stream = `chats/${crypto.randomUUID()}`;
  const handler = createChatHandler({
    ursula,
    streamOf: () => stream,
    async *answer() {
      for (const [at, chunk] of chunks.entries()) {
        if (at % 20 === 0) await sleep(2);
        yield chunk;
      }
    },
  });
  const page = new ChatSession({
    ursula,
    stream,
    api: "http://app.test/",
    fetch: (url, init) => handler(new Request(url, init)),
  });
  const before = process.cpuUsage();
  // Without a listener, the page ends once its question is stored.
  const leave = hasPage ? page.subscribe(() => {}) : undefined;
  await page.sendMessage({ text: "Write" });
  await handler.close({ graceMs: Infinity });
  leave?.();
  const { user, system } = process.cpuUsage(before);
  if (page.view.error) throw page.view.error;
  return (user + system) / chunks.length;
}

await microsPerChunk(3_000, true);
answer({
  "backend µs, 1,000": await microsPerChunk(1_000, false),
  "backend µs, 10,000": await microsPerChunk(10_000, false),
  "with a page µs, 1,000": await microsPerChunk(1_000, true),
  "with a page µs, 10,000": await microsPerChunk(10_000, true),
});
process.exit();
