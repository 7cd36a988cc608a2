import assert from "node:assert/strict";
import * as fc from "fast-check";
import * as Y from "yjs";
import { editAtRandom, looksOf, textsOf } from "../../tests/fixtures/rich_text.ts";
import { isLong } from "../../tests/long.ts";
import { UnreadableMessage } from "../reducer.ts";
import { YjsReducer } from "./yjs.ts";

/** Updates as the official provider sends them: each after its length. */
function framed(...updates: Uint8Array[]): Uint8Array {
  const bytes: number[] = [];
  for (const update of updates) {
    let left = update.length;
    for (; left >= 128; left = Math.floor(left / 128)) bytes.push(left % 128 + 128);
    bytes.push(left, ...update);
  }
  return Uint8Array.from(bytes);
}

function documentOf(state: Uint8Array): Y.Doc {
  const document = new Y.Doc();
  Y.applyUpdate(document, state);
  return document;
}

const EMPTY = new Uint8Array();

Deno.test("yjs merges all updates of a message", () => {
  const author = new Y.Doc();
  const updates: Uint8Array[] = [];
  author.on("update", (update: Uint8Array) => updates.push(update));
  author.getText("t").insert(0, "hello");
  author.getText("t").insert(5, " world".repeat(50));
  author.getMap("m").set("a", 1);
  const reducer = new YjsReducer(Y, EMPTY);
  assert.deepEqual(Array.from(reducer.state()), [0, 0]);
  assert.equal(reducer.fold(framed(...updates)), true);
  assert.equal(reducer.fold(EMPTY), true);
  const document = documentOf(reducer.state());
  assert.equal(document.getText("t").toString(), `hello${" world".repeat(50)}`);
  assert.equal(document.getMap("m").get("a"), 1);
});

Deno.test("yjs keeps an update until the updates before it have come", () => {
  const author = new Y.Doc();
  const messages: Uint8Array[] = [];
  author.on("update", (update: Uint8Array) => messages.push(framed(update)));
  author.getText("t").insert(0, "b");
  author.getText("t").insert(0, "a");
  let state = EMPTY;
  for (const message of messages.toReversed()) {
    const reducer = new YjsReducer(Y, state);
    assert.equal(reducer.fold(message), true);
    state = reducer.state() as Uint8Array<ArrayBuffer>;
  }
  assert.equal(documentOf(state).getText("t").toString(), "ab");
});

Deno.test("yjs keeps the text of earlier versions, until its state is trimmed", () => {
  const author = new Y.Doc({ gc: false });
  let state: Uint8Array = EMPTY;
  author.on("update", (update: Uint8Array) => {
    const reducer = new YjsReducer(Y, state);
    reducer.fold(framed(update));
    state = reducer.state();
  });
  author.getText("t").insert(0, "first draft");
  const version = Y.snapshot(author);
  author.getText("t").delete(0, 6);
  const reloaded = new Y.Doc({ gc: false });
  Y.applyUpdate(reloaded, state);
  assert.equal(`${reloaded.getText("t")}`, "draft");
  assert.equal(`${Y.createDocFromSnapshot(reloaded, version).getText("t")}`, "first draft");
  const trimmed = new YjsReducer(Y, state, { erases: true }).state();
  assert.doesNotMatch(new TextDecoder().decode(trimmed), /first/);
});

Deno.test("yjs with trim leaves out what was deleted", () => {
  const author = new Y.Doc();
  const reducer = new YjsReducer(Y, EMPTY, { erases: true });
  author.on("update", (update: Uint8Array) => assert.equal(reducer.fold(framed(update)), true));
  author.getText("t").insert(0, "x".repeat(10_000));
  assert.ok(reducer.state().length > 10_000);
  author.getText("t").delete(0, 10_000);
  assert.ok(reducer.state().length < 100);
});

