/**
 * Streams with folds and all messages that were written to them, to compare the server's states
 * with those of a client.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { batchOf } from "../fixtures/batch.ts";
import { type Answer, offset, type RequestParts } from "../http/client.ts";
import { assertError, assertStatus } from "../http/expect.ts";
import type { Kind } from "./kinds.ts";

/** How to send several messages. */
export type Sending = "one by one" | "together" | "batch";

/** The fold of a stream or bucket. */
export interface Binding {
  readonly of: "stream" | "bucket";
  readonly every: number;
  readonly trims: boolean;
}

/** Sends a request to any node. */
export type Send = (method: string, path: string, parts?: RequestParts) => Promise<Answer>;

/** A client that got the state once and continues to read from there. */
interface Follower {
  readonly position: number;
  /** Number of messages in its state. */
  readonly count: number;
}

const NOTHING = new Uint8Array(0);

/** A stream and its expected content. */
export class History {
  readonly #send: Send;
  readonly #kind: Kind;
  readonly #binding: Binding;
  readonly #bucket: string;
  readonly #name: string;
  /** The last snapshot of a client, which replaces all data before `#start`. */
  #base = NOTHING as Uint8Array;
  #start = 0;
  #messages: Uint8Array[] = [];
  /** The end of each message. */
  #ends: number[] = [];
  #followers: Follower[] = [];
  #snapshots = 0;
  #etag: string | undefined;

  constructor(send: Send, kind: Kind, binding: Binding, bucket: string, name: string) {
    this.#send = send;
    this.#kind = kind;
    this.#binding = binding;
    this.#bucket = bucket;
    this.#name = name;
  }

