import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { claimNext } from "./claim.ts";
import {
  discardEvent,
  type FailedEvent,
  failedEvents,
  type FailedOptions,
  type Retried,
  retryEvents,
  type RetryEventsOptions,
} from "./dead_letters.ts";
import type { EventHandler, Handler, OptionsFor } from "./handler.ts";
import { infoOf, type SubscriptionInfo } from "./info.ts";
import type { ConsumeOptions, SubscribeOptions, UpdateOptions, WorkOptions } from "./options.ts";
import { batchProcessor, eventProcessor } from "./processor.ts";
import { createAt, createOrUpdateAt, deleteAt, updateAt } from "./settings.ts";
import { type Wake, wakeOf } from "./wake.ts";
import { PullWorker } from "./worker.ts";

/** Wakes workers when streams have new events. */
export interface Subscription {
  /**
   * Creates the subscription. Returns false if it already exists with the same settings.
   *
   * @throws {UrsulaError} `SUBSCRIPTION_ALREADY_EXISTS` if it has other settings. The message names
   * them.
   */
  create(options: SubscribeOptions): Promise<boolean>;
  /**
   * Creates the subscription, or changes it to have these settings. Those that you leave out get their
   * defaults. `streams` are added, but none are removed. No event gets lost.
   *
   * @returns false if it already existed
   * @throws {UrsulaError} `SUBSCRIPTION_ALREADY_EXISTS` if it has another `pattern` or `wakeStream`
   */
  createOrUpdate(options: SubscribeOptions): Promise<boolean>;
  /** Changes settings, and leaves the others as they are. No event gets lost. */
  update(options: UpdateOptions): Promise<void>;
  /** Returns how its workers get on, or undefined if it doesn't exist. */
  info(options?: RequestOptions): Promise<SubscriptionInfo | undefined>;
  /**
   * Reads the events that were given up, oldest first, both open and resolved ones. Each needs a
   * request.
   */
  failed<T = unknown>(options?: FailedOptions): AsyncGenerator<FailedEvent<T>, void, void>;
  /**
   * Gives each open dead letter one more attempt. Success resolves it, and a failure leaves it open.
   * Servers of older releases take all letters as open.
   */
  retry(options?: RetryEventsOptions): Promise<Retried>;
  /**
   * Resolves a dead letter without running its event. Returns false if no open letter has this id.
   *
   * @throws {UrsulaError} `ALREADY_CLAIMED` while a worker has the event
   */
  discard(id: string, options?: RequestOptions): Promise<boolean>;
  /** Deletes the subscription, but no events. Returns true even if it didn't exist. */
  delete(options?: RequestOptions): Promise<boolean>;
  /** Gets the new events, unless there are none or another worker has them. */
  claim(options?: WorkOptions): Promise<Wake | undefined>;
  /**
   * Calls `handler` with each new event. You can run many workers: each event goes to one of them, and
   * those of a stream come in order. Resolves after the signal is aborted and the handler has returned,
   * or had `graceMs` to do so.
   *
   * A failure or a shutdown repeats no finished event, and a crash about a second of them. Outages don't
   * end the worker, even if they let the handler fail. It gets that event again.
   *
   * @throws any other error of the handler, unless the subscription has `concurrency`
   */
  consume<T = unknown, S = unknown, R = unknown>(
    handler: EventHandler<T, R>,
    options?: OptionsFor<R, ConsumeOptions<S>>,
  ): Promise<void>;
  /**
   * Like {@linkcode Subscription.consume}, with a batch of events in each call. If a call fails, all its
   * events come again, singly.
   */
  work<T = unknown, S = unknown, R = unknown>(
    handler: Handler<T, S, R>,
    options?: OptionsFor<R, WorkOptions>,
  ): Promise<void>;
}

/** Creates a {@linkcode Subscription} without sending a request. */
export function subscriptionOf(connection: Connection, id: string): Subscription {
  const path = `/v1/stream/__ds/subscriptions/${encodeURIComponent(id)}`;
  return {
    create: (options) => createAt(connection, path, options),
    createOrUpdate: (options) => createOrUpdateAt(connection, path, options),
    update: (options) => updateAt(connection, path, options),
    delete: (options = {}) => deleteAt(connection, path, options),
    info: (options = {}) => infoOf(connection, path, options),
    failed: (options = {}) => failedEvents(connection, path, options),
    retry: (options = {}) => retryEvents(connection, path, options),
    discard: (id, options = {}) => discardEvent(connection, path, id, options),
    async claim(options = {}) {
      const claim = await claimNext(connection, path, options);
      return claim && wakeOf({ connection, path: `${path}/ack`, claim });
    },
    async consume(handler, options = {}) {
      await new PullWorker(connection, path, eventProcessor(handler, options), options).run();
    },
    async work(handler, options = {}) {
      await new PullWorker(connection, path, batchProcessor(handler, options), options).run();
    },
  };
}
