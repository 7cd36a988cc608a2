/** The history of `@ursula/adapters/assistant-ui` with the real library. */

import assert from "node:assert/strict";
import type { MessageFormatAdapter } from "@assistant-ui/react";
import { createThreadHistory, type ThreadEntry } from "../../adapters/assistant_ui.ts";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import { browserOptions, openPage } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { startServer } from "../server.ts";

const RUN = `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })))`;

Deno.test("a thread of assistant-ui is there again after a reload", browserOptions, async () => {
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  const program = await bundle(new URL("assistant_ui_page.ts", import.meta.url));
  await using page = await openPage();
  const open = async () => {
    await page.evaluate("globalThis.server = url; document.body.replaceChildren()", server.url);
    await page.evaluate(RUN, program);
  };
  const shows = (text: string) =>
    page.until(`[...document.querySelectorAll("p")].at(-1)?.textContent === "${text}"`);
  // The page shows a message before it is stored.
  const history = createThreadHistory(new Ursula(server.url).stream("threads/1"));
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
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  const stream = new Ursula(server.url).stream<ThreadEntry>("threads/1");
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
