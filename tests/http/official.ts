/**
 * Tests the official client and the official Yjs provider like users run them. Messages of any size
 * must be returned unchanged.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import assert from "node:assert/strict";
import { DurableStream, stream } from "@durable-streams/client";
import { YjsProvider } from "@durable-streams/y-durable-streams";
import { YjsServer } from "@durable-streams/y-durable-streams/server";
import * as Y from "yjs";
import { send } from "./client.ts";
import { assertStatus, eventually } from "./expect.ts";

/** How a reader of the official client follows a stream. */
const LIVE_MODES = ["long-poll", "sse"] as const;
/** Messages before and after the large one. */
const [FIRST, LAST] = [Buffer.from([1]), Buffer.from([2, 3])];
const WAIT_MS_MAX = 60_000;

/**
 * Writes a message of this size between two short ones, with existing and new readers of each kind.
 *
 * @param url a stream that doesn't exist
 * @param readUrl the same stream on another node
 */
export async function assertComesWhole(
  url: string,
  contentType: string,
  bytes: number,
  readUrl: string = url,
): Promise<void> {
  const handle = await DurableStream.create({ url, contentType });
  const message = contentType.startsWith("text/") ? textOf(bytes) : patternOf(bytes);
  const written = Buffer.concat([FIRST, message, LAST]);
  const early = await Promise.all(LIVE_MODES.map((live) => follow(readUrl, live, written.length)));
  for (const part of [FIRST, message, LAST]) await handle.append(part);
  const late = await Promise.all(LIVE_MODES.map((live) => follow(readUrl, live, written.length)));
  for (const [at, { whole }] of [...early, ...late].entries()) {
    assertSame(await whole, written, `${at < early.length ? "early" : "late"} reader ${at % 2}`);
  }
  const caughtUp = await stream({ url: readUrl });
  assertSame(Buffer.from(await caughtUp.body()), written, "until it is up to date");
  // Without live mode, the client sends one request and assumes that the response contains
  // everything.
  const once = await stream({ url: readUrl, live: false, params: { max_bytes: "all" } });
  assertSame(Buffer.from(await once.body()), written, "at once");
}

/** Reads from the start. `whole` resolves after this many bytes. */
async function follow(
  url: string,
  live: (typeof LIVE_MODES)[number],
  bytes: number,
): Promise<{ whole: Promise<Buffer> }> {
  const abort = new AbortController();
  const response = await stream({ url, offset: "-1", live, signal: abort.signal });
  const { promise: whole, resolve, reject } = Promise.withResolvers<Buffer>();
  const pieces: Uint8Array[] = [];
  let got = 0;
  const timer = setTimeout(
    () => reject(new Error(`${live}: ${got} of ${bytes} bytes after ${WAIT_MS_MAX} ms`)),
    WAIT_MS_MAX,
  );
  response.subscribeBytes(({ data }) => {
    pieces.push(data);
    got += data.length;
    if (got < bytes) return;
    clearTimeout(timer);
    abort.abort();
    resolve(Buffer.concat(pieces));
  });
  response.closed.catch(() => {});
  return { whole };
}

/** Edits two Yjs documents, which must get each other's changes, and opens a third one later. */
export async function assertDocumentsMeet(url: string, sizes: readonly number[]): Promise<void> {
  const server = new YjsServer({ port: 0, host: "127.0.0.1", dsServerUrl: url });
  const baseUrl = `${await server.start()}/v1/yjs/documents`;
  const docId = crypto.randomUUID();
  const open = () => {
    const doc = new Y.Doc();
    const errors: unknown[] = [];
    const provider = new YjsProvider({ doc, baseUrl, docId });
    provider.on("error", (error: Error) => errors.push(error));
    return { text: doc.getText("text"), provider, errors };
  };
  const opened = [open(), open()];
  const [one, other] = opened as [ReturnType<typeof open>, ReturnType<typeof open>];
  try {
    await eventually(
      () => one.provider.synced && other.provider.synced,
      "both are synced",
      WAIT_MS_MAX,
    );
    for (const [at, size] of sizes.entries()) {
      for (const [writer, reader] of [[one, other], [other, one]] as const) {
        writer.text.insert(0, String.fromCharCode(97 + at).repeat(size));
        const { length } = writer.text;
        const seen = () => reader.text.length === length;
        await eventually(seen, `the other one sees an edit of ${size} characters`, WAIT_MS_MAX);
      }
    }
    // A compaction deletes the previous snapshot's stream, which would cut off its download.
    await eventually(
      () => !server.getDocumentState("documents", docId)?.compacting,
      "it is compacted",
      WAIT_MS_MAX,
    );
    const late = open();
    opened.push(late);
    const seen = () => late.text.length === one.text.length;
    await eventually(seen, "a third one that comes later sees all of it", WAIT_MS_MAX);
    for (const { text, errors } of opened) {
      assert.ok(text.toString() === one.text.toString(), "all have the same text");
      assert.deepEqual(errors, []);
    }
  } finally {
    for (const { provider } of opened) provider.destroy();
    // YjsServer continues to read for disconnected clients until the stream is deleted.
    const updates = `${url}/v1/stream/yjs/documents/docs/${docId}/.updates`;
    assertStatus(await send(updates, "DELETE"), 204);
    await server.stop();
  }
}

/** Returns bytes that depend on their position. */
function patternOf(length: number): Buffer {
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; at++) bytes[at] = (at * 31 + (at >> 8)) & 0xff;
  return bytes;
}

/** Returns lines of UTF-8 with characters of one to four bytes. */
function textOf(length: number): Buffer {
  const line = Buffer.from("a é € 😀 line\n");
  const bytes = Buffer.alloc(length, "x");
  for (let at = 0; at + line.length <= length; at += line.length) line.copy(bytes, at);
  return bytes;
}

function assertSame(found: Buffer, written: Buffer, who: string): void {
  assert.ok(found.equals(written), `${who}: ${found.length} bytes, ${written.length} were written`);
}
