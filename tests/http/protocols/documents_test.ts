/** Yjs documents, with the official provider and with single requests. */

import assert from "node:assert/strict";
import * as Y from "yjs";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";
import { Api, offset, serve, start } from "../client.ts";
import { framed, OpenDocument, SYNC_MS_MAX, updatesOf } from "../documents.ts";
import { assertStatus, eventually } from "../expect.ts";
import { EventReader } from "../sse.ts";

const api = serve();
const BYTES = "application/octet-stream";

// The provider doesn't read all responses to their end.
const options = { sanitizeOps: false, sanitizeResources: false };

Deno.test(
  "people edit a document together, and go on when one of them leaves",
  options,
  async () => {
    using anna = await new OpenDocument(api.url, "notes/team/minutes").synced();
    {
      using ben = await new OpenDocument(api.url, "notes/team/minutes").synced();
      anna.text.insert(0, "Agenda");
      await ben.shows("Agenda");
      ben.text.insert(6, ": Tea");
      await anna.shows("Agenda: Tea");
      // The official client asks to close the stream then.
      await ben.provider.disconnect();
    }
    anna.text.insert(11, "!");
    using late = await new OpenDocument(api.url, "notes/team/minutes").synced();
    await late.shows("Agenda: Tea!");
    assert.deepEqual([anna.errors, late.errors], [[], []]);
    const { headers } = await api.head("/v1/stream/notes/team/minutes");
    assert.equal(headers.get("stream-closed"), null);
  },
);

Deno.test("edits after disconnect() and connect() are stored", options, async () => {
  using anna = await new OpenDocument(api.url, "notes/again").synced();
  for (const word of ["one ", "two ", "three"]) {
    anna.text.insert(anna.text.length, word);
    await anna.provider.flush();
    await anna.provider.disconnect();
    await anna.provider.connect();
  }
  using ben = await new OpenDocument(api.url, "notes/again").synced();
  assert.equal(`${ben.text}`, "one two three");
});

Deno.test("updates are stored whatever numbers their producer gives them", async () => {
  const path = "/v1/yjs/notes/docs/numbers";
  assertStatus(await api.send("PUT", path), 201);
  const bodies = updatesOf("abcde").map((update) => framed(update));
  const post = (epoch: string, seq: string, body?: Uint8Array<ArrayBuffer>, more = {}) => {
    const producer = { "producer-id": "anna", "producer-epoch": epoch, "producer-seq": seq };
    return api.send("POST", path, {
      headers: { "content-type": BYTES, ...producer, ...more },
      body,
    });
  };
  for (const [at, [epoch = "", seq = ""]] of ["00", "00", "07", "23", "10"].entries()) {
    const { status, headers } = await post(epoch, seq, bodies[at]);
    const confirmed = [status, headers.get("producer-epoch"), headers.get("producer-seq")];
    assert.deepEqual(confirmed, [200, epoch, seq]);
  }
  assert.deepEqual(
    (await api.get("/notes/numbers")).bytes,
    new Uint8Array(bodies.flatMap((one) => [...one])),
  );
  assertStatus(await post("0", "x", bodies[0]), 400);
  // A condition only holds once, so a repetition must still be recognized.
  for (const status of [200, 204]) {
    assertStatus(await post("0", "0", bodies[0], { "stream-seq": "a" }), status);
  }
});

Deno.test("a new reader gets all updates as one", async () => {
  const path = "/v1/yjs/notes/docs/long", text = "many letters".repeat(100);
  assertStatus(await api.send("PUT", path), 201);
  const updates = updatesOf(text);
  assert.equal(updates.length, text.length);
  assertStatus(await api.post(path, BYTES, framed(...updates.slice(0, 900))), 204);
  assertStatus(await api.post(path, BYTES, framed(...updates.slice(900))), 204);
  const { text: folds } = await api.get("/notes/long/fold");
  assert.equal(JSON.parse(folds).builtin, "yjs");

  const found = await api.get(`${path}?offset=snapshot`);
  assertStatus(found, 307);
  const location = found.headers.get("location") ?? "";
  const snapshot = await api.get(path + location);
  const state = await api.get("/notes/long/state");
  assert.deepEqual(snapshot.bytes, state.bytes);
  assert.equal(location, `?offset=${snapshot.headers.get("stream-next-offset")}_snapshot`);
  // Browsers don't tell the provider where a redirect leads, so it begins here.
  const whole = await api.get(`${path}?offset=-1`);
  assert.deepEqual(whole.bytes, framed(state.bytes));
  assert.equal(whole.headers.get("stream-up-to-date"), "true");
  const doc = new Y.Doc();
  Y.applyUpdate(doc, state.bytes);
  assert.equal(`${doc.getText("text")}`, text);

  // A little later, the same snapshot is still good enough, but not forever.
  const more = updatesOf("x".repeat(100));
  assertStatus(await api.post(path, BYTES, framed(...more.slice(0, 10))), 204);
  const newer = await api.get(path + location);
  assert.notDeepEqual(newer.bytes, snapshot.bytes);
  assert.equal(newer.headers.get("stream-up-to-date"), "true");
  assertStatus(await api.post(path, BYTES, framed(...more.slice(10))), 204);
  assertStatus(await api.get(path + location), 404);
});