  get #path(): string {
    return `/${this.#bucket}/${this.#name}`;
  }

  get #tail(): number {
    return this.#ends.at(-1) ?? this.#start;
  }

  /** Creates the stream and its fold, unless the bucket has one. */
  async create(headers: Record<string, string> = {}): Promise<Answer> {
    const type = { "content-type": this.#kind.contentType };
    const created = await this.#send("PUT", this.#path, { headers: { ...type, ...headers } });
    if (created.status === 201 && this.#binding.of === "stream") await this.bind();
    return created;
  }

  async bind(): Promise<void> {
    const isBucket = this.#binding.of === "bucket";
    const path = isBucket ? `/${this.#bucket}/streams` : this.#path;
    assertStatus(await bind(this.#send, path, this.#kind, this.#binding), 201, "bind");
  }

  /** Deletes the fold and creates it again. */
  async rebind(): Promise<void> {
    if (this.#binding.of === "bucket") return;
    assertStatus(await this.#send("DELETE", `${this.#path}/fold`), 204);
    assertError(await this.#send("GET", `${this.#path}/state`), "fold_not_found");
    await this.bind();
  }

  async append(messages: readonly Uint8Array[], sending: Sending): Promise<void> {
    const isJson = this.#kind.contentType === "application/json";
    if (sending === "batch") {
      await this.#post("/append-batch", batchOf(messages), 200);
    } else if (sending === "together" && isJson) {
      await this.#post("", `[${messages.map((message) => decode(message)).join()}]`, 204);
    } else {
      // An array would be split into messages.
      for (const message of messages) {
        await this.#post("", isJson ? `[${decode(message)}]` : message, 204);
      }
    }
    for (const message of messages) {
      this.#messages.push(message);
      this.#ends.push(this.#tail + message.length + (isJson ? 1 : 0));
    }
  }

  async #post(below: string, body: BodyInit | Uint8Array, status: number): Promise<void> {
    const headers = { "content-type": this.#kind.contentType };
    const parts = { headers, body: body as BodyInit }; // bytes are never shared memory here
    assertStatus(await this.#send("POST", this.#path + below, parts), status);
  }

  /** Reads and compares the state. A client continues to read from there. */
  async check(): Promise<void> {
    const headers: Record<string, string> = this.#etag === undefined
      ? {}
      : { "if-none-match": this.#etag };
    const answer = await this.#send("GET", `${this.#path}/state`, { headers });
    assert.equal(answer.headers.get("stream-fold-error"), null);
    assert.equal(answer.headers.get("stream-next-offset"), offset(this.#tail));
    assert.equal(answer.headers.get("stream-up-to-date"), "true");
    const position = this.#tail, count = this.#messages.length;
    const etag = answer.headers.get("etag") ?? undefined;
    if (answer.status === 304) {
      assert.equal(etag, this.#etag);
      return;
    }
    assertStatus(answer, 200);
    assert.notEqual(etag, this.#etag);
    assert.equal(answer.headers.get("content-type"), this.#kind.stateType);
    const expected = this.#kind.fold(this.#base, this.#messages);
    assert.deepEqual(this.#kind.read(answer.bytes), expected);
    this.#etag = etag;
    this.#followers.push({ position, count });
  }

  /** Checks that clients get exactly the messages after their states. */
  async follow(): Promise<void> {
    const isJson = this.#kind.contentType === "application/json";
    for (const { position, count } of this.#followers) {
      const path = `${this.#path}?offset=${offset(position)}&max_bytes=all`;
      const answer = await this.#send("GET", path);
      // The stream was trimmed, so the client has to read the state again.
      if (answer.status === 410) continue;
      assertStatus(answer, 200);
      const messages = this.#messages.slice(count);
      const expected = isJson
        ? new TextEncoder().encode(`[${messages.map((message) => decode(message)).join()}]`)
        : Buffer.concat(messages);
      assert.equal(Buffer.compare(answer.bytes, expected), 0, `${answer.text.slice(0, 200)}`);
    }
  }

  /** Publishes a snapshot at the end of a message. */
  async publish(at: number): Promise<void> {
    const index = at % (this.#messages.length + 1);
    const position = this.#ends[index - 1] ?? this.#start;
    const body = this.#kind.snapshot(++this.#snapshots);
    const path = `${this.#path}/snapshot/${offset(position)}`;
    const headers = { "content-type": "application/x-state" };
    const answer = await this.#send("PUT", path, { headers, body: body as BodyInit });
    if (this.#binding.trims) {
      const codes = ["fold_publishes", "snapshot_conflict", "offset_trimmed"];
      assert.ok(codes.includes(JSON.parse(answer.text).error.code), answer.text);
      return;
    }
    // There is already a snapshot at this offset.
    if (answer.status === 409) return;
    assertStatus(answer, 204);
    this.#base = body;
    this.#start = position;
    this.#messages.splice(0, index);
    this.#ends.splice(0, index);
    this.#followers = this.#followers.flatMap((follower) => {
      const count = follower.count - index;
      return count < 0 ? [] : [{ ...follower, count }];
    });
  }

  /** Deletes the stream. Returns false if it still has forks, so that its path can't be used. */
  async delete(): Promise<boolean> {
    assertStatus(await this.#send("DELETE", this.#path), 204);
    const { status } = await this.#send("GET", this.#path);
    assertStatus(await this.#send("GET", `${this.#path}/state`), status);
    return status === 404;
  }

  /** Creates another stream at the same path. */
  async again(): Promise<History> {
    const next = new History(this.#send, this.#kind, this.#binding, this.#bucket, this.#name);
    assertStatus(await next.create(), 201);
    return next;
  }

  /** Forks the stream at the end of a message. Returns undefined if it was trimmed there. */
  async fork(name: string, at: number): Promise<History | undefined> {
    const index = at % (this.#messages.length + 1);
    const position = this.#ends[index - 1] ?? this.#start;
    const fork = new History(this.#send, this.#kind, this.#binding, this.#bucket, name);
    const answer = await fork.create({
      "stream-forked-from": this.#path,
      "stream-fork-offset": offset(position),
    });
    if (answer.status === 410) return undefined;
    assertStatus(answer, 201);
    fork.#base = this.#base;
    fork.#start = this.#start;
    fork.#messages = this.#messages.slice(0, index);
    fork.#ends = this.#ends.slice(0, index);
    return fork;
  }
}

/** Adds a fold to a stream, or to all `streams` of a bucket. */
export async function bind(
  send: Send,
  path: string,
  kind: Kind,
  { every, trims }: Binding,
): Promise<Answer> {
  const body = await kind.binding();
  const type = typeof body === "string" ? "application/json" : "application/wasm";
  return await send("PUT", `${path}/fold?snapshot_every=${every}&trim=${trims}`, {
    headers: { "content-type": type },
    body: body as BodyInit,
  });
}

function decode(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}
