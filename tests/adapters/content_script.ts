/** The content script of `content_script_test.ts`. It reports what it has done in the page's title. */

import { SavedChanges, tabId } from "../../adapters/ai/page/saved.ts";
import { createDurableFetch } from "../../client/fetch.ts";
import { Ursula } from "../../client/mod.ts";

async function run(server: string, model: string): Promise<void> {
  const { document } = Object(globalThis);
  const response = await createDurableFetch(server)(model, { method: "POST", body: "{}" });
  await response.body?.getReader().read();

  const message = { id: "m", role: "user" as const, parts: [] };
  new SavedChanges("chat").save({ change: { type: "question", id: "c", message } });
  const unsent = await new SavedChanges("chat").restore({ urls: [], token: undefined });
  const summary = `${unsent.length} unsent, ${tabId() && tabId() === tabId() ? "one" : "no"} id`;

  for await (const text of new Ursula(server).stream("extension/news").open()) {
    document.title = `${text}: ${summary}`;
  }
}

const query = new URLSearchParams(location.search);
void run(query.get("server") ?? "", query.get("model") ?? "");
