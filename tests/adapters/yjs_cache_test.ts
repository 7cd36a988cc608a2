/** Documents that are cached with `y-indexeddb`, deleted or replaced. */

import "fake-indexeddb/auto";
import assert from "node:assert/strict";
import { IndexeddbPersistence } from "y-indexeddb";
import * as Y from "yjs";
import type { OpenCacheStore } from "../../adapters/yjs.ts";
import { encodeVersion } from "../../adapters/yjs/versions.ts";
import { Ursula } from "../../client/mod.ts";
import { SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { Editor, type EditorOptions, storedText } from "./yjs_editors.ts";

const node = nodeFixture([]);
const cache: OpenCacheStore = (key, doc) => new IndexeddbPersistence(key, doc);

let count = 0;

/** A document on the server, and a device with a cache. */
class Note {
  readonly name = `cached/${++count}`;
  readonly stream = new Ursula(node().url).stream(this.name);

  /** Returns a note that the device has cached. */
  static async cached(text: string): Promise<Note> {
    const note = new Note();
    await note.write(text);
    using _ = await note.open().settled();
    await eventually(() => note.hasCached(text), "it is cached");
    return note;
  }

  async hasCached(text: string): Promise<boolean> {
    const doc = new Y.Doc();
    await cache(`${this.name}//${(await this.stream.info())?.incarnation}`, doc).whenSynced;
    doc.destroy();
    return `${doc.getText()}` === text;
  }

  open(options?: EditorOptions): Editor {
    return new Editor(node().url, this.name, { cache, create: false, ...options });
  }

  /** Adds text on another device. */
  async write(text: string): Promise<void> {
    using other = await new Editor(node().url, this.name).settled();
    other.type(text);
    await other.settled();
  }

  async replace(text: string): Promise<void> {
    await this.stream.delete();
    await this.write(text);
  }

  /** Opens it without a network, and waits for the cache. */
  async offline(options?: EditorOptions): Promise<Editor> {
    const editor = this.open({ connect: false, ...options });
    await eventually(() => editor.provider.loaded, "the cache is loaded", SYNC_MS_MAX);
    return editor;
  }

  /** Connects until the document is outdated, and returns the texts that are kept. */
  async outdate(editor: Editor = this.open()): Promise<string[]> {
    using _ = editor;
    editor.provider.connect();
    await eventually(() => editor.isOutdated, "it is outdated", SYNC_MS_MAX);
    return keptBy(editor);
  }

  /** Returns how many incarnations the device has a database for. */
  async databaseCount(): Promise<number> {
    const names = (await indexedDB.databases()).map(({ name }) => `${name}`);
    return names.filter((name) => name.startsWith(`${this.name}//`)).length - 1;
  }

  stored(): Promise<string | undefined> {
    return storedText(node().url, this.name);
  }
}

function keptBy({ provider }: Editor): string[] {
  return provider.kept.map(({ doc }) => `${doc.getText()}`);
}

Deno.test("a document that was loaded without a cache gets one from its next provider", async () => {
  const note = new Note();
  await note.write("tea");
  using plain = await note.open({ cache: undefined }).settled();
  plain.provider.destroy();
  await note.open({ doc: plain.doc }).settled();
  await eventually(() => note.hasCached("tea"), "it is cached", SYNC_MS_MAX);
});

Deno.test("offline edits come from the cache, and merge with those of others", async () => {
  const note = await Note.cached("tea");
  {
    using offline = note.open({ connect: false });
    await eventually(() => offline.provider.loaded, "the cache is loaded", SYNC_MS_MAX);
    offline.doc.getText().insert(0, "green ");
  }
  await note.write(" and cake");
  using editor = await note.open().settled();
  assert.deepEqual([await note.stored(), editor.errors], ["green tea and cake", []]);
});

for (const create of [false, true]) {
  Deno.test(`a cache doesn't undo a deletion with create: ${create}`, async () => {
    const note = await Note.cached("private");
    await note.stream.delete();
    using editor = note.open({ create });
    await eventually(() => editor.isOutdated, "it is outdated", SYNC_MS_MAX);
    assert.deepEqual([editor.text, editor.provider.saved], ["private", false]);
    assert.equal(await note.stored(), undefined);
    using next = await note.open({ create: true }).settled();
    assert.deepEqual([next.text, await note.stored()], ["", ""]);
  });
}

Deno.test("a cache doesn't undo a restore, in any tab or provider of its document", async () => {
  const note = await Note.cached("oops");
  using late = note.open({ connect: false });
  await eventually(() => late.provider.loaded, "the cache is loaded", SYNC_MS_MAX);
  await note.replace("good");
  using editor = note.open();
  await eventually(() => editor.isOutdated, "it is outdated", SYNC_MS_MAX);
  using next = await note.open().settled();

  editor.isOutdated = false;
  for (const { provider } of [editor, late]) provider.connect();
  using sameDoc = note.open({ doc: editor.doc });
  await eventually(
    () => [editor, late, sameDoc].every((one) => one.isOutdated),
    "all are outdated",
    SYNC_MS_MAX,
  );
  next.type("!");
  await next.settled();
  assert.deepEqual([await note.stored(), next.errors], ["good!", []]);
  await eventually(() => note.hasCached("good!"), "it is cached");
  using offline = note.open({ connect: false });
  await eventually(() => offline.text === "good!", "the new cache has survived", SYNC_MS_MAX);
});

for (const isClosed of [false, true]) {
  Deno.test(`unsent edits don't reach a replaced document, closed: ${isClosed}`, async () => {
    const note = new Note();
    await note.write("old");
    using editor = await note.open({ cache: undefined }).settled();
    editor.readGate = new Promise(() => {});
    await editor.typeOffline("private");
    if (isClosed) editor.provider.destroy();
    await note.replace("new");
    const before = await note.stream.info();
    editor.onAppend = undefined;
    await eventually(
      () => editor.errors.length > 0 && !editor.provider.shouldConnect,
      "it has stopped",
      SYNC_MS_MAX,
    );
    assert.deepEqual([await note.stream.info(), editor.provider.saved], [before, false]);
  });
}

Deno.test("unconfirmed edits stay through reloads and failovers until they are discarded", async () => {
  const note = await Note.cached("tea");
  const first = await note.offline();
  first.type(" typed");
  await note.replace("standby");
  assert.deepEqual(await note.outdate(first), ["tea typed"]);
  using second = await note.open().settled();
  await eventually(() => note.hasCached("standby"), "it is cached");
  assert.deepEqual([keptBy(second), await note.stored()], [["tea typed"], "standby"]);

  second.provider.disconnect();
  second.doc.getText().delete(0, 5);
  await note.stream.delete();
  assert.deepEqual(await note.outdate(second), ["tea typed", "by"]);
  using third = note.open({ connect: false });
  await eventually(() => third.provider.kept.length === 2, "both are offered", SYNC_MS_MAX);
  await third.provider.kept[0]?.discard();
  assert.deepEqual(keptBy(third), ["by"]);
  await third.provider.kept[0]?.discard();
  assert.deepEqual([keptBy(third), await note.databaseCount(), third.errors], [[], 0, []]);
});

for (const readOnly of [false, true]) {
  Deno.test(`a cache with only confirmed edits is deleted, readOnly: ${readOnly}`, async () => {
    const note = await Note.cached("tea");
    {
      using editor = await note.open({ readOnly }).settled();
      if (!readOnly) editor.type("!");
      await editor.settled();
      await note.write(" and cake");
      await eventually(() => editor.text.endsWith("cake"), "it has arrived", SYNC_MS_MAX);
    }
    await note.stream.delete();
    assert.deepEqual([await note.outdate(), await note.databaseCount()], [[], 0]);
  });
}

Deno.test("others' edits don't keep a cache that is erased while the document loads", async () => {
  const note = await Note.cached("tea");
  await note.write(" and cake");
  await note.stream.state();
  const editor = await note.offline();
  const erased = Promise.withResolvers<void>();
  // The state arrives, but the read of the messages after it doesn't.
  editor.doc.once("update", () => editor.readGate = erased.promise);
  editor.provider.connect();
  await eventually(() => editor.text.endsWith("cake"), "the state has arrived", SYNC_MS_MAX);
  assert.equal(editor.provider.synced, false);
  await note.stream.delete();
  erased.resolve();
  assert.deepEqual([await note.outdate(editor), await note.databaseCount()], [[], 0]);
});

Deno.test("edits that are confirmed after the editor has closed don't keep a cache", async () => {
  const note = await Note.cached("tea");
  const editor = await note.open().settled();
  editor.type("!");
  editor.doc.destroy();
  await eventually(() => editor.provider.saved, "it is saved", SYNC_MS_MAX);
  await note.stream.delete();
  assert.deepEqual([await note.outdate(), await note.databaseCount()], [[], 0]);
});

/** A cache that notes each confirmed version that it records. */
function recordingIn(records: string[]): OpenCacheStore {
  return (key, doc) => {
    const store = cache(key, doc);
    const set = store.set.bind(store);
    store.set = async (name, value) => {
      await set(name, value);
      if (name === "confirmed") records.push(value);
    };
    return store;
  };
}

for (const who of ["own", "others'", "a viewer's incoming"]) {
  Deno.test(`${who} keystrokes record the confirmed version at most once a second`, async () => {
    const note = await Note.cached("tea");
    const records: string[] = [];
    const startMs = performance.now();
    const readOnly = who === "a viewer's incoming";
    using editor = await note.open({ cache: recordingIn(records), readOnly }).settled();
    using other = await note.open({ cache: undefined }).settled();
    const typist = who === "own" ? editor : other;
    for (let typed = 0; typed < 20; typed++) {
      typist.type("!");
      await typist.settled();
      await eventually(() => editor.text === other.text, "it has arrived", SYNC_MS_MAX);
    }
    const newest = encodeVersion(Y.snapshot(editor.doc));
    await eventually(() => records.at(-1) === newest, "the last one is recorded", SYNC_MS_MAX);
    const seconds = Math.ceil((performance.now() - startMs) / 1_000);
    assert.ok(records.length <= seconds, `${records.length} records in ${seconds} seconds`);
  });
}

const CLOSINGS: Record<string, (editor: Editor) => void> = {
  "disconnect()": ({ provider }) => provider.disconnect(),
  "destroy()": ({ provider }) => provider.destroy(),
  "the document's destroy()": ({ doc }) => doc.destroy(),
};

for (const [what, close] of Object.entries(CLOSINGS)) {
  Deno.test(`${what} right after a confirmation leaves no copy of an erased document`, async () => {
    const note = await Note.cached("tea");
    using editor = await note.open().settled();
    editor.provider.on("saved", (saved) => saved && close(editor));
    editor.type("!");
    await eventually(() => editor.provider.saved, "it is saved", SYNC_MS_MAX);
    await note.stream.delete();
    assert.deepEqual([await note.outdate(), await note.databaseCount()], [[], 0]);
  });
}

Deno.test("an open document that is erased right after a confirmation leaves no copy", async () => {
  const note = await Note.cached("tea");
  const editor = await note.open().settled();
  editor.type("!");
  await editor.settled();
  await note.stream.delete();
  assert.deepEqual([await note.outdate(editor), await note.databaseCount()], [[], 0]);
});

const UNSENT_EDITS: Record<string, (editor: Editor) => void | Promise<void>> = {
  "without a network": (editor) => editor.typeOffline("?"),
  "after disconnect()": (editor) => {
    editor.provider.disconnect();
    editor.type("?");
  },
  "whose observer disconnects": (editor) => {
    editor.doc.getText().observe(() => editor.provider.disconnect());
    editor.type("?");
  },
};

for (const [what, edit] of Object.entries(UNSENT_EDITS)) {
  Deno.test(`a late record doesn't confirm an edit ${what}`, async () => {
    const note = await Note.cached("tea");
    const editor = await note.open().settled();
    editor.type("!");
    await editor.settled();
    await edit(editor);
    await note.stream.delete();
    editor.onAppend = undefined;
    assert.deepEqual(await note.outdate(editor), ["tea!?"]);
  });
}

Deno.test("a late record doesn't confirm a viewer's deletion", async () => {
  const note = await Note.cached("tea");
  const viewer = await note.open({ readOnly: true }).settled();
  viewer.doc.getText().delete(0, 1);
  viewer.provider.disconnect();
  await note.stream.delete();
  assert.deepEqual(await note.outdate(viewer), ["ea"]);
});

Deno.test("a tab's confirmation doesn't cover the edits of a tab that was killed", async () => {
  const note = await Note.cached("tea");
  const online = await note.open().settled();
  {
    // Nothing but the edit itself reaches the store.
    const mute: OpenCacheStore = (key, doc) =>
      Object.assign(cache(key, doc), { set: () => new Promise(() => {}) });
    using killed = await note.offline({ cache: mute });
    killed.doc.getText().insert(0, "green ");
  }
  online.type("!");
  await online.settled();
  await note.stream.delete();
  assert.deepEqual(await note.outdate(online), ["green tea!"]);
});

Deno.test("a tab keeps its edits although another tab has deleted the cache", async () => {
  const note = await Note.cached("tea");
  const [idle, late] = [await note.offline(), await note.offline()];
  await note.stream.delete();
  assert.deepEqual([await note.outdate(), await note.outdate(idle)], [[], []]);
  // `y-indexeddb` can't write to its closed database.
  assert.throws(() => late.type("!"), { name: "InvalidStateError" });
  assert.deepEqual(await note.outdate(late), ["tea!"]);
});

Deno.test("discarding spares the edits that another tab has added since", async () => {
  const note = await Note.cached("tea");
  using other = await note.offline();
  other.type("!");
  await note.stream.delete();
  await note.outdate();
  using editor = note.open();
  const copy = await eventually(() => editor.provider.kept[0], "it is offered", SYNC_MS_MAX);
  other.type("?");
  await copy.discard();
  assert.deepEqual(keptBy(editor), ["tea!?"]);
});

Deno.test("a viewer doesn't confirm the unsent edits of an earlier visit", async () => {
  const note = await Note.cached("tea");
  {
    using offline = await note.offline();
    offline.type("!");
  }
  const viewer = await note.open({ readOnly: true }).settled();
  await note.stream.delete();
  assert.deepEqual(await note.outdate(viewer), ["tea!"]);
});

for (const hasSynced of [false, true]) {
  Deno.test(`a cache of 0.9.0 is kept until its first sync, synced: ${hasSynced}`, async () => {
    const note = new Note();
    await note.write("tea");
    const incarnation = `${(await note.stream.info())?.incarnation}`;
    {
      using old = await note.open({ cache: undefined }).settled();
      await cache(`${note.name}//${incarnation}`, old.doc).whenSynced;
      const empty = new Y.Doc();
      await cache(`${note.name}//index`, empty).set("incarnation", incarnation);
      empty.destroy();
    }
    const editor = hasSynced ? await note.open().settled() : await note.offline();
    await note.stream.delete();
    assert.deepEqual(await note.outdate(editor), hasSynced ? [] : ["tea"]);
  });
}

Deno.test("a database without an incarnation is neither merged nor deleted", async () => {
  const note = new Note();
  const old = new Y.Doc();
  old.getText().insert(0, "unknown");
  await cache(note.name, old).whenSynced;
  old.destroy();
  await note.write("new");
  using editor = await note.open().settled();
  const kept = new Y.Doc();
  await cache(note.name, kept).whenSynced;
  assert.deepEqual([editor.text, `${kept.getText()}`], ["new", "unknown"]);
  kept.destroy();
});

Deno.test("a cache that fails is reported, and the document works without it", async () => {
  const note = new Note();
  using editor = note.open({ create: true, cache: () => assert.fail("no storage") });
  editor.type("tea");
  await editor.settled();
  assert.equal(await note.stored(), "tea");
  assert.match(`${editor.errors}`, /no storage/);
});

for (const options of [{ create: false }, { create: undefined, readOnly: true }]) {
  Deno.test(`a provider waits for a missing document with ${JSON.stringify(options)}`, async () => {
    const note = new Note();
    using editor = note.open(options);
    await eventually(() => editor.errors.length > 0, "it is reported", SYNC_MS_MAX);
    assert.match(`${editor.codes[0]}`, /^(stream|bucket)_not_found$/);
    assert.deepEqual([await note.stored(), editor.provider.loaded], [undefined, false]);
    await note.write("tea");
    await eventually(
      () => editor.provider.loaded && editor.text === "tea",
      "it is loaded",
      SYNC_MS_MAX,
    );
  });
}
