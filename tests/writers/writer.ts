/**
 * A producer that writes numbered messages exactly once through any node that responds. Remembers
 * when each one was acknowledged.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { shortContent } from "./content.ts";
import { append, compare, create } from "./operations.ts";
import { type RequestOptions, Requests, type Server, type Servers } from "./requests.ts";
import { StreamModel } from "./stream_model.ts";

const BEGUN_MS_MAX = 60_000;

/** Options of a {@linkcode Writer}. */
export interface WriterOptions extends RequestOptions {
  /** The pause after each response. @default 5 */
  readonly paceMs?: number;
}

/** The writes to one new stream. */
export class Writer {
  readonly path: string;
  readonly json: boolean;
  readonly model: StreamModel;
  readonly requests: Requests;
  /** When each message was acknowledged, as `performance.now()`. */
  readonly acknowledgedMs: number[] = [];
  readonly #paceMs: number;

  constructor(target: Server | Servers, path: string, json: boolean, options: WriterOptions = {}) {
    const servers = "nodes" in target ? target : { nodes: [target] };
    this.path = path;
    this.json = json;
    this.model = new StreamModel(path, path, shortContent(json));
    this.requests = new Requests(servers, { patienceMs: Infinity, ...options });
    this.#paceMs = options.paceMs ?? 5;
  }

  /** Number of acknowledged messages. */
  get acknowledged(): number {
    return this.model.written;
  }

  /** Returns the first `count` messages like a read. */
  content(count: number): string {
    return this.model.body(0, this.model.messages[count - 1]?.to ?? 0) ?? "";
  }

  /** Checks that a read has only whole messages that were sent, and at least `count` of them. */
  assertHas(text: string, count: number): void {
    const { model, path } = this, end = text.length - (this.json ? 1 : 0);
    compare(path, text, model.body(0, end));
    const found = [...model.messages, model.pending].findIndex((one) => one?.to === end) + 1;
    assert.ok(found >= count, `${path}: ${end} bytes are not ${count} or more whole messages`);
  }

  /** Returns the longest time without an acknowledgement between two moments in ms. */
  longestGapMs(fromMs: number, toMs: number): number {
    let longest = 0;
    let last = fromMs;
    for (const at of this.acknowledgedMs) {
      if (at < fromMs) continue;
      if (at > toMs) break;
      longest = Math.max(longest, at - last);
      last = at;
    }
    return Math.max(longest, toMs - last);
  }

  /** Creates the stream and writes until `stop` is aborted. Throws an error for wrong responses. */
  async run(stop: AbortSignal): Promise<void> {
    this.requests.stop = stop;
    try {
      await create(this.requests, this.model);
      for (; !stop.aborted; await pause(this.#paceMs)) {
        await append(this.requests, this.model);
        this.acknowledgedMs.push(performance.now());
      }
    } catch (error) {
      if (error !== stop.reason) throw error;
    }
  }

  /** Retries the last message until its result is known. */
  async settle(stop?: AbortSignal): Promise<void> {
    this.requests.stop = stop;
    if (this.model.pending !== undefined) await append(this.requests, this.model);
  }
}

/** Resolves when all streams exist. A crash must not remove them after that. */
export async function begun(writers: readonly Writer[]): Promise<void> {
  const all = () => Promise.resolve(writers.every(({ acknowledged }) => acknowledged > 0));
  await eventually(all, "every writer has begun", BEGUN_MS_MAX);
}
