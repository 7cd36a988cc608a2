/**
 * Implements `Events.write()`: an answer that replaces whatever an earlier worker has begun.
 *
 * @module
 */

import { onAbort } from "../abort.ts";
import type { Source, StartSource } from "../encoding/content.ts";
import { hasCode, UrsulaError } from "../errors.ts";
import type { Stream } from "../resources/stream.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { type CreateOptions, creationOf } from "../resources/stream_settings.ts";
import { abort, reasonOf, throwIfAborted } from "../runtime.ts";
import { isOutage } from "../token_errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { Reply } from "../transport/reply.ts";
import type { ServerRequest } from "../transport/request.ts";
import { ContentType } from "../writing/content_type.ts";
import { deleting } from "../writing/known.ts";
import { producerHeaders } from "../writing/producer.ts";
import { WriteQueue } from "../writing/queue.ts";
import { type Answered, checkClosed, checkReplaceable } from "./answer_target.ts";
import type { Cancellation } from "./cancellation.ts";
import type { HeldClaim } from "./claim.ts";
import { destinationOf } from "./destination.ts";
import { clusterOf, deleteIncarnation, probeAppend } from "./output.ts";

/** How long the server lets a `Producer-Id` be, by default. */
const ID_LENGTH_MAX = 256;
/** Responses can get lost. But if a proxy drops `Stream-Replace`, no try replaces the stream. */
const TRIES_MAX = 5;

/** The errors with which another call of the handler wouldn't help. */
const REFUSALS = ["bucket_full", "memory_full", "forbidden", "output_in_use"] as const;

/** A request of `write()` that had no room or no permission, or whose stream was in use. */
export interface RefusedWrite {
  readonly stream: StreamRef;
  /** The length of the append, or the settings if the stream couldn't be created. */
  readonly request: number | CreateOptions;
  readonly isInUse: boolean;
  /** The answers that its handler has left unfinished. */
  readonly unfinished: ReadonlyMap<string, Unfinished>;
}

interface Unfinished {
  readonly stream: StreamRef;
  readonly incarnation: string;
}

/** The answers of a handler that come bit by bit, each in a stream of its own. */
export class Answers {
  /** The last write that was refused. */
  refused: RefusedWrite | undefined;
  readonly #held: HeldClaim;
  readonly #job: Cancellation;
  readonly #answered: Answered;
  /** The answers that aren't complete, by {@linkcode keyOf}. */
  readonly #unfinished = new Map<string, Unfinished>();

  constructor(held: HeldClaim, job: Cancellation, answered: Answered) {
    this.#answered = answered;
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
      await this.#replace(stream, source, options);
    } catch (reason) {
      // The source may have failed because of the same deletion.
      if (this.#unfinished.has(keyOf(stream))) await job.check(options.signal).catch(() => {});
      // The handler can continue for long. The worker tries again after that, and reports an error.
      if (job.signal.aborted) await this.discard().catch(() => {});
      throwIfAborted(job.signal);
      throw reason;
    }
    this.#unfinished.delete(keyOf(stream));
  }

