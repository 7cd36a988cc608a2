/**
 * Creates streams of every kind and reads everything that clients can read of them, to compare a
 * cluster with the one that it was recovered from.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { exampleModule } from "../folds/modules.ts";
import { partsOf } from "../fixtures/multipart.ts";
import type { Answer } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { append as appendOnce, send } from "./send.ts";

const BUCKET = "library";
/** Number of requests at the same time. */
const CLIENTS = 16;
const TEXT = { "content-type": "text/plain" };
const JSON_TYPE = { "content-type": "application/json" };
const WASM = { "content-type": "application/wasm" };
/** Headers of a stream that must be the same after a recovery. */
const HEADERS = [
  "content-type",
  "stream-closed",
  "stream-ttl",
  "stream-expires-at",
  "stream-incarnation",
];

/** Functions for creating streams. They are used in turn. */
const KINDS: readonly ((url: string, at: number) => Promise<void>)[] = [
  async function large(url, at) {
    await create(url, TEXT);
    for (let part = 0; part < 3; part++) await append(url, `${part}`.repeat(20_000 + at), TEXT);
  },
  async function closed(url, at) {
    await create(url, TEXT, `all of ${at}`);
    assertStatus(await send(url, "POST", { headers: { "stream-closed": "true" } }), 204);
  },
  async function ttl(url) {
    await create(url, { ...TEXT, "stream-ttl": "86400" }, "for a day");
  },
  async function expires(url) {
    await create(url, { ...TEXT, "stream-expires-at": "2099-01-01T00:00:00Z" }, "for long");
  },
  async function json(url, at) {
    await create(url, JSON_TYPE);
    await append(url, JSON.stringify([{ at }, "ä\n", [1, 2]]), JSON_TYPE);
    await append(url, JSON.stringify({ more: "x".repeat(at) }), JSON_TYPE);
  },
  async function fork(url, at) {
    // The source is another stream, so that most forks are in another group than that of their
    // path.
    const source = `${url}-source`;
    await create(source, TEXT, `inherited by ${at},`);
    const path = new URL(source).pathname;
    await create(url, { "stream-forked-from": path });
    await append(url, "its own", TEXT);
    await append(source, "not inherited", TEXT);
    if (at % 2 === 0) assertStatus(await send(source, "DELETE"), 204);
  },
  async function snapshot(url, at) {
    await create(url, TEXT, "replaced by the snapshot");
    const tail = (await send(url, "HEAD")).headers.get("stream-next-offset") ?? "";
    const parts = { headers: TEXT, body: `snapshot ${at}` };
    assertStatus(await send(`${bucketed(url)}/snapshot/${tail}`, "PUT", parts), 204);
    await append(url, "after it", TEXT);
  },
  async function producer(url) {
    await create(url, TEXT);
    for (let seq = 0; seq < 3; seq++) await append(url, `${seq},`, { ...TEXT, ...producerOf(seq) });
  },
  async function folded(url, at) {
    await create(url, TEXT);
    const fold = { headers: WASM, body: await exampleModule("balance") as BodyInit };
    assertStatus(await send(`${bucketed(url)}/fold?snapshot_every=1`, "PUT", fold), 201);
    for (const amount of [at, 100, -30]) await append(url, `${amount}`, TEXT);
  },
  async function trimmed(url, at) {
    await create(url, JSON_TYPE);
    const body = '{"builtin":"latest-by-key","snapshot_every":1,"trim":true}';
    const bound = await send(`${bucketed(url)}/fold`, "PUT", { headers: JSON_TYPE, body });
    assertStatus(bound, 201);
    await append(
      url,
      JSON.stringify([{ key: "at", value: at }, { key: "x", value: 1 }]),
      JSON_TYPE,
    );
    await append(url, JSON.stringify({ key: "x", value: null }), JSON_TYPE);
    await eventually(async () => {
      const { headers } = await send(url, "HEAD");
      return headers.get("stream-snapshot-offset") === headers.get("stream-next-offset");
    }, "the state replaces the messages");
  },
];

/** Returns the URL of a stream with its bucket first. */
function bucketed(url: string): string {
  return url.replace("/v1/stream", "");
}

function producerOf(seq: number): Record<string, string> {
  return { "producer-id": "writer", "producer-epoch": "0", "producer-seq": `${seq}` };
}

async function create(url: string, headers: Record<string, string>, body?: string): Promise<void> {
  assertStatus(await send(url, "PUT", { headers, body }), 201);
}

async function append(url: string, body: string, headers: Record<string, string>): Promise<void> {
  await appendOnce(url, { headers, body });
}

/** Everything that clients can read of a stream. */
export interface Volume {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** SHA-256 of its data. */
  readonly content: string;
  /** SHA-256 of each part of its bootstrap: the snapshot and all messages after it. */
  readonly messages: readonly string[];
  /** Its fold and the current state. */
  readonly state: string;
  readonly tail: string;
}

/** A set of streams. */
export class Library {
  readonly #count: number;

