/**
 * A connection that sends each write once, and records its result.
 *
 * @module
 */

import { batchOf } from "../../fixtures/batch.ts";
import type { SimProcess } from "../globals.ts";
import type { SimHttp } from "../http.ts";

export const TEXT = { "content-type": "text/plain" };

/** A way to write. An `item` is part of a multi-write. */
export type Kind = "append" | "large" | "producer" | "batch" | "close" | "item";

/** A message, or a close, and what has become of it. */
export interface Write {
  /** Unique in a run. The message is a line that starts with it. */
  readonly name: string;
  readonly kind: Kind;
  readonly path: string;
  /** `ok`, or the code of an error. */
  result: string;
}

/** Long enough for a node to read and count the body as a large one. */
const LARGE_BYTES = 70_000;

/** One multiplexed connection of a caller to a node. */
export class Writer {
  /** In the order in which they were sent. */
  readonly writes: Write[] = [];
  readonly #name: string;
  readonly #post: (path: string, init: RequestInit) => Promise<Response>;
  /** The next `Producer-Seq`, by path. */
  readonly #sequences = new Map<string, number>();

  constructor(name: string, http: SimHttp, caller: SimProcess, url: string) {
    const send = http.multiplexed();
    this.#name = name;
    this.#post = (path, init) =>
      caller.run(() => send(url + path, { method: "POST", headers: TEXT, ...init }));
  }

  /** Sends a request with one write. */
  async send(kind: Exclude<Kind, "batch" | "item">, path: string): Promise<Write> {
    const write = this.#add(kind, path), headers = new Headers(TEXT);
    if (kind === "close") headers.set("stream-closed", "true");
    if (kind === "producer") {
      const sequence = this.#sequences.get(path) ?? 0;
      this.#sequences.set(path, sequence + 1);
      headers.set("producer-id", this.#name);
      headers.set("producer-epoch", "0");
      headers.set("producer-seq", `${sequence}`);
    }
    const body = kind === "close" ? null : lineOf(write);
    const response = await this.#post(path, { headers, body });
    write.result = resultOf(response.status, await response.text());
    return write;
  }

  /** Sends a batch of two appends. */
  async sendBatch(path: string): Promise<void> {
    const writes = [this.#add("batch", path), this.#add("batch", path)];
    const response = await this.#post(`${path}/append-batch`, {
      body: batchOf(writes.map(lineOf)),
    });
    const text = await response.text();
    for (const [at, write] of writes.entries()) {
      write.result = JSON.parse(text)[at]?.error_code ?? resultOf(response.status, text);
    }
  }

  /** Sends a multi-write with an append for each path. */
  async sendItems(paths: readonly string[]): Promise<void> {
    const writes = paths.map((path) => this.#add("item", path));
    const heads = writes.map((one) => ({
      path: one.path,
      headers: TEXT,
      length: lineOf(one).length,
    }));
    const response = await this.#post("/__ursula/writes", {
      headers: { "content-type": "application/octet-stream" },
      body: `${JSON.stringify(heads)}\n${writes.map(lineOf).join("")}`,
    });
    const text = await response.text();
    if (!response.ok) return writes.forEach((one) => one.result = resultOf(response.status, text));
    for (const line of text.trim().split("\n")) {
      const { item, status, body } = JSON.parse(line), write = writes[item];
      if (write !== undefined) write.result = resultOf(status, body);
    }
  }

  #add(kind: Kind, path: string): Write {
    const write = {
      name: `${this.#name}.${this.writes.length}`,
      kind,
      path,
      result: "no response",
    };
    this.writes.push(write);
    return write;
  }
}

function lineOf({ name, kind }: Write): string {
  return `${name.padEnd(kind === "large" ? LARGE_BYTES : 0)}\n`;
}

function resultOf(status: number, body: string): string {
  return status < 300 ? "ok" : JSON.parse(body).error.code;
}
