/**
 * A claim or a webhook, as programs see it.
 *
 * @module
 */

import type { UrsulaError } from "../errors.ts";
import { acknowledge, type HeldClaim } from "./claim.ts";
import { ClaimRun } from "./claim_run.ts";
import { reportTo } from "./failures.ts";
import type {
  EventHandler,
  Handler,
  HandlerOptions,
  OptionsFor,
  ProcessOptions,
  SnapshotHandling,
} from "./handler.ts";
import { batchProcessor, eventProcessor, type Processor } from "./processor.ts";

/** A stream with new events. */
export interface PendingStream {
  /** The stream's name, such as `shop/orders`. */
  readonly stream: string;
  /** The offset of the first new event. */
  readonly from: string;
  /** The offset after the last event at the time of the claim. */
  readonly to: string;
}

/** A lease on the new events of a subscription. It expires unless it is extended. */
export interface Wake {
  /** The id of the subscription. */
  readonly subscription: string;
  /** The fencing token, which is higher than in any earlier wake. */
  readonly generation: number;
  /** Streams with new events. */
  readonly streams: readonly PendingStream[];
  /**
   * Calls `handler` with each new event, in order, and acknowledges those that are finished. After about
   * a second, a webhook leaves the remaining events for the next one, so that it can respond in time.
   * After `signal` is aborted, the running event has 8 seconds to finish.
   *
   * @throws the same as {@linkcode Wake.process}
   */
  consume<T = unknown, S = unknown, R = unknown>(
    handler: EventHandler<T, R>,
    options?: OptionsFor<R, HandlerOptions & SnapshotHandling<S>>,
  ): Promise<void>;
  /**
   * Calls `handler` with batches of the new events. The events of a stream come in order.
   * Extends the lease until everything is done, and acknowledges all processed events.
   *
   * @throws the error of the handler, except a `RetryLater` that doesn't count;
   * {@linkcode UrsulaError} `FENCED` if the lease is over. A webhook that is late or replayed then
   * hasn't called the handler.
   */
  process<T = unknown, S = unknown, R = unknown>(
    handler: Handler<T, S, R>,
    options?: OptionsFor<R, ProcessOptions>,
  ): Promise<void>;
  /**
   * Acknowledges events that you have read yourself. Before you run those of a webhook, call
   * `ack([], false)`, which fails if it is late or replayed.
   *
   * @param offsets names of streams, each with the offset up to which its events are processed
   * @param done whether to release the lease; otherwise, the call extends it
   * @throws {UrsulaError} `FENCED` if another worker has taken over
   */
  ack(offsets: Iterable<readonly [stream: string, offset: string]>, done: boolean): Promise<void>;
}

/** Creates a {@linkcode Wake} without sending a request. @param loss for `onError` */
export function wakeOf(held: HeldClaim, loss?: UrsulaError): Wake {
  const { subscription, claim } = held;

  async function run(processor: Processor, options: HandlerOptions): Promise<void> {
    if (loss) reportTo(options, loss);
    // `process()` promises all events of its claim.
    const takesTurns = !!held.takesTurns && processor.isPerEvent;
    const outcome = await new ClaimRun({ ...held, takesTurns }, processor, options).run();
    const { eventError } = outcome;
    // A handler's own error comes before that of the acknowledgement.
    if (outcome.kind !== "acknowledged" && eventError?.kind !== "failed") throw outcome.reason;
    if (eventError) throw eventError.reason;
  }

  return {
    subscription,
    generation: claim.generation,
    streams: claim.streams.flatMap(({ path, acked_offset, tail_offset, has_pending }) =>
      has_pending ? { stream: path, from: acked_offset, to: tail_offset } : []
    ),
    async consume(handler, options = {}) {
      await run(eventProcessor(handler, options), options);
    },
    async process(handler, options = {}) {
      await run(batchProcessor(handler, options), options);
    },
    async ack(offsets, done) {
      await acknowledge(held, offsets, { done });
    },
  };
}