  /** @param count number of streams without the sources of forks */
  constructor(count: number) {
    this.#count = count;
  }

  async write(nodes: readonly { readonly url: string }[]): Promise<void> {
    const [first] = nodes;
    assert.ok(first !== undefined);
    const made = await send(`${first.url}/${BUCKET}`, "PUT");
    assert.ok([200, 201].includes(made.status), made.text);
    // The fold for all streams without an own fold.
    const fold = { headers: WASM, body: await exampleModule("last_messages") as BodyInit };
    const path = `${BUCKET}/streams/fold?snapshot_every=30000`;
    const bound = await send(`${first.url}/${path}`, "PUT", fold);
    assert.ok([200, 201].includes(bound.status), bound.text);
    await this.#each(async (name, at) => {
      const node = nodes[at % nodes.length] ?? first;
      await KINDS[at % KINDS.length]?.(`${node.url}/v1/stream/${BUCKET}/${name}`, at);
    });
  }

  /** Reads everything. */
  async read(node: { readonly url: string }): Promise<Map<string, Volume>> {
    const found = new Map<string, Volume>();
    await this.#each(async (name) => {
      found.set(name, await volumeOf(node.url, name));
      if (name.startsWith("fork-")) {
        found.set(`${name}-source`, await volumeOf(node.url, `${name}-source`));
      }
    });
    return new Map([...found].sort());
  }

  /**
   * Repeats the last request of every producer, then sends new data. Nothing may be lost or stored
   * twice. Also sends new messages to streams with a fold.
   */
  async goOn(node: { readonly url: string }): Promise<void> {
    await this.#each(async (name, at) => {
      const url = `${node.url}/v1/stream/${BUCKET}/${name}`;
      if (name.startsWith("folded-")) {
        await append(url, "1000", TEXT);
        assert.equal((await send(`${bucketed(url)}/state`, "GET")).text, `${at + 1070}`);
      } else if (name.startsWith("trimmed-")) {
        await append(url, JSON.stringify({ key: "new", value: 1 }), JSON_TYPE);
        const { text } = await send(`${bucketed(url)}/state`, "GET");
        assert.equal(text, `{"at":${at},"new":1}`);
      }
      if (!name.startsWith("producer-")) return;
      await append(url, "2,", { ...TEXT, ...producerOf(2) });
      await append(url, "3,", { ...TEXT, ...producerOf(3) });
      assert.equal((await send(url, "GET")).text, "0,1,2,3,");
    });
  }

  async #each(act: (name: string, at: number) => Promise<void>): Promise<void> {
    const left = Array.from({ length: this.#count }, (_, at) => at).values();
    const work = async () => {
      for (const at of left) await act(`${KINDS[at % KINDS.length]?.name}-${at}`, at);
    };
    await Promise.all(Array.from({ length: CLIENTS }, work));
  }
}

async function volumeOf(base: string, name: string): Promise<Volume> {
  const url = `${base}/v1/stream/${BUCKET}/${name}`;
  const head = await send(url, "HEAD");
  const all = await send(`${url}?offset=-1&max_bytes=all`, "GET");
  // A stream with a snapshot doesn't have its first messages any more.
  const content = all.status === 410 ? "trimmed" : sumOf(all.bytes);
  const bootstrap = await send(`${base}/${BUCKET}/${name}/bootstrap`, "GET");
  const fold = await send(`${base}/${BUCKET}/${name}/fold`, "GET");
  const state = await send(`${base}/${BUCKET}/${name}/state`, "GET");
  return {
    status: head.status,
    headers: Object.fromEntries(HEADERS.flatMap((header) => {
      const value = head.headers.get(header);
      return value === null ? [] : [[header, value]];
    })),
    content,
    messages: await messagesOf(bootstrap),
    state: `${foldOf(fold)} ${state.status} ${state.headers.get("content-type")} ${
      sumOf(state.bytes)
    }`,
    tail: head.headers.get("stream-next-offset") ?? "",
  };
}

/** Leaves out offsets, which a recovery changes. */
function foldOf({ status, text }: Answer): string {
  if (status !== 200) return `status ${status}`;
  const { builtin, module, snapshot_every: every, trim, of, error } = JSON.parse(text);
  return JSON.stringify([builtin ?? module, every, trim, of, error]);
}

async function messagesOf({ status, headers, bytes }: Answer): Promise<string[]> {
  if (status !== 200) return [`status ${status}`];
  const parts = await partsOf(headers.get("content-type") ?? "", bytes);
  return parts.map((part) => `${part.contentType} ${sumOf(part.bytes)}`);
}

function sumOf(bytes: Uint8Array): string {
  return `${bytes.length} ${createHash("sha256").update(bytes).digest("hex").slice(0, 16)}`;
}

/** Returns the volumes without their tails, which a recovery changes. */
export function withoutTails(volumes: ReadonlyMap<string, Volume>): Record<string, unknown> {
  return Object.fromEntries(Array.from(volumes, ([name, { tail: _, ...rest }]) => [name, rest]));
}
