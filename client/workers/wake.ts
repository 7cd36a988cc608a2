/**
 * A claim or a webhook, as programs see it.
 *
 * @module
 */

import { acknowledge, type HeldClaim } from "./claim.ts";
import { ClaimRun } from "./claim_run.ts";
import type { Handler, OptionsFor, ProcessOptions } from "./handler.ts";

/** A stream with new events. */
export interface PendingStream {
  /** Its name, such as `shop/orders`. */
  readonly stream: string;
  /** The position of the first new event. */
  readonly from: string;
  /** The position after the last one at the time of the claim. */
  readonly to: string;
}

/** The right to process the new events of a subscription. It ends after a while without use. */
export interface Wake {
  /** Higher than in any earlier wake. */
  readonly generation: number;
  /** Streams with new events. */
  readonly streams: readonly PendingStream[];
  /**
   * Reads the new events and calls `handler` with them. The events of a stream come in order.
   * Extends the lease until everything is done, then acknowledges all processed events.
   *
   * @throws the error of the handler, except a `RetryLater` that doesn't count;
   * {@linkcode UrsulaError} `FENCED` if another worker has taken over
   */
  process<T = unknown, S = unknown, R = unknown>(
    handler: Handler<T, S, R>,
    options?: OptionsFor<R, ProcessOptions>,
  ): Promise<void>;
  /**
   * Acknowledges events that you have read yourself.
   *
   * @param offsets names of streams, each with the offset up to which its events are processed
   * @param done whether other workers can continue; otherwise, this extends the lease
   * @throws {UrsulaError} `FENCED` if another worker has taken over
   */
  ack(offsets: Iterable<readonly [stream: string, offset: string]>, done: boolean): Promise<void>;
}

/** Creates a {@linkcode Wake} without sending a request. */
export function wakeOf(held: HeldClaim): Wake {
  const { claim } = held;
  return {
    generation: claim.generation,
    streams: claim.streams.flatMap(({ path, acked_offset, tail_offset, has_pending }) =>
      has_pending ? { stream: path, from: acked_offset, to: tail_offset } : []
    ),
    async process(handler, options = {}) {
      const { failure } = await new ClaimRun(held, handler as Handler, options).run();
      if (failure) throw failure.reason;
    },
    async ack(offsets, done) {
      await acknowledge(held, offsets, { done });
    },
  };
}
