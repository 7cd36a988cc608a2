import { onAbort } from "../abort.ts";
import type { Cancellation } from "./cancellation.ts";
import { type Connection, ignoreError } from "../transport/connection.ts";
import type { Source, StartSource } from "../encoding/content.ts";
import { UrsulaError } from "../errors.ts";
import { type CreateOptions, Stream } from "../resources/stream.ts";
import type { Claim } from "./wake.ts";

/** How long the server lets a `Producer-Id` be, by default. */
const ID_LENGTH_MAX = 256;
/** Responses can get lost. But an older server never replaces a stream. */
const TRIES_MAX = 5;

/** The answers of a handler that come bit by bit, each in a stream of its own. */
export class Answers {
  readonly #connection: Connection;
  readonly #producer: string;
  readonly #generation: number;
  readonly #job: Cancellation;
  /** Paths and incarnations of those that aren't complete. */
  readonly #unfinished = new Map<string, string>();

  /** @param path path for acknowledging events. It distinguishes the generations of subscriptions. */
  constructor(connection: Connection, path: string, { generation }: Claim, job: Cancellation) {
    this.#connection = connection;
    this.#producer = path.slice(-ID_LENGTH_MAX);
    this.#generation = generation;
    this.#job = job;
  }

  /** Writes an answer, instead of what earlier workers have written. See `Events.write()`. */
  async write(
    to: Stream | string,
    source: Source<unknown> | StartSource<unknown>,
    options: CreateOptions,
  ): Promise<void> {
    const { name, json } = typeof to === "string" ? new Stream(this.#connection, to) : to;
    const { signal } = options;
    let path = "", incarnation = "", contentType: string | undefined;

    const put: Connection["put"] = async (flat, request) => {
      // If the job is cancelled meanwhile, only the response says what must be deleted.
      const stop = new AbortController();
      signal?.throwIfAborted();
      const forget = onAbort(signal, () => this.#job.signal.aborted || stop.abort(signal?.reason));
      const begun = this.#begin(flat, { ...request, signal: stop.signal }).finally(forget);
      // The answer can replace the question.
      this.#job.noteDeletion(flat, begun);
      const { headers } = await begun;
      path = flat;
      incarnation = headers.get("stream-incarnation") ?? "";
      contentType = headers.get("content-type") ?? undefined;
      this.#unfinished.set(path, incarnation);
      return true;
    };

    const write = async () => {
      await this.#job.check(signal);
      await new Stream({ ...this.#connection, put }, name).create(options);
      // Check again: a deletion just before the answer existed has missed it.
      await this.#job.check(signal);
      const send: Connection["send"] = (path, request) =>
        // Otherwise, this could end up in the answer of another worker.
        this.#connection.send(path, {
          ...request,
          headers: { ...request?.headers, "stream-incarnation": incarnation },
        });
      const answer = new Stream({ ...this.#connection, send }, name, { json, contentType });
      await answer.append(source, { signal });
      await this.#job.check(signal);
      await answer.close({ signal });
    };

    try {
      // It is complete, or a reader has stopped it.
      await ignoreError(/stream_closed/, write());
    } catch (reason) {
      // The source may have failed because of the same deletion.
      if (path) await this.#job.check(signal).catch(() => {});
      // The handler can go on for long. The worker tries again after that, and reports an error.
      if (this.#job.signal.aborted) await this.discard().catch(() => {});
      this.#job.signal.throwIfAborted();
      throw reason;
    }
    this.#unfinished.delete(path);
  }

  /** Deletes unfinished answers, unless another worker has begun them again. */
  async discard(): Promise<void> {
    await Promise.all(Array.from(this.#unfinished, async ([path, incarnation]) => {
      const request = { method: "DELETE", query: { incarnation } };
      await ignoreError(/^404|incarnation_mismatch/, this.#connection.send(path, request));
      this.#unfinished.delete(path);
    }));
  }

  async #begin(flat: string, request: Parameters<Connection["put"]>[1]): Promise<Response> {
    let sequence = 0;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const response = await this.#connection.send(flat, {
        ...request,
        method: "PUT",
        headers: {
          ...request.headers,
          "stream-replace": true,
          "producer-id": this.#producer,
          "producer-epoch": this.#generation,
          "producer-seq": sequence,
        },
      });
      if (response.status === 201) return response;
      // The response was lost, or the same handler has begun an answer before.
      sequence = Number(response.headers.get("producer-seq")) + 1;
    }
    throw new UrsulaError("upgrade_unfinished", "an older server can't replace a stream");
  }
}
