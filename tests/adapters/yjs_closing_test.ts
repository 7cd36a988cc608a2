/** What becomes of unsent edits when an editor closes, or its user logs out. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { Ursula } from "../../client/mod.ts";
import { failure } from "../client/answers.ts";
import { jwtOf } from "../client/jwts.ts";
import { SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { Editor, type EditorOptions, storedText } from "./yjs_editors.ts";

const node = nodeFixture([]);
const ALICE = jwtOf({ sub: "alice" });
const BOB = jwtOf({ sub: "bob" });

const CLOSINGS: Record<string, (editor: Editor) => void> = {
  "disconnect()": ({ provider }) => provider.disconnect(),
  "destroy()": ({ provider }) => provider.destroy(),
  "doc.destroy()": ({ doc }) => doc.destroy(),
  "all of them, twice": ({ provider, doc }) => {
    provider.disconnect();
    provider.destroy();
    provider.destroy();
    doc.destroy();
  },
  "disconnect(), connect(), destroy()": ({ provider }) => {
    provider.disconnect();
    provider.connect();
    provider.destroy();
  },
};

let count = 0;

function given(options?: EditorOptions): Editor & { stored(): Promise<string | undefined> } {
  const name = `closing/${++count}`;
  const stored = () => storedText(node().url, name);
  return Object.assign(new Editor(node().url, name, options), { stored });
}

for (const [calls, close] of Object.entries(CLOSINGS)) {
  for (const when of ["loading", "loaded", "offline"]) {
    Deno.test(`edits are stored after ${calls} while ${when}`, async () => {
      using editor = given();
      await (when === "loading" ? Promise.resolve() : editor.settled());
      if (when === "offline") await editor.typeOffline("Pay 1000");
      else editor.type("Pay 1000");
      close(editor);
      assert.deepEqual([editor.provider.saved, editor.provider.shouldConnect], [false, false]);
      editor.onAppend = undefined;
      await eventually(() => editor.provider.saved, "the last edits are stored", SYNC_MS_MAX);
      assert.deepEqual([await editor.stored(), editor.errors], ["Pay 1000", []]);
    });
  }

  Deno.test(`an edit after ${calls} is unsaved until connect()`, async () => {
    using editor = await given().settled();
    close(editor);
    assert.equal(editor.provider.saved, true);
    editor.type("a");
    assert.equal(editor.provider.saved, false);
    editor.provider.connect();
    await editor.settled();
    editor.type("b");
    assert.equal(editor.provider.saved, false);
    await editor.settled();
    assert.equal(await editor.stored(), "ab");
  });
}

for (const when of ["loading", "loaded"]) {
  Deno.test(`a provider that disconnects while ${when} only sends the edits before that`, async () => {
    using editor = given();
    await (when === "loading" ? Promise.resolve() : editor.settled());
    editor.type("one");
    editor.provider.disconnect();
    editor.type(" two");
    using other = new Editor(node().url, `closing/${count}`);
    await eventually(() => other.text === "one", "the earlier edits arrive", SYNC_MS_MAX);
    other.type("!");
    await other.settled();
    assert.deepEqual([await editor.stored(), editor.text], ["one!", "one two"]);
    assert.equal(editor.provider.saved, false);
  });
}

Deno.test("strict mode's first provider doesn't disturb the second", async () => {
  const doc = new Y.Doc();
  doc.getText().insert(0, "one");
  const first = given({ doc });
  first.provider.destroy();
  using second = new Editor(node().url, `closing/${count}`, { doc });
  second.type(" two");
  await second.settled();
  assert.deepEqual([await first.stored(), first.errors, second.errors], ["one two", [], []]);
});

Deno.test("the content of a mount that strict mode discards isn't stored", async () => {
  const first = given();
  first.type("Title");
  first.doc.destroy();
  using second = new Editor(node().url, `closing/${count}`);
  second.type("Title");
  await second.settled();
  second.type("!");
  await second.settled();
  assert.deepEqual([await first.stored(), first.tries, first.errors], ["Title!", 0, []]);
  assert.equal(first.provider.saved, false);
});

for (const isSameProvider of [true, false]) {
  const which = isSameProvider ? "the same" : "another";
  Deno.test(`a deleted document stays deleted if ${which} provider closes while loading`, async () => {
    using first = given();
    first.type("private");
    await first.settled();
    first.provider.disconnect();
    await new Ursula(node().url).stream(`closing/${count}`).delete();
    first.type("!");
    const { doc } = first;
    const last = isSameProvider ? first : new Editor(node().url, `closing/${count}`, { doc });
    await Promise.resolve();
    last.provider.connect();
    last.provider.destroy();
    await eventually(
      () => last.errors.length > 0 || last.provider.saved,
      "it has stopped",
      SYNC_MS_MAX,
    );
    assert.deepEqual([await first.stored(), last.provider.saved], [undefined, false]);
  });
}

for (const fate of ["deleted", "replaced"]) {
  for (const when of ["loading", "loaded"]) {
    Deno.test(`a document that is closed while ${when} and then ${fate} doesn't come back`, async () => {
      using first = given();
      const name = `closing/${count}`, stream = new Ursula(node().url).stream(name);
      await (when === "loading" ? Promise.resolve() : first.settled());
      first.type("private");
      first.provider.disconnect();
      await eventually(() => first.provider.saved, "it is saved", SYNC_MS_MAX);
      await stream.delete();
      if (fate === "replaced") await stream.create({ yjs: true });
      const { doc, tries } = first, other = new Editor(node().url, name, { doc, connect: false });
      for (const editor of [first, first, other]) {
        editor.isOutdated = false;
        editor.provider.connect();
        await eventually(() => editor.isOutdated, "it is outdated", SYNC_MS_MAX);
      }
      assert.deepEqual([first.text, first.tries, other.tries], ["private", tries, 0]);
      assert.equal(await first.stored(), fate === "replaced" ? "" : undefined);

      using copy = new Editor(node().url, name, { connect: false });
      Y.applyUpdate(copy.doc, Y.encodeStateAsUpdate(doc));
      copy.provider.connect();
      await copy.settled();
      assert.equal(await first.stored(), "private");
    });
  }
}

Deno.test("a closed provider gives up at a refusal", async () => {
  using editor = await given().settled();
  editor.onAppend = () => Promise.resolve(failure(403, "forbidden"));
  editor.type("a");
  editor.provider.destroy();
  await eventually(() => editor.errors.length > 0, "it gives up", SYNC_MS_MAX);
  assert.deepEqual([editor.codes, editor.tries, editor.provider.saved], [["forbidden"], 1, false]);
});

Deno.test("a closing page sends the edits that wait behind a request", async () => {
  using editor = await given().settled();
  let first: string | undefined;
  editor.onAppend = (producer) =>
    producer === (first ??= producer) ? new Promise(() => {}) : undefined;
  editor.type("a");
  await eventually(() => editor.tries > 0, "a request is in flight", SYNC_MS_MAX);
  editor.type("bc");
  dispatchEvent(new Event("pagehide"));
  await eventually(async () => await editor.stored() === "abc", "they are stored");
  // Ends the request that hangs.
  editor.provider.disconnect();
  editor.provider.connect();
  await editor.settled();
});

for (const [first, next] of [[ALICE, BOB], ["alice", "bob"]] as const) {
  for (const when of ["loading", "loaded", "offline"]) {
    const kind = first === ALICE ? "JWT" : "other token";
    Deno.test(`last edits while ${when} aren't sent with the next user's ${kind}`, async () => {
      let token = first;
      using editor = given({ token: () => token });
      await (when === "loading" ? Promise.resolve() : editor.settled());
      if (when === "offline") await editor.typeOffline("mine");
      else editor.type("mine");
      editor.provider.destroy();
      token = next;
      editor.onAppend = undefined;
      await eventually(() => editor.errors.length > 0, "it gives up", SYNC_MS_MAX);
      assert.deepEqual([editor.codes, editor.appends], [["unauthorized"], []]);
      assert.equal(editor.provider.saved, false);
    });
  }
}

Deno.test("last edits are sent with their user's renewed JWT", async () => {
  let token = ALICE;
  using editor = await given({ token: () => token }).settled();
  await editor.typeOffline("mine");
  editor.provider.destroy();
  token = jwtOf({ sub: "alice", jti: "new" });
  editor.onAppend = undefined;
  await eventually(() => editor.provider.saved, "they are stored", SYNC_MS_MAX);
  assert.equal(await editor.stored(), "mine");
});

Deno.test("an open editor keeps unsent edits for their author", async () => {
  let token = ALICE;
  using editor = await given({ token: () => token }).settled();
  await editor.typeOffline("mine");
  token = BOB;
  editor.onAppend = undefined;
  for (let round = 0; round < 2; round++) {
    await eventually(() => !editor.provider.shouldConnect, "it has disconnected", SYNC_MS_MAX);
    assert.deepEqual([editor.codes.at(-1), editor.appends], ["unauthorized", []]);
    if (round === 1) token = ALICE;
    editor.provider.connect();
  }
  await editor.settled();
  assert.equal(await editor.stored(), "mine");
});

Deno.test("an open editor without unsent edits goes on for the next user", async () => {
  let token = ALICE;
  using editor = await given({ token: () => token }).settled();
  editor.type("a");
  await editor.settled();
  token = BOB;
  editor.type("b");
  await editor.settled();
  assert.deepEqual([editor.appends, editor.errors], [[ALICE, BOB], []]);
});
