/**
 * Notices that somebody has closed or deleted a stream while its source is silent, such as a model that
 * thinks. While data flows, the next append fails anyway.
 *
 * @module
 */

import { abortable, sleep } from "../abort.ts";
import { hasCode, UrsulaError } from "../errors.ts";
import { POLL_MS } from "../reading/cursor.ts";
import { type Feed, follow, type NextStep } from "../reading/loop.ts";
import { ReadSession } from "../reading/session.ts";
import { abort } from "../runtime.ts";
import { sharedReaderOf } from "../sharing/pools.ts";
import type { Reply } from "../transport/reply.ts";
import type { ServerRequest } from "../transport/request.ts";
import type { WriteTarget } from "./transfer.ts";

/** After this time without data, a source counts as silent. Slow sources get more and more time. */
const SILENT_MS = 200;
const SILENT_MS_MAX = 800;

/** A feed without values that fails when its stream ends. Silent sources share responses like readers. */
export class StopWatcher implements Feed<never> {
  readonly #target: WriteTarget;
  readonly #end = new AbortController();
  readonly #session: ReadSession;
  #silentMs = SILENT_MS;
  /** Whether the source has had data since it was last found silent. */
  #hasData = false;
  /** Called when the source produces data. */
  #onData: (() => void) | undefined;

  /** Starts to watch. @param stop aborted when the stream is closed or deleted */
  constructor(target: WriteTarget, stop: AbortController) {
    const { signal } = this.#end;
    this.#target = target;
    this.#session = new ReadSession(target.connection, { signal });
    follow(this, signal).next().catch((error) => {
      // After other errors, as with a token that can't read, the next append finds out.
      if (hasCode(error, "stream_closed", "stream_gone", "stream_not_found")) abort(stop, error);
    });
  }

  noteData(): void {
    this.#hasData = true;
    this.#onData?.();
  }

  end(): void {
    this.#end.abort();
  }

  async read(): Promise<NextStep> {
    this.#hasData = false;
    await sleep(this.#silentMs, this.#end.signal);
    if (this.#hasData) return "continue";
    if (this.#target.connection.collector) await this.#waitShared();
    if (this.#hasData) {
      this.#silentMs = Math.min(2 * this.#silentMs, SILENT_MS_MAX);
      return "continue";
    }
    // With this offset, the long-poll doesn't return new messages.
    const query = { offset: Number.MAX_SAFE_INTEGER, live: "long-poll" };
    const reply = await this.#send({ query, waitMs: POLL_MS });
    if (reply.has("stream-closed")) throw closedError();
    // Without a cursor, a proxy has dropped the query, and the server doesn't wait.
    return reply.has("stream-cursor") ? "continue" : "done";
  }

  /** Waits in a shared response, until the source has data again, which would come back in it. */
  async #waitShared(): Promise<void> {
    // Only the long-poll can tell the reason of an error.
    const head = await this.#send({ method: "HEAD", collect: true }).catch(() => undefined);
    if (head?.has("stream-closed")) throw closedError();
    if (!head || this.#hasData) return;
    const follower = sharedReaderOf(this.#target.connection, this.#target.name);
    const data = new Promise<undefined>((resolve) => this.#onData = () => resolve(undefined));
    const next = () => Promise.race([data, follower.next(head.offset, head.incarnation)]);
    const update = await abortable(this.#end.signal, next).finally(() => follower.leave());
    if (update?.closed) throw closedError();
  }

  #send(request: ServerRequest): Promise<Reply> {
    const { paths, incarnation } = this.#target;
    const headers = { "stream-incarnation": incarnation };
    return this.#session.send(paths.flat, { ...request, headers, persistent: true });
  }
}

function closedError(): UrsulaError {
  return new UrsulaError("stream_closed", "somebody has closed the stream");
}