Deno.test(
  "if old updates were deleted, those who come back get the whole document",
  options,
  async () => {
    await api.send("PUT", "/trimmed");
    const fold = '{"builtin":"yjs","trim":true,"snapshot_every":100}';
    await api.send("PUT", "/trimmed/streams/fold", {
      headers: { "content-type": "application/json" },
      body: fold,
    });
    using anna = await new OpenDocument(api.url, "trimmed/notes").synced();
    anna.text.insert(0, "a");
    await eventually(() => anna.provider.synced, "the first edit is saved", SYNC_MS_MAX);
    const { headers } = await api.head("/trimmed/notes");
    const old = headers.get("stream-next-offset");
    for (let edit = 0; edit < 20; edit++) anna.text.insert(0, "bcdefghijkl");
    await anna.provider.flush();
    await eventually(async () => {
      await api.get("/trimmed/notes/state");
      const { headers } = await api.head("/trimmed/notes");
      return `${headers.get("stream-earliest-offset") ?? ""}` > `${old}`;
    }, "the first edit is deleted");
    for (const offset of ["-1", old]) {
      const { bytes } = await api.get(`/v1/yjs/trimmed/docs/notes?offset=${offset}`);
      const state = await api.get("/trimmed/notes/state");
      assert.deepEqual(bytes, framed(state.bytes), `from ${offset}`);
    }
    // The document has the fold of its bucket.
    const { of } = JSON.parse((await api.get("/trimmed/notes/fold")).text);
    assert.equal(of, "bucket");
  },
);

Deno.test("people see each other's cursors until they leave", options, async () => {
  const tail = async () => (await api.head("/notes/cursors")).headers.get("stream-next-offset");
  using anna = await new OpenDocument(api.url, "notes/cursors").synced();
  using ben = await new OpenDocument(api.url, "notes/cursors").synced();
  // Nobody sees what was sent before the connection, so providers repeat it every 15 s.
  await eventually(() => {
    anna.awareness.setLocalState({ name: "Anna" });
    ben.awareness.setLocalState({ name: "Ben" });
    return Promise.resolve(`${anna.others} ${ben.others}` === "Ben Anna");
  }, "both see each other");
  await ben.provider.disconnect();
  await eventually(() => anna.others.length === 0, "Ben has left", SYNC_MS_MAX);
  assert.equal(await tail(), offset(0), "nothing is stored");
});

Deno.test("each awareness has a name, and needs a document", async () => {
  const path = "/v1/yjs/notes/docs/names";
  const ask = async (method: string, name: string, more = "") => {
    const parts = method === "POST" ? { headers: { "content-type": BYTES }, body: name } : {};
    const { status, text } = await api.send(method, `${path}?awareness=${name}${more}`, parts);
    return text === "" ? status : `${status} ${JSON.parse(text).error?.code}`;
  };
  for (const method of ["PUT", "POST", "GET", "DELETE"]) {
    assert.equal(await ask(method, "default"), "404 DOCUMENT_NOT_FOUND", method);
  }
  assertStatus(await api.send("PUT", path), 201);
  for (const method of ["GET", "HEAD", "PUT"]) assert.equal(await ask(method, "default"), 200);
  assert.deepEqual([await ask("PUT", "editors"), await ask("PUT", "editors")], [201, 200]);
  assert.deepEqual(
    [await ask("DELETE", "editors"), await ask("DELETE", "editors")],
    [204, "404 STREAM_NOT_FOUND"],
  );
  assert.equal(await ask("DELETE", "default"), 204);

  // The official client asks where the awareness ends before it follows.
  const { headers } = await api.get(`${path}?awareness=default&offset=now`);
  assert.equal(await ask("POST", "default"), 204);
  const next = headers.get("stream-next-offset");
  await using reader = await EventReader.open(
    `${api.url}${path}?awareness=default&live=sse&offset=${next}`,
  );
  assert.equal(await reader.data(), btoa("default"));

  const polls = ["default", "editors"].map((name) =>
    api.get(`${path}?awareness=${name}&live=long-poll&offset=now`)
  );
  let isOver = false;
  void Promise.all(polls).then(() => isOver = true);
  await eventually(async () => {
    for (const name of ["default", "editors"]) assert.equal(await ask("POST", name), 204);
    return isOver;
  }, "both get a signal");
  assert.deepEqual((await Promise.all(polls)).map(({ text }) => text), ["default", "editors"]);
});