Deno.test("yjs skips messages that it can't read", () => {
  const reducer = new YjsReducer(Y, EMPTY);
  assert.equal(reducer.fold(Uint8Array.of(5, 1, 2)), false);
  assert.equal(reducer.fold(Uint8Array.of(0x80)), false);
  assert.equal(reducer.fold(Uint8Array.of(3, 1, 200, 1)), false);
  // It announces 33 million changes, for which Yjs would make room.
  assert.equal(reducer.fold(Uint8Array.of(7, 1, 255, 255, 255, 15, 1, 12)), false);
  // It is whole, but names a change as its neighbor that comes after it.
  const misplaced = Uint8Array.of(1, 1, 1, 0, 0x84, 1, 5, 1, 97, 0);
  assert.throws(() => reducer.fold(framed(misplaced)), UnreadableMessage);
  assert.throws(() => new YjsReducer(Y, Uint8Array.of(1, 200, 1)), /the state isn't a Yjs update/);
});

/** An edit by one of several authors, who get the others' edits from time to time. */
const edit = fc.record({
  author: fc.nat(2),
  at: fc.nat(20),
  text: fc.string({ maxLength: 5 }),
  deleted: fc.nat(3),
  isSynced: fc.boolean(),
});

Deno.test("yjs gives the same bytes, however messages are divided", async () => {
  await fc.assert(fc.property(fc.array(edit, { maxLength: 30 }), fc.nat(30), (edits, cut) => {
    const messages: Uint8Array[] = [];
    const authors = [1, 2, 3].map((id) => {
      const document = new Y.Doc();
      document.clientID = id;
      document.on("update", (update: Uint8Array, origin: unknown) => {
        if (origin !== "other") messages.push(framed(update));
      });
      return document;
    });
    for (const { author, at, text, deleted, isSynced } of edits) {
      const document = authors[author] as Y.Doc; // author < 3
      if (isSynced) {
        for (const other of authors) {
          if (other !== document) Y.applyUpdate(document, Y.encodeStateAsUpdate(other), "other");
        }
      }
      const shared = document.getText("t");
      const start = Math.min(at, shared.length);
      shared.delete(start, Math.min(deleted, shared.length - start));
      shared.insert(start, text);
    }
    const fold = (state: Uint8Array, part: Uint8Array[]) => {
      const reducer = new YjsReducer(Y, state);
      for (const message of part) assert.equal(reducer.fold(message), true);
      return reducer.state();
    };
    const whole = fold(EMPTY, messages);
    const divided = fold(fold(EMPTY, messages.slice(0, cut)), messages.slice(cut));
    assert.deepEqual(divided, whole);
    const all = authors.reduce((document, author) => {
      Y.applyUpdate(document, Y.encodeStateAsUpdate(author));
      return document;
    }, new Y.Doc());
    assert.equal(documentOf(whole).getText("t").toString(), all.getText("t").toString());
  }));
});

/** Lets two or three people edit a rich text. Returns their documents, once each has all the messages. */
function session(below: (limit: number) => number): { docs: Y.Doc[]; messages: Uint8Array[] } {
  const log: Uint8Array[] = [];
  const editors = [1, 2, 3].slice(0, below(4) === 0 ? 3 : 2).map((clientID) => {
    const doc = Object.assign(new Y.Doc(), { clientID }), unsent: Uint8Array[] = [];
    doc.on(
      "update",
      (update: Uint8Array, origin: unknown) => origin === log || unsent.push(update),
    );
    let read = 0;
    const receive = () => {
      for (const update of log.slice(read)) Y.applyUpdate(doc, update, log);
      read = log.length;
    };
    return { doc, receive, send: () => log.push(...unsent.splice(0)) };
  });
  for (const [at, { doc, send, receive }] of editors.entries()) {
    if (at === 0) doc.getXmlFragment("page").insert(0, [new Y.XmlText("abcdefgh")]);
    send();
    receive();
  }
  for (let steps = 2 + below(8); steps > 0; steps--) {
    for (const { doc, send, receive } of editors) {
      for (let edits = below(3); edits > 0; edits--) {
        editAtRandom(doc, below, "xyz".slice(below(3)));
      }
      if (below(2) === 0) send();
      if (below(4) === 0) receive();
    }
  }
  // Yjs removes needless marks of formats when it gets an update, which is another update.
  for (let known = -1; known < log.length;) {
    known = log.length;
    for (const { receive, send } of editors) {
      receive();
      send();
    }
  }
  return { docs: editors.map(({ doc }) => doc), messages: log.map((update) => framed(update)) };
}

Deno.test("yjs shows a newcomer the text and the formats that the editors see", () => {
  for (let seed = 1; seed <= (isLong ? 4_000 : 60); seed++) {
    let value = seed;
    const below = (limit: number) => (value = value * 48_271 % 0x7fff_ffff) % limit;
    const { docs, messages } = session(below);
    for (const erases of [false, true]) {
      let reducer = new YjsReducer(Y, EMPTY, { erases });
      for (const message of messages) {
        assert.equal(reducer.fold(message), true);
        if (below(20) === 0) reducer = new YjsReducer(Y, reducer.state(), { erases });
      }
      // An editor's texts exist before they are loaded, so Yjs tidies them.
      const newcomer = new Y.Doc();
      textsOf(newcomer);
      Y.applyUpdate(newcomer, reducer.state());
      for (const doc of docs) assert.deepEqual(looksOf(newcomer), looksOf(doc), `seed ${seed}`);
    }
  }
});

Deno.test("yjs keeps marks of formats that only a later update needs", () => {
  const [kim, sam] = [1, 2].map((clientID) => Object.assign(new Y.Doc(), { clientID })) as [
    Y.Doc,
    Y.Doc,
  ];
  const reducer = new YjsReducer(Y, EMPTY), updates: Uint8Array[] = [];
  for (const doc of [kim, sam]) doc.on("update", (update: Uint8Array) => updates.push(update));
  const textOf = (doc: Y.Doc) => doc.getXmlFragment("page").get(0) as Y.XmlText;
  kim.getXmlFragment("page").insert(0, [new Y.XmlText("abcdefghij")]);
  Y.applyUpdate(sam, Y.encodeStateAsUpdate(kim));
  textOf(sam).format(2, 4, { bold: true });
  textOf(kim).delete(2, 4);
  textOf(sam).insert(5, "x");
  for (const update of updates) reducer.fold(framed(update));
  assert.equal(`${textOf(documentOf(reducer.state()))}`, "ab<bold>x</bold>ghij");
});
