/**
 * Stores each request exactly once, with the protocol's idempotent producers.
 *
 * - A request keeps its sequence number through all retries, so the server drops duplicates.
 * - A request that fails with an unknown outcome is _in doubt_: it may still arrive. The next append
 *   uses the same identity with a higher epoch, which _fences_ the old request. So that request is
 *   neither mistaken for the new one, nor stored after it.
 * - Otherwise, the identity goes back to a pool after each append, for other `Stream` objects.
 *
 * @module
 */

import { type Body, storedLength, toBytes } from "../encoding/content.ts";
import { toOffset } from "../encoding/offsets.ts";
import {
  type Appended,
  hasCode,
  ignoreErrors,
  mayBeApplied,
  truncationError,
  UrsulaError,
  withMaybeApplied,
} from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import { newId } from "../runtime.ts";
import type { Reply } from "../transport/reply.ts";
import type { RequestFields, ServerRequest } from "../transport/request.ts";
import { knownOf } from "./known.ts";

/** The numbers by which the server recognizes a duplicate. One producer uses them at a time. */
export interface ProducerIdentity {
  readonly id: string;
  epoch: number;
  sequence: number;
}

/** An identity that a client keeps for a stream. */
export interface KnownIdentity extends ProducerIdentity {
  /** The stream's `deletions` when the identity was last used. */
  deletions: number;
}

/** The last append that the server has acknowledged. */
interface Acknowledged {
  readonly offset: string;
  readonly incarnation: string | undefined;
  /** While these stay the same, the server reports a sequence gap if a recovery loses the append. */
  readonly identity: KnownIdentity;
  readonly epoch: number;
}

/** The server checks for duplicates first, so these prove that no attempt was stored. */
const PROOFS = ["content_type_mismatch", "offset_mismatch", "stream_seq_conflict"] as const;
/** The server doesn't know the identity any more, for example after a recovery. */
export const FORGOTTEN = ["producer_epoch_start", "producer_gap"] as const;
/** The status for a sequence number that was stored before. */
export const DUPLICATE = 204;

/** Numbers the requests of one queue. They must come one at a time. */
export class Producer {
  /** The size of the last body that wasn't stored, in bytes. */
  failedBytes = 0;
  readonly #stream: StreamRef;
  /** Set while this producer has an identity to itself. */
  #identity: KnownIdentity | undefined;
  /** Whether a request in doubt has the current epoch and sequence number. */
  #isInDoubt = false;
  #needsFence = false;
  #acknowledged: Acknowledged | undefined;

  constructor(stream: StreamRef) {
    this.#stream = stream;
  }

  /** Whether a request in doubt can still be stored, because no later one has been. */
  get needsFence(): boolean {
    return this.#needsFence;
  }