Deno.test("errors have the codes of the Yjs protocol", async () => {
  const path = "/v1/yjs/notes/docs/errors";
  const codeOf = async (method: string, query = "", parts = {}) => {
    const { status, text } = await api.send(method, path + query, parts);
    return `${status} ${JSON.parse(text).error.code}`;
  };
  const append = { headers: { "content-type": BYTES }, body: "x" };
  assert.equal(await codeOf("POST", "", append), "404 DOCUMENT_NOT_FOUND");
  assert.equal(await codeOf("GET", "?offset=snapshot"), "404 DOCUMENT_NOT_FOUND");
  assert.equal(await codeOf("GET"), "404 DOCUMENT_NOT_FOUND");
  assert.equal(await codeOf("DELETE"), "404 DOCUMENT_NOT_FOUND");
  assert.equal(await codeOf("PATCH"), "405 INVALID_REQUEST");
  assertStatus(await api.send("PUT", path), 201);
  assert.equal(await codeOf("GET", `?offset=${"9".repeat(15)}_snapshot`), "404 SNAPSHOT_NOT_FOUND");
  assert.equal(await codeOf("GET", "?offset=x_snapshot"), "400 INVALID_REQUEST");
  assert.equal(await codeOf("GET", "?offset=x"), "400 INVALID_REQUEST");
  assertStatus(await api.delete(path), 204);
  assertStatus(await api.get(path), 404);
});

Deno.test("an update that isn't whole is refused with its cause, and nothing is stored", async () => {
  const path = "/v1/yjs/notes/docs/cut";
  const doc = new Y.Doc();
  doc.getText("text").insert(0, "whole");
  const whole = framed(Y.encodeStateAsUpdate(doc));
  const cut = Uint8Array.of(...whole, ...whole.subarray(0, 6));
  const parts = { headers: { "content-type": BYTES }, body: cut };
  assertStatus(await api.send("PUT", path, parts), 400);
  assertStatus(await api.send("PUT", path), 201);
  for (const body of [cut, Uint8Array.of(7, 1, 255, 255, 255, 15, 1, 12)]) {
    const { status, text } = await api.post(path, BYTES, body);
    assert.equal(status, 400);
    assert.match(
      JSON.parse(text).error.message,
      /update \d, at byte \d+, is cut off: it announces/,
    );
  }
  assert.equal((await api.get(path)).text, "");
  assertStatus(await api.post(path, BYTES, whole), 204);
});

/** Without cursors, which need another permission. */
const ALONE = { awareness: undefined };

Deno.test("who can only read a document can open it, but not create one", options, async () => {
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(
    file,
    authFileOf({
      writer: { streams: { "notes/**": ["read", "create", "append"] } },
      reader: { streams: { "notes/**": ["read"] } },
      viewer: { streams: { "notes/**": ["read", "signal"] } },
      other: { streams: { "others/**": ["read", "create", "append"] } },
    }),
  );
  await using server = await start({ memory: true, args: ["--auth-file", file] });
  const { url } = server;
  using anna = await new OpenDocument(url, "notes/a", { ...ALONE, headers: bearer("writer") })
    .synced();
  anna.text.insert(0, "Agenda");
  using ben = await new OpenDocument(url, "notes/a", { ...ALONE, headers: bearer("reader") })
    .synced();
  await ben.shows("Agenda");
  const secured = new Api(() => server);
  const ask = async (token: string, method: string, path: string) => {
    const body = method === "POST" ? "x" : undefined;
    const parts = { headers: { ...bearer(token), "content-type": BYTES }, body };
    return (await secured.send(method, `/v1/yjs/notes/docs/${path}`, parts)).status;
  };
  assert.equal(await ask("reader", "PUT", "a"), 200);
  assert.equal(await ask("reader", "PUT", "b"), 403);
  assert.equal(await ask("reader", "POST", "a"), 403);
  assert.equal(await ask("other", "PUT", "a"), 403);
  assert.equal(await ask("other", "GET", "a"), 403);
  assert.equal(await ask("writer", "DELETE", "a"), 403);
  assert.equal(await ask("viewer", "POST", "a"), 403);
  // Who can see the cursors of others can't always show one.
  const cursors = "a?awareness=default";
  assert.equal(await ask("reader", "GET", cursors), 200);
  assert.equal(await ask("viewer", "POST", cursors), 204);
  assert.equal(await ask("viewer", "PUT", cursors), 403);
  for (const token of ["reader", "writer", "other"]) {
    assert.equal(await ask(token, "POST", cursors), 403, token);
  }
  await Deno.remove(file);
});
