import type { RequestOptions } from "../transport/request.ts";
import type { ProcessOptions, SnapshotHandling } from "./handler.ts";

/** Options of `Subscription.create()`. */
export interface SubscribeOptions extends RequestOptions {
  /** A pattern for names of streams. `*` matches one segment, and `**` any number. */
  readonly pattern?: string | undefined;
  /** Names of additional streams. */
  readonly streams?: readonly string[] | undefined;
  /** Where to send a request when there are new events. */
  readonly webhook?: string | undefined;
  /**
   * Without a webhook: the stream that informs workers about new events. Created if necessary. By
   * default, the one that the subscription has, or `_wakes/ID` with a limit on its size.
   */
  readonly wakeStream?: string | undefined;
  /** How long a worker can be silent before another one gets its events. @default 30_000 */
  readonly leaseMs?: number | undefined;
  /**
   * How many workers or webhooks can process events at the same time, each those of one stream. With
   * 1, only one at a time. @default 1_000 workers, or 10 webhooks
   */
  readonly concurrency?: number | undefined;
  /** Give up an event after it has failed this often. Needs a `deadLetterStream`. @default 5 */
  readonly maxAttempts?: number | undefined;
  /** Where to note events that were given up. Created if necessary. */
  readonly deadLetterStream?: string | undefined;
  /**
   * Includes events that existing streams already have: those since a time, such as
   * `2030-01-31T14:05:00Z` or `10m`, or all with `beginning`.
   */
  readonly since?: string | undefined;
}

/** Settings that can change. `null` removes one. */
export interface UpdateOptions extends RequestOptions {
  /** Where to send a request when there are new events. */
  readonly webhook?: string | undefined;
  /** How long a worker can be silent before another one gets its events. */
  readonly leaseMs?: number | undefined;
  /** How many workers or webhooks can process events at the same time. */
  readonly concurrency?: number | null | undefined;
  /** How often an event can fail before it is given up. */
  readonly maxAttempts?: number | null | undefined;
  /** Where to note events that were given up. */
  readonly deadLetterStream?: string | null | undefined;
}

/** Options of `Subscription.work()`. */
export interface WorkOptions extends ProcessOptions {
  /** The worker's name for operators. */
  readonly worker?: string | undefined;
  /**
   * How long running handlers can go on after the worker's signal was aborted. Then their own
   * signals are aborted. Their events come again later. @default 8_000
   */
  readonly graceMs?: number | undefined;
  /**
   * Called with `events_lost`, and with the errors of the handler if the subscription has
   * `concurrency`, but not for a cancelled job or a `RetryLater` that doesn't count. Also reports a
   * deleted subscription, a token function without valid tokens, and a server that is too slow for the
   * lease. Errors of this function are printed.
   *
   * @default console.error
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `Subscription.consume()`. */
export interface ConsumeOptions<S = unknown>
  extends Omit<WorkOptions, "batchSize">, SnapshotHandling<S> {}