  /** Sends a request with the next sequence number. Call {@linkcode finish} after an append's last. */
  async post(path: string, request: ServerRequest): Promise<Reply> {
    this.#identity ??= this.#takeIdentity();
    const identity = this.#identity;
    this.#restartIfDeleted(identity);
    const last = this.#acknowledged;
    const isUnchecked = last && (last.identity !== identity || last.epoch !== identity.epoch);
    if (isUnchecked) await this.#checkSurvived(last, identity, request);
    let reply: Reply;
    try {
      const headers = { ...request.headers, ...producerHeaders(identity) };
      const post = { method: "POST", ...request, headers, keepsTokenError: true };
      reply = await this.#stream.connection.send(path, post);
    } catch (error) {
      this.#noteFailure(error);
      this.failedBytes = toBytes(request.body ?? "").length;
      const canRestart = hasCode(error, ...FORGOTTEN) && !this.#isInDoubt && identity.sequence > 0;
      if (!canRestart) throw withMaybeApplied(error, this.#isInDoubt);
      startEpoch(identity);
      return this.post(path, request);
    }
    // A part of a request in doubt has the same number, so at most one of the two is stored.
    if (this.#isInDoubt && reply.status === DUPLICATE) {
      const message = "a request was refused, but an earlier attempt of it may have been stored";
      throw new UrsulaError("outcome_unknown", message, { maybeApplied: true });
    }
    this.#noteStored(identity, reply);
    return reply;
  }

  /** Ends an append, whatever became of it. */
  finish(): void {
    const identity = this.#identity;
    if (!identity) return;
    if (this.#isInDoubt) startEpoch(identity);
    this.#isInDoubt = false;
    if (this.#needsFence) return;
    knownOf(this.#stream).idle.add(identity);
    this.#identity = undefined;
  }

  /** Takes the identity of its last append if that is idle, or any idle one, or a new one. */
  #takeIdentity(): KnownIdentity {
    const { idle, deletions } = knownOf(this.#stream);
    const own = this.#acknowledged?.identity;
    const found = own && idle.has(own) ? own : idle.values().next().value;
    if (!found) return { id: newId(), epoch: 0, sequence: 0, deletions };
    idle.delete(found);
    return found;
  }

  /** The identity keeps its id, so that it still fences a request from before the deletion. */
  #restartIfDeleted(identity: KnownIdentity): void {
    const { deletions } = knownOf(this.#stream);
    if (identity.deletions === deletions || this.#isInDoubt) return;
    identity.deletions = deletions;
    startEpoch(identity);
  }

  #noteStored(identity: KnownIdentity, { offset, incarnation }: Reply): void {
    identity.sequence++;
    this.#isInDoubt = false;
    this.#needsFence = false;
    this.#acknowledged = { offset, incarnation, identity, epoch: identity.epoch };
  }

  #noteFailure(error: unknown): void {
    if (hasCode(error, ...PROOFS) || !mayBeApplied(error)) return;
    this.#isInDoubt = true;
    this.#needsFence = true;
  }

  /** A new identity or epoch can't detect a sequence gap, so check for a lost append. */
  async #checkSurvived(
    last: Acknowledged,
    identity: KnownIdentity,
    { signal, author }: ServerRequest,
  ): Promise<void> {
    const { connection, paths } = this.#stream;
    const query = { offset: last.offset, incarnation: last.incarnation };
    const head = connection.send(paths.flat, {
      method: "HEAD",
      query,
      signal,
      author,
      collect: true,
      keepsTokenError: true,
    });
    // The token may only be allowed to append, or the stream has gone.
    const cutAt = await ignoreErrors([403, 404, 410, 412], cutIn(head));
    this.#acknowledged = cutAt ? undefined : { ...last, identity, epoch: identity.epoch };
    if (cutAt) throw truncationError(cutAt);
  }
}

/** Returns where the stream was cut, if it has lost the offset of this HEAD. */
async function cutIn(head: Promise<Reply>): Promise<string | undefined> {
  try {
    return (await head).header("stream-truncated-offset");
  } catch (error) {
    // A cache has passed it on as a GET, which refuses an offset beyond the tail, and names the tail.
    if (error instanceof UrsulaError && error.status === 400 && error.offset) return error.offset;
    throw error;
  }
}

/** Returns the headers with which a request has this identity. */
export function producerHeaders({ id, epoch, sequence }: ProducerIdentity): RequestFields {
  return { "producer-id": id, "producer-epoch": epoch, "producer-seq": sequence };
}

function startEpoch(identity: ProducerIdentity): void {
  identity.epoch++;
  identity.sequence = 0;
}

/** Returns the offset after each message of a request. @param lengthOf how many bytes are stored */
export function endsOf<M extends Body>(
  messages: readonly M[],
  { status, offset }: Reply,
  lengthOf: (message: M) => number = storedLength,
): Appended[] {
  const ends = messages.map(() => ({ offset }));
  // After a duplicate, others may have appended since, and only the end of the stream is known.
  if (status === DUPLICATE) return ends;
  let end = Number(offset);
  for (let at = messages.length - 1; at > 0; at--) {
    end -= lengthOf(messages[at] as M);
    ends[at - 1] = { offset: toOffset(end) };
  }
  return ends;
}
