/** The history of `@ursula/adapters/assistant-ui` with the real library. */

import assert from "node:assert/strict";
import type {
  ChatModelAdapter,
  MessageFormatAdapter,
  ThreadHistoryAdapter,
} from "@assistant-ui/react";
import * as fc from "fast-check";
import { createThreadHistory, type ThreadEntry } from "../../adapters/assistant_ui.ts";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import { browserOptions, openPage } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { load, type Untyped } from "./libraries.ts";

const node = nodeFixture([]);

const RUN = `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })))`;

Deno.test("a thread of assistant-ui is there again after a reload", browserOptions, async () => {
  const program = await bundle(new URL("assistant_ui_page.ts", import.meta.url));
  await using page = await openPage();
  const open = async () => {
    await page.evaluate("globalThis.server = url; document.body.replaceChildren()", node().url);
    await page.evaluate(RUN, program);
  };
  const shows = (text: string) =>
    page.until(`[...document.querySelectorAll("p")].at(-1)?.textContent === "${text}"`);
  // The page shows a message before it is stored.
  const history = createThreadHistory(new Ursula(node().url).stream("threads/1"));
  const stored = (text: string) =>
    eventually(async () => JSON.stringify(await history.load()).includes(text), text);
  await open();
  await page.until("globalThis.ask !== undefined");
  await page.value(`ask("one")`);
  await shows("one, answer 1");
  await stored("answer 1");
  await open();
  await shows("one, answer 1");
  await page.value(`ask("two")`);
  await shows("one, answer 1, two, answer 3");
  await stored("answer 3");
  await open();
  await shows("one, answer 1, two, answer 3");
});

Deno.test("the history keeps changes and deletions, also in other formats", async () => {
  const stream = new Ursula(node().url).stream<ThreadEntry>("threads/formats");
  interface Text extends Record<string, unknown> {
    readonly id: string;
    readonly text: string;
  }
  const format: MessageFormatAdapter<Text, Text> = {
    format: "text",
    encode: ({ message }) => message,
    decode: ({ parent_id: parentId, content: message }) => ({ parentId, message }),
    getId: ({ id }) => id,
  };
  const history = createThreadHistory(stream).withFormat?.(format);
  assert.ok(history);
  assert.deepEqual(await history.load(), { headId: null, messages: [] });
  const item = (id: string, text: string, parentId: string | null) => ({
    parentId,
    message: { id, text },
  });
  await history.append(item("1", "a", null));
  await history.append(item("2", "b", "1"));
  await history.append(item("3", "c", "2"));
  await history.update?.(item("1", "A", null), "1");
  await history.delete?.([item("3", "c", "2")]);
  assert.deepEqual(await history.load(), {
    headId: "2",
    messages: [item("1", "A", null), item("2", "b", "1")],
  });
  assert.deepEqual((await createThreadHistory(stream).load()).messages, []);
});

const { LocalRuntimeCore } = await load("@assistant-ui/core/internal");

/** The library's own runtime, as after loading a page. */
async function openThread(history: ThreadHistoryAdapter) {
  let answers = 0;
  const chatModel: ChatModelAdapter = {
    run: () => Promise.resolve({ content: [{ type: "text", text: `answer ${++answers}` }] }),
  };
  const runtime = new LocalRuntimeCore({ adapters: { chatModel, history } }, undefined);
  const thread = runtime.threads.getMainThreadRuntimeCore();
  await thread.__internal_load();
  const ask = (text: string, parentId = thread.messages.at(-1)?.id ?? null) =>
    thread.append({
      ...{ role: "user", content: [{ type: "text", text }], parentId, sourceId: null },
      ...{ attachments: [], metadata: { custom: {} }, createdAt: new Date(), runConfig: {} },
    });
  return {
    thread,
    ask,
    use: (history: ThreadHistoryAdapter) =>
      thread.__internal_setOptions({ adapters: { chatModel, history } }),
    shown: () => thread.messages.map(({ content }: Untyped) => content[0].text),
    tree: () =>
      thread.export().messages.map((one: Untyped) => `${one.parentId} ${one.message.id}`).sort(),
  };
}

const historyOf = (id: string) =>
  createThreadHistory(new Ursula(node().url).stream<ThreadEntry>(`threads/${id}`));

Deno.test("after a reload, a thread has the same branches as the runtime had in its memory", async () => {
  const step = fc.tuple(fc.constantFrom("ask", "edit", "regenerate", "delete"), fc.nat());
  const check = async (steps: [string, number][]) => {
    const id = crypto.randomUUID(), { thread, ask, tree, shown } = await openThread(historyOf(id));
    for (const text of ["one", "two"]) await ask(text);
    for (const [kind, number] of steps) {
      const at = number % thread.messages.length, message = thread.messages[at];
      const parentId = thread.messages[at - 1]?.id ?? null;
      if (kind === "ask" || !message) await ask(`${number}`);
      else if (kind === "edit") await ask(`${number}`, parentId);
      else if (kind === "delete") await thread.deleteMessage(message.id);
      else await thread.startRun({ parentId, sourceId: message.id, runConfig: {} });
    }
    const reloaded = await openThread(historyOf(id));
    assert.deepEqual(reloaded.tree(), tree());
    // The history doesn't hear which of several branches is shown after a deletion.
    const kinds = new Set(steps.map(([kind]) => kind));
    if (kinds.has("delete") && (kinds.has("edit") || kinds.has("regenerate"))) return;
    assert.deepEqual(reloaded.shown(), shown());
  };
  const examples: [[string, number][]][] = [[[["delete", 1]]], [[["delete", 0], ["delete", 0]]]];
  const steps: fc.Arbitrary<[string, number][]> = fc.array(step, { maxLength: 6 });
  await fc.assert(fc.property(steps, check), { numRuns: 15, examples });
});

Deno.test("a thread loads although one of its answers was never stored", async () => {
  const history = historyOf("gap");
  const append: typeof history.append = (item) =>
    JSON.stringify(item).includes("answer 1") ? Promise.resolve() : history.append(item);
  const { ask } = await openThread({ ...history, append, update: append });
  for (const text of ["one", "two"]) await ask(text);
  assert.deepEqual((await openThread(history)).shown(), ["one", "two", "answer 2"]);
});

Deno.test("a runtime that gets the history of another thread shows that thread", async () => {
  await (await openThread(historyOf("cake"))).ask("cake");
  const { ask, use, shown } = await openThread(historyOf("tea"));
  await ask("tea");
  use(historyOf("cake"));
  await eventually(() => Promise.resolve(shown()[0] === "cake"), "it shows the other thread");
});
