/** The hooks for React in a real browser, and on a server. */

import assert from "node:assert/strict";
import { createElement } from "react";
import { renderToString } from "react-dom/server";
import { createChatHandler } from "../../adapters/ai.ts";
import { useStream } from "../../adapters/react.ts";
import { Ursula } from "../../client/mod.ts";
import { bundle } from "../client/bundle.ts";
import { browserOptions, openPage } from "../http/browser.ts";
import { nodeFixture } from "../http/node.ts";

const node = nodeFixture([]);

const RUN = `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })))`;

Deno.test("the hooks follow their streams in StrictMode", browserOptions, async () => {
  const ursula = new Ursula(node().url);
  const [tea, cake] = [ursula.stream<string>("chats/tea"), ursula.stream<string>("chats/cake")];
  await tea.create();
  for (const text of ["1", "2", "3", "4"]) await tea.append(text);
  await using page = await openPage();
  const text = (shown: string) =>
    page.until(`document.querySelector("p")?.textContent === ${JSON.stringify(shown)}`);
  const press = (button: string) =>
    page.value(`[...document.querySelectorAll("button")]
      .find(({ textContent }) => textContent === "${button}").click()`);
  await page.evaluate("globalThis.server = url", node().url);
  const program = await bundle(new URL("react_page.ts", import.meta.url));
  await page.evaluate(RUN, program);

  await text("chats/tea: 3 4 (live)");
  await tea.append("5");
  await text("chats/tea: 3 4 5 (live)");
  await press("Earlier");
  await text("chats/tea: 2 3 4 5 (live)");
  // A worker begins the answer anew.
  const headers = {
    "content-type": "application/json",
    "stream-replace": "true",
    ...{ "producer-id": "worker", "producer-epoch": "1", "producer-seq": "0" },
  };
  const url = `${node().url}/v1/stream/chats/tea`;
  const response = await fetch(url, { method: "PUT", headers });
  assert.equal(response.status, 201, await response.text());
  await tea.append("new");
  await text("chats/tea: new (live)");

  // An operator deletes it, and restores it later.
  await tea.delete();
  await text("chats/tea:  (failed: stream_not_found)");
  await tea.create();
  await Promise.all(["1", "2", "3"].map((text) => tea.append(text)));
  await page.until(`document.querySelector("p").textContent.endsWith("2 3 (live)")`);

  await press("Cake");
  await text("chats/cake:  (failed: stream_not_found)");
  await cake.create();
  await cake.append("apple");
  await text("chats/cake: apple (live)");
  await cake.close();
  await text("chats/cake: apple (closed)");

  const chat = createChatHandler({
    ursula,
    streamOf: () => undefined,
    answer: () => assert.fail(),
  });
  await chat.setMessages("chats/durable", [{ id: "hello", role: "user", parts: [] }]);
  await page.until(`document.querySelector("output").textContent === "hello"`);
});

Deno.test("useStream() renders the first messages on a server", async () => {
  const tea = new Ursula(node().url).stream<string>("chats/rendered");
  await tea.create();
  await tea.append("hello");
  const initial = await tea.last(10);
  const Messages = () => createElement("p", null, useStream(tea, { initial }).messages.join(" "));
  assert.equal(renderToString(createElement(Messages)), "<p>hello</p>");
});
