/** The code of `docs/editors.md` in Chromium, on a slow link. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { decodeVersion, hasEditsBeyond } from "../../adapters/yjs/versions.ts";
import { Ursula } from "../../client/mod.ts";
import { browserOptions } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { isLong } from "../long.ts";
import { backendOf, EditorApp, type Tab } from "./app.ts";
import { serveWebsocket } from "./websocket_server.ts";

const node = nodeFixture([]);

const TEMPLATE = "notes/template";
const NAME = "notes/minutes";
const SAVED = /^Saved$/;
/** The text after {@linkcode editTogether}. */
const EDITED = "Monday Agenda: tea, cake and milk";

/** What users expect of any provider. The document begins as "Agenda". Returns Kim's tab. */
async function editTogether(app: EditorApp): Promise<Tab> {
  const [kim, ada] = await Promise.all([app.open("Kim", NAME), app.open("Ada", NAME)]);
  for (const tab of [kim, ada]) await tab.shows("Agenda");
  assert.equal(await kim.page.evaluate("mounts"), 2, "strict mode is on");

  await Promise.all([kim.type("start", "Monday "), ada.type("end", ": tea")]);
  for (const tab of [kim, ada]) await tab.shows("Monday Agenda: tea");
  await kim.showsCursorsOf("Ada");
  await ada.showsCursorsOf("Kim");

  await ada.type("end", ", cake");
  await ada.closeEditor();
  await kim.shows("Monday Agenda: tea, cake");
  await kim.showsCursorsOf();

  await ada.page.reload();
  await ada.shows("Monday Agenda: tea, cake");
  await ada.type("end", " and");
  await kim.showsCursorsOf("Ada");
  await ada.page.keyboard.type(" milk");
  await ada.page.goto("about:blank");
  await kim.shows(EDITED);
  await ada.page.close();
  return kim;
}

/** Reads the updates and the confirmed version that `y-indexeddb` has of the document. */
const READ_CACHE = `(async () => {
  const resultOf = (request) => new Promise((done) => request.onsuccess = () => done(request.result));
  const { name } = (await indexedDB.databases())
    .find(({ name }) => name.includes("${NAME}//") && !name.endsWith("//index")) ?? {};
  if (!name) return { updates: [] };
  const db = await resultOf(indexedDB.open(name));
  const stores = db.transaction(["updates", "custom"]);
  const [updates, confirmed] = await Promise.all([
    resultOf(stores.objectStore("updates").getAll()),
    resultOf(stores.objectStore("custom").get("confirmed")),
  ]);
  db.close();
  return { updates: updates.map((update) => [...update]), confirmed };
})()`;

async function cacheOf({ page }: Tab): Promise<{ doc: Y.Doc; confirmed?: string }> {
  const cache = await page.evaluate<{ updates: number[][]; confirmed?: string }>(READ_CACHE);
  const doc = new Y.Doc();
  for (const update of cache.updates) Y.applyUpdate(doc, Uint8Array.from(update));
  return { doc, confirmed: cache.confirmed };
}

async function isCacheConfirmed(tab: Tab): Promise<boolean> {
  const { doc, confirmed } = await cacheOf(tab);
  return confirmed !== undefined && !hasEditsBeyond(doc, decodeVersion(confirmed));
}

Deno.test("the editor of docs/editors.md", browserOptions, async (test) => {
  const { createDocument, readDocument } = await backendOf(node().url);
  const stream = new Ursula(node().url).stream(NAME);
  await using app = await EditorApp.start(node().address);

  await createDocument(TEMPLATE);
  assert.equal(await readDocument(TEMPLATE), "");
  const template = await app.open("Kim", TEMPLATE);
  await template.shows("");
  await template.type("end", "Agenda");
  await template.says(SAVED);
  await template.page.close();
  await Promise.all([createDocument(NAME, TEMPLATE), createDocument(NAME, TEMPLATE)]);

  const kim = await editTogether(app);
  await kim.showsCursorsOf();
  await createDocument(NAME, TEMPLATE);
  assert.equal(await readDocument(NAME), `<paragraph>${EDITED}</paragraph>`);

  await test.step("offline edits survive a reload, and a first visit waits", async () => {
    app.link.break();
    await kim.type("end", "!");
    // A reload aborts a write to IndexedDB, which takes a while on a busy machine.
    const cachedText = async () => `${(await cacheOf(kim)).doc.getXmlFragment("default")}`;
    await eventually(async () => (await cachedText()).includes("!"), "Kim's cache has the edit");
    await kim.page.reload();
    await kim.shows(`${EDITED}!`);
    await kim.says(/^(?!Saved)/);
    const lee = await app.open("Lee", NAME);
    await lee.says(/^(?!Loading)/);
    await lee.shows(null);
    app.link.heal();
    await lee.shows(`${EDITED}!`);
    await kim.says(SAVED);
    // `close()` kills the tab, which may keep a needless copy until its version is recorded.
    await eventually(() => isCacheConfirmed(lee), "Lee's cache has recorded its version");
    await lee.page.close();
  });

  await test.step("neither an open tab nor a cache undoes a restore", async () => {
    await stream.delete();
    await createDocument(NAME, TEMPLATE);
    await kim.shows("Agenda");
    const ada = await app.open("Ada", NAME);
    await ada.shows("Agenda");
    await ada.says(SAVED);
    assert.equal(await readDocument(NAME), "<paragraph>Agenda</paragraph>");
    await ada.page.close();
  });

  await test.step("what was typed before a failover is offered until it is discarded", async () => {
    await kim.offers();
    app.link.break();
    await kim.type("end", " typed");
    await stream.delete();
    await createDocument(NAME, TEMPLATE);
    app.link.heal();
    await kim.offers("Agenda typed");
    await kim.shows("Agenda");
    await kim.page.reload();
    await kim.offers("Agenda typed");
    await kim.shows("Agenda");
    await kim.says(SAVED);
    await kim.page.click("aside button");
    await kim.offers();
    assert.equal(await readDocument(NAME), "<paragraph>Agenda</paragraph>");
  });

  await test.step("an erased document stays erased, and leaves the devices", async () => {
    await stream.delete();
    for (const tab of [kim, await app.open("Lee", NAME)]) {
      await tab.says(/^This document does not exist\. It may have been deleted\.$/);
      await tab.shows(null);
      await eventually(async () => {
        const databases = await tab.page.evaluate<{ name: string }[]>("indexedDB.databases()");
        return `${databases.flatMap(({ name }) => name.split(`${NAME}//`).slice(1))}` === "index";
      }, "only the index is left");
    }
    assert.equal(await stream.info(), undefined);
  });
  assert.deepEqual(app.errors, []);
});

// This tests the expectations, and not the product.
const comparison = { ...browserOptions, ignore: browserOptions.ignore || !isLong };
Deno.test("y-websocket meets the same expectations in that editor", comparison, async () => {
  await using resources = new AsyncDisposableStack();
  const doc = new Y.Doc();
  const paragraph = new Y.XmlElement("paragraph");
  doc.getXmlFragment("default").push([paragraph]);
  paragraph.push([new Y.XmlText("Agenda")]);
  const server = await serveWebsocket(resources, doc);
  await using app = await EditorApp.start(server, import.meta.resolve("./websocket_provider.ts"));
  await editTogether(app);
  assert.equal(`${doc.getXmlFragment("default")}`, `<paragraph>${EDITED}</paragraph>`);
});
