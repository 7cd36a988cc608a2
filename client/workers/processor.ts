/**
 * All that differs between `consume()` and `work()`: how many events a call gets, and in what shape.
 *
 * @module
 */

import type { Batch } from "../reading/batch.ts";
import type { EventPage } from "./event_page.ts";
import type {
  EventHandler,
  Handler,
  HandlerContext,
  HandlerOptions,
  ProcessOptions,
  SnapshotHandling,
  StreamEvent,
} from "./handler.ts";
import { type Lineage, originalId } from "./lineage.ts";
import type { HandlerCall } from "./time_limits.ts";

/** How much to read ahead for few events at a time. The rest is read again after each turn. */
export const READ_AHEAD_BYTES: number = 64 * 1024;
/** How much to read for each event of a `batchSize`, and at most. */
const EVENT_BYTES = 8 * 1024;
const BATCH_BYTES_MAX = 4 * 1024 * 1024;

/** The events for one call of a handler. */
export interface PageSlice {
  readonly page: EventPage;
  /** Indexes of the first message, and of the one after the last. */
  readonly from: number;
  readonly to: number;
  /** The position after the last message. */
  readonly offset: string;
}

/** What each call gets besides its events. */
export interface CallContext extends Omit<HandlerContext, "signal"> {
  readonly call: HandlerCall;
  /** Whether retention has deleted events right before these. */
  readonly skipped: boolean;
  readonly lineage: Lineage;
}

/** A program's handler, as the engine calls it. */
export interface Processor {
  /** Whether this is `consume()`, which lets running calls finish whenever it can. */
  readonly isPerEvent: boolean;
  /** The most events in a call. Undefined for a whole page. */
  readonly batchSize: number | undefined;
  /** The size of a page. Undefined for the server's default. */
  readonly maxBytes: number | undefined;
  /** Whether the program can use a snapshot instead of the events that it has replaced. */
  readonly takesSnapshots: boolean;
  call(slice: PageSlice, context: CallContext): unknown;
}

/** Returns the id of each event in a slice. */
export function idsOf({ page, from, to }: Omit<PageSlice, "offset">, lineage: Lineage): string[] {
  return page.starts.slice(from, to).map((start) =>
    originalId(lineage, page.incarnation ?? "", start)
  );
}

/** A class, because an object literal with a getter is slow to create for each event. */
class SingleEvent<T> implements StreamEvent<T> {
  /** An own property, so that `{ ...event }` has it. */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    get(this: SingleEvent<unknown>) {
      return this.#call.signal;
    },
  };

  readonly id: string;
  readonly message: T;
  readonly stream: string;
  readonly attempt: number;
  readonly write: HandlerContext["write"];
  declare readonly signal: AbortSignal;
  readonly #call: HandlerCall;

  constructor(id: string, message: T, { stream, attempt, write, call }: CallContext) {
    this.id = id;
    this.message = message;
    this.stream = stream;
    this.attempt = attempt;
    this.write = write;
    this.#call = call;
    Object.defineProperty(this, "signal", SingleEvent.#SIGNAL);
  }
}

/** Passes one event to each call. */
export function eventProcessor<T, S>(
  handler: EventHandler<T>,
  { onSnapshot, concurrency }: HandlerOptions & SnapshotHandling<S>,
): Processor {
  checkHandler(handler);
  if (handler.constructor.name.endsWith("GeneratorFunction")) {
    throw new TypeError("the handler is a generator, which nothing would run: pass it to write()");
  }
  checkConcurrency(concurrency);
  return {
    isPerEvent: true,
    batchSize: 1,
    maxBytes: READ_AHEAD_BYTES,
    takesSnapshots: onSnapshot !== undefined,
    call({ page, from }, context) {
      const { snapshot, messages, starts, incarnation = "" } = page;
      // An output only gets the results of events.
      if (snapshot) {
        return Promise.resolve(onSnapshot?.(snapshot.state as S, context.stream)).then(() => {});
      }
      const id = originalId(context.lineage, incarnation, starts[from] ?? 0);
      return handler(new SingleEvent(id, messages[from] as T, context));
    },
  };
}

/** Passes a batch to each call. @throws {RangeError} for an invalid `batchSize` or `concurrency` */
export function batchProcessor<T, S>(
  handler: Handler<T, S>,
  { batchSize, concurrency }: ProcessOptions,
): Processor {
  checkHandler(handler);
  checkConcurrency(concurrency);
  if (batchSize !== undefined && !(batchSize >= 1 && Math.floor(batchSize) === batchSize)) {
    throw new RangeError(`batchSize must be a whole number from 1, but is ${batchSize}`);
  }
  return {
    isPerEvent: false,
    batchSize,
    maxBytes: batchSize && Math.min(READ_AHEAD_BYTES + batchSize * EVENT_BYTES, BATCH_BYTES_MAX),
    takesSnapshots: true,
    call({ page, from, to, offset }, context) {
      const { stream, attempt, write, call: { signal }, skipped, lineage } = context;
      const { snapshot, messages, incarnation } = page as EventPage & Batch<T, S>;
      const isLast = to === messages.length;
      return handler({
        messages: messages.slice(from, to) as T[],
        ids: idsOf({ page, from, to }, lineage),
        offset,
        incarnation,
        truncatedOffset: from === 0 ? page.truncatedOffset : undefined,
        upToDate: isLast && page.upToDate,
        closed: isLast && page.closed,
        stream,
        attempt,
        signal,
        write,
        ...snapshot && { snapshot },
        ...skipped && { skipped },
      });
    },
  };
}

/** Otherwise, each event would fail and become a dead letter. */
function checkHandler(handler: unknown): void {
  if (typeof handler !== "function") throw new TypeError("the handler must be a function");
}

/** Otherwise, a worker would run nothing, or have no limit. */
function checkConcurrency(concurrency = 1): void {
  if (!(concurrency >= 1)) {
    throw new RangeError(`concurrency must be at least 1, but is ${concurrency}`);
  }
}