  /** Tries whether a write would be accepted now. @throws if it wouldn't, or in an outage */
  async checkAgain(
    { stream, request, isInUse, unfinished }: RefusedWrite,
    signal: AbortSignal,
  ): Promise<void> {
    for (const [key, answer] of unfinished) this.#unfinished.set(key, answer);
    const probe = typeof request === "number"
      ? probeWrite(stream, request, signal)
      : isInUse
      ? this.#check(stream, { ...request, signal })
      : this.#create(stream, { ...request, signal });
    await probe.catch((reason) => {
      if (hasCode(reason, ...REFUSALS) || isOutage(reason)) throw reason;
    });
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
    const noting = (request: () => RefusedWrite["request"]) => (reason: unknown): never => {
      if (hasCode(reason, ...REFUSALS)) {
        const isInUse = hasCode(reason, "output_in_use");
        this.refused = { stream, request: request(), isInUse, unfinished: this.#unfinished };
      }
      throw reason;
    };
    const created = await this.#create(stream, options)
      .catch(noting(() => ({ ...options, signal: undefined })));
    // A closed answer is complete, or a reader has stopped it.
    if (!created) return;
    const { incarnation, contentType } = created;
    // A deletion just before the answer existed has missed it.
    await this.#job.check(signal);
    // Without the incarnation, this could end up in the answer of another worker.
    const queue = new WriteQueue({ ...stream, incarnation }, new ContentType(stream, contentType));
    try {
      await queue.append(source, { signal }).catch(noting(() => queue.failedBytes));
    } catch (reason) {
      // The source's own error about another stream is no stop.
      if (hasCode(reason, "stream_closed") && (reason.incarnation ?? incarnation) === incarnation) {
        return;
      }
      throw reason;
    }
    await this.#job.check(signal);
    await queue.close(signal);
  }

  /** Returns undefined if the answer is closed already. */
  async #create(
    stream: StreamRef,
    options: CreateOptions,
  ): Promise<{ incarnation: string; contentType: string } | undefined> {
    const replacement = await this.#check(stream, options);
    if (!replacement) return;
    const reply = await deleting(stream, this.#begin(stream, replacement.path, replacement.request))
      .catch((reason) => this.#acceptClosed(stream, reason));
    if (!reply) return;
    const { incarnation = "", contentType } = reply;
    this.#unfinished.set(keyOf(stream), { stream, incarnation });
    return { incarnation, contentType };
  }

  /** Changes nothing. Returns the request that replaces the stream, unless the answer is closed. */
  async #check(
    stream: StreamRef,
    options: CreateOptions,
  ): Promise<{ path: string; request: ServerRequest } | undefined> {
    const { path, request: creation } = creationOf(stream, options);
    const headers = {
      ...creation.headers,
      "stream-replace": true,
      "stream-seq": this.#answered.mark,
    };
    const request = { ...creation, headers };
    try {
      await checkReplaceable(stream, request, this.#producerId(stream.connection), this.#answered);
      return { path, request };
    } catch (reason) {
      return this.#acceptClosed(stream, reason);
    }
  }

  /** Throws unless the error says that this job's answer is closed. */
  #acceptClosed(stream: StreamRef, reason: unknown): undefined {
    if (!hasCode(reason, "stream_closed")) throw reason;
    checkClosed(stream, reason, this.#answered);
  }

  #begin(stream: StreamRef, path: string, request: ServerRequest): Promise<Reply> {
    const { signal } = request;
    throwIfAborted(signal);
    const stop = new AbortController();
    const forget = onAbort(signal, () => {
      // If the job is cancelled, only the response says which incarnation must be deleted.
      if (!this.#job.signal.aborted) abort(stop, reasonOf(signal));
    });
    const created = this.#createAnew(stream.connection, path, { ...request, signal: stop.signal })
      .finally(forget);
    // The answer can replace the question.
    this.#job.noteDeletion(path, created);
    return created;
  }

  /** Generations only compare within one subscription of one cluster. */
  #producerId(connection: Connection): string {
    const { path: ackPath, connection: own } = this.#held;
    const isLocal = connection.nodes.overlaps(own.nodes);
    const id = isLocal ? ackPath : `${ackPath}@${clusterOf(this.#job.incarnation)}`;
    return id.slice(-ID_LENGTH_MAX);
  }

  /** The generation of the claim is the epoch, so the server fences earlier workers. */
  async #createAnew(connection: Connection, path: string, request: ServerRequest): Promise<Reply> {
    const epoch = this.#held.claim.generation;
    const identity = { id: this.#producerId(connection), epoch, sequence: 0 };
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const headers = { ...request.headers, ...producerHeaders(identity) };
      const reply = await connection.send(path, { ...request, headers });
      if (reply.status === 201) return reply;
      // The response was lost, or the same handler has begun an answer before.
      identity.sequence = Number(reply.header("producer-seq") ?? 0) + 1;
    }
    const message =
      "the stream can't be replaced: responses get lost, or a proxy drops Stream-Replace";
    throw new UrsulaError("unexpected_response", message, { maybeApplied: true });
  }
}

/** Asks whether a new producer could append `length` bytes. */
function probeWrite(
  { connection, paths }: StreamRef,
  length: number,
  signal: AbortSignal,
): Promise<unknown> {
  // A new producer needs room, too.
  const headers = producerHeaders({ id: "0".repeat(ID_LENGTH_MAX), epoch: 0, sequence: 0 });
  return probeAppend(connection, paths.flat, { headers, body: new Uint8Array(length + 1), signal });
}

/** Streams on different servers can have the same name. */
function keyOf({ connection, paths }: StreamRef): string {
  return connection.nodes.urls.join() + paths.flat;
}
