import type { RequestOptions } from "../transport/request.ts";
import type { ProcessOptions, SnapshotHandling } from "./handler.ts";

/** Options of `Subscription.create()`. */
export interface SubscribeOptions extends RequestOptions {
  /** A pattern for names of streams. `*` matches one segment, and `**` any number. */
  readonly pattern?: string | undefined;
  /** Names of additional streams. */
  readonly streams?: readonly string[] | undefined;
  /** The URL that receives a webhook when there are new events. */
  readonly webhook?: string | undefined;
  /**
   * The stream that notifies workers of new events if there is no webhook. It is created if
   * necessary. Defaults to the subscription's current wake stream, or to `_wakes/ID` with retention
   * by size.
   */
  readonly wakeStream?: string | undefined;
  /**
   * The lease duration, like a visibility timeout. If a worker sends no heartbeat for this long,
   * its events are redelivered to another worker.
   *
   * @default 30_000
   */
  readonly leaseMs?: number | undefined;
  /**
   * The maximum number of workers or webhooks that process events concurrently. Each handles one
   * stream.
   *
   * @default 1_000 workers, or 10 webhooks
   */
  readonly concurrency?: number | undefined;
  /**
   * The number of failed attempts after which an event becomes a dead letter. Requires a
   * `deadLetterStream`.
   *
   * @default 5
   */
  readonly maxAttempts?: number | undefined;
  /** The stream to use as the dead-letter queue. It is created if necessary. */
  readonly deadLetterStream?: string | undefined;
  /**
   * Backfills existing events since a time, such as `2030-01-31T14:05:00Z` or `10m`. Use
   * `beginning` for all events, starting with each stream's snapshot. A time only covers the
   * messages that still exist.
   */
  readonly since?: string | undefined;
}

/** Options of `Subscription.update()`. `null` removes a setting. */
export interface UpdateOptions extends RequestOptions {
  /** Another URL for a subscription that has a webhook. */
  readonly webhook?: string | undefined;
  /**
   * The lease duration, like a visibility timeout. If a worker sends no heartbeat for this long,
   * its events are redelivered to another worker.
   */
  readonly leaseMs?: number | undefined;
  /** How many workers or webhooks can process events at the same time. */
  readonly concurrency?: number | null | undefined;
  /** The number of failed attempts after which an event becomes a dead letter. */
  readonly maxAttempts?: number | null | undefined;
  /** The stream to use as the dead-letter queue. */
  readonly deadLetterStream?: string | null | undefined;
}

/** Options of `Subscription.work()`. */
export interface WorkOptions extends ProcessOptions {
  /** The worker's name, which operators see. @default "client" */
  readonly worker?: string | undefined;
  /**
   * The graceful shutdown timeout: how long running handlers can continue after the worker's signal
   * is aborted. After that, their own signals are aborted, and their events are redelivered later.
   *
   * @default 8_000
   */
  readonly graceMs?: number | undefined;
  /**
   * Called with `events_lost`, and with the errors of the handler if the subscription has
   * `concurrency`, but not for a cancelled job or a `RetryLater` that doesn't count. Also reports a
   * deleted subscription, a token function without valid tokens, and a server that is too slow for
   * the lease. Errors that this callback throws are logged.
   *
   * @default console.error
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `Subscription.consume()`. */
export interface ConsumeOptions<S = unknown>
  extends Omit<WorkOptions, "batchSize">, SnapshotHandling<S> {}
