/** What the Yjs provider does after an edit is refused for its size. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { UrsulaProvider } from "../../adapters/yjs.ts";
import { Ursula } from "../../client/mod.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { SYNC_MS_MAX } from "../http/documents.ts";
import { eventually } from "../http/expect.ts";

const options = { sanitizeOps: false, sanitizeResources: false };
const PASTE = "x".repeat(1_000_000);
const LIMITS = ["quota", "rate", "proxy", "proxy without CORS"] as const;

/** Opens a note with "Milk" for Anna, who can send 100 KiB, and for Ben, who has no limit. */
async function givenNote(limit: typeof LIMITS[number], gc = true) {
  const file = await Deno.makeTempFile(), streams = { "notes/**": ["read", "create", "append"] };
  const tokens = {
    free: { streams },
    rate: { streams, limits: { bytes: "100KiB/24h" } },
    quota: { streams, limits: { bucket_bytes: "100KiB" } },
  };
  await Deno.writeTextFile(file, authFileOf(tokens));
  const server = await start({ memory: true, args: ["--auth-file", file] });
  let isLimited = true, errors = 0;
  const limited = new Ursula(server.url, {
    retryMs: 0,
    token: () => tokenOf(isLimited && limit in tokens ? limit : "free"),
    fetch: async (url, init) => {
      const { size } = await new Response(init?.body).blob();
      if (!isLimited || limit in tokens || size <= 100 * 1024) return fetch(url, init);
      if (limit === "proxy") return new Response("Too large", { status: 413 });
      throw new TypeError("Failed to fetch");
    },
  });
  const free = new Ursula(server.url, { token: tokenOf("free") });
  const anna = new Y.Doc({ gc }), ben = new Y.Doc({ gc: false }), text = anna.getText();
  const provider = new UrsulaProvider(limited, "notes/a", anna);
  const other = new UrsulaProvider(free, "notes/a", ben);
  provider.on("error", () => errors++);
  const converged = () =>
    eventually(
      () => provider.saved && other.saved && `${text}` === `${ben.getText()}`,
      "all is saved",
      SYNC_MS_MAX,
    );
  text.insert(0, "Milk");
  await converged();
  return {
    anna,
    ben,
    text,
    provider,
    converged,
    raiseLimit: () => isLimited = false,
    textAt: (version: Y.Snapshot) => `${Y.createDocFromSnapshot(ben, version).getText()}`,
    async refused() {
      errors = 0;
      await eventually(() => errors > 0, "the edit is refused", SYNC_MS_MAX);
      assert.equal(provider.saved, false);
    },
    async [Symbol.asyncDispose]() {
      for (const doc of [anna, ben]) doc.destroy();
      await server[Symbol.asyncDispose]();
      await Deno.remove(file);
    },
  };
}

for (const limit of LIMITS) {
  Deno.test(`deleting a paste that a ${limit} refuses resumes saving`, options, async () => {
    await using note = await givenNote(limit);
    const { text } = note, undo = new Y.UndoManager(text, { captureTimeout: 0 });
    text.insert(4, `!${PASTE}`);
    await note.refused();
    text.insert(0, "draft ");
    const version = Y.snapshot(note.anna);
    text.delete(0, 6);
    text.delete(5, PASTE.length);
    note.ben.getText().insert(0, "Oat ");
    await note.converged();
    assert.deepEqual([`${text}`, note.textAt(version)], ["Oat Milk!", "draft Milk!"]);
    undo.undo();
    await note.refused();
    undo.redo();
    await note.converged();
    undo.undo();
    note.raiseLimit();
    await note.converged();
    assert.equal(text.length, 9 + PASTE.length);
  });
}

Deno.test("a reconnect keeps the history that fits beside a deleted paste", options, async () => {
  await using note = await givenNote("proxy", false);
  note.provider.disconnect();
  note.text.insert(0, "draft ");
  const version = Y.snapshot(note.anna);
  note.text.delete(0, 6);
  note.text.insert(4, PASTE);
  note.text.delete(4, PASTE.length);
  note.provider.connect();
  await note.converged();
  assert.equal(note.textAt(version), "draft Milk");
});

Deno.test("offline edits are saved if they are only too large together", options, async () => {
  await using note = await givenNote("proxy");
  const lengths: number[] = [];
  note.ben.getText().observe(({ target }) => lengths.push(target.length));
  note.provider.disconnect();
  note.text.delete(0, 4);
  for (let i = 0; i < 300; i++) note.text.insert(note.text.length, "a😀".repeat(333));
  note.provider.connect();
  await note.converged();
  assert.deepEqual(lengths, [note.text.length], "nobody sees a part of an edit");
});

Deno.test("deleted pastes leave the quota to the text that remains", options, async () => {
  await using note = await givenNote("quota");
  note.text.insert(0, PASTE);
  await note.refused();
  for (let i = 0; i < 200; i++) note.text.insert(0, "y".repeat(1000));
  note.text.delete(0, note.text.length);
  note.text.insert(0, "z".repeat(80_000));
  await note.converged();
});

Deno.test("a deleted paste is saved even if its tombstones exceed a request", options, async () => {
  await using note = await givenNote("proxy", false);
  const paragraphs = note.anna.getArray<Y.Text>("paragraphs");
  paragraphs.push(Array.from({ length: 15_000 }, () => new Y.Text("line")));
  await note.refused();
  paragraphs.delete(1, paragraphs.length - 1);
  note.text.insert(4, " and tea");
  await note.converged();
  assert.deepEqual(note.ben.getArray("paragraphs").toJSON(), ["line"]);
});
