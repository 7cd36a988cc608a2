/** The provider of `@ursula/adapters/yjs`. `tests/sim/features/documents.ts` runs it while nodes fail. */

import assert from "node:assert/strict";
import { Awareness } from "y-protocols/awareness";
import * as Y from "yjs";
import { type ProviderOptions, UrsulaProvider } from "../../adapters/yjs.ts";
import { type ConnectOptions, Ursula } from "../../client/mod.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { serve, start } from "../http/client.ts";
import { OpenDocument, SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";

const api = serve();
// Closed pages still say goodbye, and the official provider doesn't read all responses to their end.
const options = { sanitizeOps: false, sanitizeResources: false };

function open(
  name: string,
  more: ProviderOptions & ConnectOptions & { url?: string; doc?: Y.Doc } = {},
) {
  const { url = api.url, doc = new Y.Doc() } = more;
  const awareness = new Awareness(doc), text = doc.getText("text"), errors: Error[] = [];
  const provider = new UrsulaProvider(new Ursula(url, more), name, doc, { awareness, ...more });
  provider.on("error", (error) => errors.push(error));
  return {
    doc,
    awareness,
    text,
    errors,
    provider,
    saved: () =>
      eventually(() => provider.synced && provider.saved, "everything is saved", SYNC_MS_MAX),
    shows: (wanted: string) =>
      eventually(() => `${text}` === wanted, `the text is ${wanted}`, SYNC_MS_MAX),
    [Symbol.dispose]: () => doc.destroy(),
  };
}

Deno.test(
  "the provider sends what was edited before it connected, and while it was disconnected",
  options,
  async () => {
    const doc = new Y.Doc();
    doc.getText("text").insert(0, "one two");
    using anna = open("notes/team/early", { doc });
    const events: boolean[] = [];
    anna.provider.on("saved", (saved) => events.push(saved));
    assert.equal(anna.provider.saved, false);
    await anna.saved();
    using ben = open("notes/team/early");
    await ben.shows("one two");
    anna.provider.disconnect();
    anna.text.delete(0, 4);
    ben.text.insert(7, " three");
    await ben.saved();
    anna.provider.connect();
    for (const one of [anna, ben]) await one.shows("two three");
    await anna.saved();
    assert.deepEqual([events, anna.errors, ben.errors], [[true, false, true], [], []]);

    const stream = new Ursula(api.url).stream("notes/team/early"), before = await stream.info();
    assert.equal((await stream.fold.info())?.fold, "yjs");
    anna.provider.disconnect();
    anna.provider.connect();
    await anna.saved();
    assert.deepEqual(await stream.info(), before, "nothing is sent twice");
  },
);

Deno.test(
  "the provider shows cursors at once, and works with the official one",
  options,
  async () => {
    using anna = open("notes/cursors");
    anna.awareness.setLocalState({ name: "Anna" });
    await anna.saved();
    using ben = open("notes/cursors");
    const sees = ({ awareness }: typeof anna, count: number) =>
      eventually(
        () => awareness.getStates().size === count,
        `${count} people are there`,
        SYNC_MS_MAX,
      );
    // Otherwise, cursors would also come with the heartbeats.
    for (const { awareness } of [anna, ben]) clearInterval(awareness._checkInterval);
    for (let times = 0; times < 2; times++) {
      ben.provider.connect();
      for (const one of [anna, ben]) await sees(one, 2);
      ben.provider.disconnect();
      for (const one of [anna, ben]) await sees(one, 1);
    }
    using official = await new OpenDocument(api.url, "notes/cursors").synced();
    official.text.insert(0, "Tea");
    await anna.shows("Tea");
    anna.text.insert(3, "!");
    await official.shows("Tea!");
    official.awareness.setLocalState({ name: "Olga" });
    await sees(anna, 2);
    await eventually(
      () => {
        anna.awareness.setLocalState({ name: "Anna" });
        return `${official.others}` === "Anna";
      },
      "the official provider shows Anna",
      SYNC_MS_MAX,
    );
  },
);

Deno.test(
  "the provider stops if its document is deleted, and doesn't bring it back",
  options,
  async () => {
    using anna = open("notes/deleted");
    anna.text.insert(0, "secret");
    await anna.saved();
    const stream = new Ursula(api.url).stream("notes/deleted");
    await stream.delete();
    await eventually(() => !anna.provider.synced, "it has disconnected", SYNC_MS_MAX);
    assert.equal(anna.errors.length, 1);
    assert.equal(anna.provider.saved, false);
    assert.equal(await stream.info(), undefined);
  },
);

Deno.test("the provider gets past an update that is cut off", options, async () => {
  using anna = open("notes/cut");
  await anna.saved();
  await new Ursula(api.url).stream("notes/cut").append(Uint8Array.of(100, 1, 1));
  await eventually(() => anna.errors.length > 0, "it is reported", SYNC_MS_MAX);
  using ben = open("notes/cut");
  ben.text.insert(0, "later");
  await anna.shows("later");
});

Deno.test("the provider keeps edits until it has a valid token", options, async () => {
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(
    file,
    authFileOf({
      writer: { streams: { "notes/**": ["read", "create", "append"] } },
      reader: { streams: { "notes/**": ["read"] } },
    }),
  );
  await using server = await start({ memory: true, args: ["--auth-file", file] });
  const { url } = server;
  let token = "expired";
  using anna = open("notes/a", { url, token: () => tokenOf(token) });
  for (const [word, whole] of [["one", "one"], [" two", "one two"]] as const) {
    token = "expired";
    anna.errors.length = 0;
    anna.text.insert(anna.text.length, word);
    await eventually(() => anna.errors.length > 0, "the token is refused", SYNC_MS_MAX);
    assert.equal(anna.provider.saved, false);
    token = "writer";
    await anna.saved();
    using ben = open("notes/a", { url, token: tokenOf("reader"), readOnly: true });
    await ben.shows(whole);
    ben.text.insert(0, "x");
    assert.deepEqual([ben.provider.saved, ben.errors], [true, []]);
  }
  await Deno.remove(file);
});

Deno.test("the provider has the events and the awareness of y-websocket", options, async () => {
  const provider = new UrsulaProvider(new Ursula(api.url), "notes/events", new Y.Doc());
  using _ = { [Symbol.dispose]: () => provider.destroy() };
  const events: unknown[] = [];
  provider.on("reload", () => events.push("reload"));
  provider.on("status", ({ status }) => events.push(status));
  provider.on("sync", (synced) => events.push(synced));
  provider.once("synced", () => events.push("once"));
  provider.on("connection-close", () => events.push("close"));
  await eventually(() => provider.synced && provider.wsconnected, "it is loaded", SYNC_MS_MAX);
  provider.awareness.setLocalState({ name: "Anna" });
  using ben = open("notes/events");
  await eventually(() => ben.awareness.getStates().size === 2, "Ben sees Anna", SYNC_MS_MAX);
  provider.disconnect();
  provider.connect();
  assert.equal(events.join(" "), "connected once true false close disconnected connecting");
});

Deno.test("a document is only saved when its subdocuments are", options, async () => {
  using book = open("notes/book");
  const doc = new Y.Doc(), footnote = new Y.Doc();
  book.doc.getMap().set("chapter", doc);
  await book.saved();
  doc.getText("text").insert(0, "one");
  assert.equal(book.provider.saved, false);
  await eventually(
    () => /subdocument/.test(`${book.errors}`),
    "the reason is reported",
    SYNC_MS_MAX,
  );
  using chapter = open("notes/chapter", { doc });
  await book.saved();
  assert.equal(chapter.provider.saved, true);

  doc.getMap().set("footnote", footnote);
  assert.equal(book.provider.saved, false);
  await book.saved();
  footnote.getText().insert(0, "two");
  assert.equal(book.provider.saved, false);
  doc.getMap().delete("footnote");
  await book.saved();

  chapter.provider.destroy();
  assert.equal(book.provider.saved, true);
  chapter.text.delete(0, 1);
  assert.equal(book.provider.saved, false);
});
