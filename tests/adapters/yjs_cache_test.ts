/** Documents that are cached with `y-indexeddb`, deleted or replaced. */

import "fake-indexeddb/auto";
import assert from "node:assert/strict";
import { IndexeddbPersistence } from "y-indexeddb";
import * as Y from "yjs";
import type { OpenCacheStore } from "../../adapters/yjs.ts";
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

  stored(): Promise<string | undefined> {
    return storedText(node().url, this.name);
  }
}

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
