import { subscriptionPath } from "../encoding/path.ts";
import type { Connection } from "../transport/connection.ts";
import type { RequestOptions } from "../transport/request.ts";
import { claimNext } from "./claim.ts";
import {
  changeLetter,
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

/** A subscription distributes the new events of streams among workers, like a consumer group. */
export interface Subscription {
  /**
   * Creates the subscription. Returns false if it already exists with the same settings.
   *
   * @throws {UrsulaError} `SUBSCRIPTION_ALREADY_EXISTS` if it has other settings. The error message
   * names them.
   */
  create(options: SubscribeOptions): Promise<boolean>;
  /**
   * Creates the subscription, or changes it to have these settings. Omitted settings are reset to
   * their defaults. `streams` are added, but none are removed. No events are lost.
   *
   * @returns false if it already existed
   * @throws {UrsulaError} `SUBSCRIPTION_ALREADY_EXISTS` if it has a different `pattern` or
   * `wakeStream`, or `dead_letters_open` as for `update()`
   */
  createOrUpdate(options: SubscribeOptions): Promise<boolean>;
  /**
   * Changes only the given settings. No events are lost.
   *
   * @throws {UrsulaError} `dead_letters_open` if it gets another `deadLetterStream`, or no
   * `concurrency`, while dead letters are open
   */
  update(options: UpdateOptions): Promise<void>;
  /** Returns the subscription's backlog and failures, or undefined if it doesn't exist. */
  info(options?: RequestOptions): Promise<SubscriptionInfo | undefined>;
  /**
   * Lists the dead-letter queue, oldest first, including resolved dead letters. Each dead letter
   * costs one request.
   */
  failed<T = unknown>(options?: FailedOptions): AsyncGenerator<FailedEvent<T>, void, void>;
  /**
   * Gives each open dead letter one more attempt. Success resolves it, and a failure leaves it
   * open.
   */
  retry(options?: RetryEventsOptions): Promise<Retried>;
  /**
   * Gives one dead letter another attempt. Returns false if no open dead letter has this id, or if
   * its retry is already waiting or running.
   */
  retryOne(id: string, options?: RequestOptions): Promise<boolean>;
  /**
   * Resolves a dead letter without running its event. Returns false if no open dead letter has this
   * id.
   *
   * @throws {UrsulaError} `ALREADY_CLAIMED` while a worker has the event
   */
  discard(id: string, options?: RequestOptions): Promise<boolean>;
  /** Deletes the subscription and its open jobs. Returns true even if it didn't exist. */
  delete(options?: RequestOptions): Promise<boolean>;
  /**
   * Claims a lease on new events. Returns undefined if there are none, or if another worker holds
   * the lease.
   */
  claim(options?: WorkOptions): Promise<Wake | undefined>;
  /**
   * Calls `handler` with each new event, with at-least-once delivery. You can run many workers:
   * each event goes to one of them, and the events of a stream arrive in order. Resolves after the
   * signal is aborted and the handler has returned or `graceMs` has passed.
   *
   * See `docs/subscriptions.md` for retries and redelivery. An outage doesn't stop the worker.
   *
   * @throws a handler's error only if the subscription was created without `concurrency`, such as
   * over plain HTTP. Normally, the error goes to `onError` and the event is retried.
   */
  consume<T = unknown, S = unknown, R = unknown>(
    handler: EventHandler<T, R>,
    options?: OptionsFor<R, ConsumeOptions<S>>,
  ): Promise<void>;
  /**
   * Like {@linkcode Subscription.consume}, with a batch of events in each call. If a call fails,
   * all its events are redelivered one at a time.
   */
  work<T = unknown, S = unknown, R = unknown>(
    handler: Handler<T, S, R>,
    options?: OptionsFor<R, WorkOptions>,
  ): Promise<void>;
}

/** Creates a {@linkcode Subscription} without sending a request. */
export function subscriptionOf(connection: Connection, id: string): Subscription {
  const path = subscriptionPath(id);
  return {
    create: (options) => createAt(connection.forWrites(), path, options),
    createOrUpdate: (options) => createOrUpdateAt(connection.forWrites(), path, options),
    update: (options) => updateAt(connection, path, options),
    delete: (options = {}) => deleteAt(connection.forWrites(), path, options),
    info: (options = {}) => infoOf(connection, path, options),
    failed: (options = {}) => failedEvents(connection, path, options),
    retry: (options = {}) => retryEvents(connection, path, options),
    retryOne: (id, options = {}) => changeLetter(connection, `${path}/retry-one`, id, options),
    discard: (id, options = {}) => changeLetter(connection, `${path}/discard`, id, options),
    async claim(options = {}) {
      const claim = await claimNext(connection, path, options);
      const held = { connection: connection.forWrites(), subscription: id, path: `${path}/ack` };
      return claim && wakeOf({ ...held, claim });
    },
    async consume(handler, options = {}) {
      await new PullWorker(connection, id, eventProcessor(handler, options), options).run();
    },
    async work(handler, options = {}) {
      await new PullWorker(connection, id, batchProcessor(handler, options), options).run();
    },
  };
}
