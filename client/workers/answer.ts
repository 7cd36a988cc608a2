/**
 * Implements `Events.write()`: an answer that replaces whatever an earlier worker has begun.
 *
 * @module
 */

import { onAbort } from "../abort.ts";
import type { Source, StartSource } from "../encoding/content.ts";
import { ignoreErrors, UrsulaError } from "../errors.ts";
import type { Stream } from "../resources/stream.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { type CreateOptions, creationOf } from "../resources/stream_settings.ts";
import type { Connection } from "../transport/connection.ts";
import type { Reply } from "../transport/reply.ts";
import type { ServerRequest } from "../transport/request.ts";
import { ContentType } from "../writing/content_type.ts";
import { deleting } from "../writing/known.ts";
import { producerHeaders } from "../writing/producer.ts";
import { WriteQueue } from "../writing/queue.ts";
import type { Cancellation } from "./cancellation.ts";
import type { HeldClaim } from "./claim.ts";
import { destinationOf } from "./destination.ts";
import { clusterOf, deleteIncarnation } from "./output.ts";

/** How long the server lets a `Producer-Id` be, by default. */
const ID_LENGTH_MAX = 256;
/** Responses can get lost. But an older server never replaces a stream. */
const TRIES_MAX = 5;

/** The answers of a handler that come bit by bit, each in a stream of its own. */
export class Answers {
  readonly #held: HeldClaim;
  readonly #job: Cancellation;
  /** The answers that aren't complete, by {@linkcode keyOf}. */
  readonly #unfinished = new Map<string, { stream: StreamRef; incarnation: string }>();

  constructor(held: HeldClaim, job: Cancellation) {
    this.#held = held;
    this.#job = job;
  }

  /** See `Events.write()`. */
  async write(
    to: Stream | string,
    source: Source<unknown> | StartSource<unknown>,
    options: CreateOptions,
  ): Promise<void> {
    const stream = destinationOf(this.#held.connection, to);
    const job = this.#job;
    try {
      // A closed answer is complete, or a reader has stopped it.
      await ignoreErrors(["stream_closed"], this.#replace(stream, source, options));
    } catch (reason) {
      // The source may have failed because of the same deletion.
      if (this.#unfinished.has(keyOf(stream))) await job.check(options.signal).catch(() => {});
      // The handler can continue for long. The worker tries again after that, and reports an error.
      if (job.signal.aborted) await this.discard().catch(() => {});
      job.signal.throwIfAborted();
      throw reason;
    }
    this.#unfinished.delete(keyOf(stream));
  }

  /** Deletes unfinished answers, unless another worker has begun them again. */
  async discard(): Promise<void> {
    await Promise.all(Array.from(this.#unfinished, async ([key, { stream, incarnation }]) => {
      await deleteIncarnation(stream.connection, stream.paths.flat, incarnation);
      this.#unfinished.delete(key);
    }));
  }

  async #replace(stream: StreamRef, source: unknown, options: CreateOptions): Promise<void> {
    const { signal } = options;
    await this.#job.check(signal);
    const { incarnation = "", contentType } = await deleting(stream, this.#begin(stream, options));
    this.#unfinished.set(keyOf(stream), { stream, incarnation });
    // A deletion just before the answer existed has missed it.
    await this.#job.check(signal);
    // Without the incarnation, this could end up in the answer of another worker.
    const queue = new WriteQueue({ ...stream, incarnation }, new ContentType(stream, contentType));
    await queue.append(source, { signal });
    await this.#job.check(signal);
    await queue.close(signal);
  }

  #begin(stream: StreamRef, options: CreateOptions): Promise<Reply> {
    const { path, request } = creationOf(stream, options);
    const { signal } = request;
    signal?.throwIfAborted();
    const stop = new AbortController();
    const forget = onAbort(signal, () => {
      // If the job is cancelled, only the response says which incarnation must be deleted.
      if (!this.#job.signal.aborted) stop.abort(signal?.reason);
    });
    const created = this.#createAnew(stream.connection, path, { ...request, signal: stop.signal })
      .finally(forget);
    // The answer can replace the question.
    this.#job.noteDeletion(path, created);
    return created;
  }

  /** The generation of the claim is the epoch, so the server fences earlier workers. */
  async #createAnew(connection: Connection, path: string, request: ServerRequest): Promise<Reply> {
    const { path: ackPath, claim, connection: own } = this.#held;
    // Generations only compare within one subscription of one cluster.
    const isLocal = connection.nodes.overlaps(own.nodes);
    const id = isLocal ? ackPath : `${ackPath}@${clusterOf(this.#job.incarnation)}`;
    const identity = { id: id.slice(-ID_LENGTH_MAX), epoch: claim.generation, sequence: 0 };
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const headers = { ...request.headers, "stream-replace": true, ...producerHeaders(identity) };
      const reply = await connection.send(path, { ...request, headers });
      if (reply.status === 201) return reply;
      // The response was lost, or the same handler has begun an answer before.
      identity.sequence = Number(reply.header("producer-seq") ?? 0) + 1;
    }
    throw new UrsulaError("upgrade_unfinished", "an older server can't replace a stream");
  }
}

/** Streams on different servers can have the same name. */
function keyOf({ connection, paths }: StreamRef): string {
  return connection.nodes.urls.join() + paths.flat;
}
