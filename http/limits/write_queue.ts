/**
 * The one place where the writes of a shard's clients wait. A leader doesn't queue them again.
 *
 * A write enters with its whole body, just before it would be proposed. So the queue keeps the order
 * that a stream's writes would have without it, a slow upload holds no slot, and no unread body
 * fills the window of an HTTP/2 connection.
 *
 * An _early_ write enters before its handler is called (`lobby.ts`), and has the same turns, limit
 * and deadline as the others. When its wait is over, its handler runs and brings a {@linkcode Turn}
 * to `run()`, which then proposes or rejects the write at once.
 *
 * @module
 */

import { type Clock, type LogLine, StallFreeClock, type Timer } from "../../io/mod.ts";
import { type Admission, SMALL_BYTES_MAX, type Write } from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondError, respondOutlasted } from "../reply.ts";
import { BYTES_PER_COST } from "./fairness.ts";
import { type Queued, RoundRobin } from "./round_robin.ts";

/** A write is rejected once it has waited for this time plus `--max-append-wait`. */
export const WAIT_MS_MAX = 4_000;
/** A full queue delays its rejections, or clients that retry at once would fill the core. */
export const REJECTION_DELAY_MS = 500;
/** The memory of a waiting request without its body. */
export const REQUEST_BYTES: number = 4 * 1024;
/** The cost of the writes that start in one event loop iteration, where a small write costs 1. */
export const BATCH_COST = 256;
/**
 * Larger batches cost less per write, but each write waits for a few of them. So they are this many
 * times smaller for `SHARED_MS` after different callers have used the queue.
 */
export const SHARED_FACTOR = 4;
/** While more early writes than this wait, the shard needs the pace of their full batches. */
export const LONG_BACKLOG = 2_048;
const SHARED_MS = 10_000;
/**
 * How many callers without a backlog may each start a small write between two batches. In a batch,
 * it would reach the journal one iteration later.
 */
export const AHEAD_MAX = 16;
/** Asking whether a client has left is expensive, so it is only done after a wait this long. */
const LONG_WAIT_MS = 2_000;
/** How often waiting writes are checked for their deadline. */
const CHECK_MS = 50;
/** The most waiting time that counts between two checks, as the process may have been suspended. */
const CHECK_MS_MAX = 1_000;

/** How long a write may wait in total: for memory for its body, and then in the queue. */
export function waitMsMaxOf(admission: Admission): number {
  return admission.waitMsMax + WAIT_MS_MAX;
}

/** Options of {@linkcode WriteQueue}. */
export interface WriteQueueOptions {
  readonly clock: Clock;
  readonly log: LogLine;
  readonly admission: Admission;
  /** The memory for waiting writes. Large bodies only count toward the limit of `BodyReader`. */
  readonly bytesMax: number;
  readonly groupOf: (key: string) => number;
  readonly callerOf: (exchange: Exchange) => string;
  /** For how long a write has already waited for memory. */
  readonly waitedMsOf: (exchange: Exchange) => number;
}

/** A small write whose body has arrived, and whose handler hasn't been called. */
export interface EarlyWrite {
  /** Calls the handler, with `turn` in its exchange. Must not throw. */
  handle(turn: Turn): void;
}

/** The end of an early write's wait. */
export interface Turn {
  /** Takes the place of {@linkcode WriteQueue.run}. */
  use<Result>(exchange: Exchange, propose: () => Promise<Result>): Promise<Result | Reply>;
  /** Call this with the response, also if the handler hasn't used the turn. */
  end(): void;
}

/** A write that has to ask for room. */
interface Asking extends Write, Queued {
  readonly caller: string;
  /** When it began to wait, by `#waitClock`. */
  readonly sinceMs: number;
}

/** A write whose handler has prepared its command. */
interface Prepared extends Asking {
  readonly early: undefined;
  readonly exchange: Exchange;
  propose(): Promise<unknown>;
  resolve(result: unknown): void;
}

interface Early extends Asking {
  readonly early: EarlyWrite;
}

type Waiter = Prepared | Early;

/** Starts writes in a fair order, as the shard's {@linkcode Admission} has room for them. */
export class WriteQueue {
  readonly #options: WriteQueueOptions;
  readonly #waiting: RoundRobin<Waiter>;
  /** Ticks at each check. */
  readonly #waitClock = new StallFreeClock(CHECK_MS_MAX);
  /**
   * The {@linkcode lineOf} each early write whose handler runs, but hasn't proposed it yet. Handlers
   * take different times for that, so the next write of the line has to wait.
   */
  readonly #preparing = new Set<string>();
  /** A create is proposed a moment after its start, so its stream's appends await the next batch. */
  readonly #created = new Set<string>();
  /** The callers that have started a write ahead of the next batch. */
  readonly #ahead = new Set<string>();
  /** What the writes that start in the current batch may still cost. */
  #costLeft = 0;
  /** How many of the waiting writes are early. */
  #earlyCount = 0;
  #timer: Timer | undefined;
  #isScheduled = false;
  #isResuming = false;
  #lastCaller: string | undefined;
  #sharedUntilMs = -Infinity;
  /** Whether a write was rejected since the queue was last found empty. */
  #isOverloaded = false;

  constructor(options: WriteQueueOptions) {
    this.#options = options;
    this.#waiting = new RoundRobin(options.bytesMax);
  }

  /** The number of waiting writes. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Whether a small write that arrives now has to wait. */
  get isCrowded(): boolean {
    return !this.#isEmpty || !this.#options.admission.hasAmpleRoom(0);
  }

  /**
   * Calls `propose` when it is the write's turn, and resolves with its result. If the write is
   * rejected, resolves with the response instead, and never calls `propose`.
   *
   * @param bytes the length of the request's body
   * @param propose may reject, but must not throw
   */
  run<Result>(
    exchange: Exchange,
    key: string,
    bytes: number,
    propose: () => Promise<Result>,
  ): Promise<Result | Reply> {
    if (exchange.turn !== undefined) return exchange.turn.use(exchange, propose);
    const { admission } = this.#options;
    if (!this.#isEmpty || !admission.hasAmpleRoom(bytes)) {
      return this.#enqueue(exchange, key, bytes, propose);
    }
    const result = propose();
    admission.inFlight++;
    result.then(this.#leave, this.#leave);
    return result;
  }

  /**
   * Has a write wait for its handler. That is called once, even if the write is rejected.
   *
   * @param bytes the length of the request's body
   * @param waitedMs for how long the write has already waited for memory
   */
  addEarly(caller: string, key: string, bytes: number, waitedMs: number, early: EarlyWrite): void {
    this.#earlyCount++;
    this.#wait({
      key,
      group: this.#options.groupOf(key),
      bytes,
      cost: costOf(bytes),
      memoryBytes: memoryBytesOf(bytes),
      caller,
      sinceMs: this.#beginWait() - waitedMs,
      early,
    });
  }

  /** Rejects all waiting writes. */
  close(): void {
    this.#timer?.cancel();
    for (const write of this.#waiting.take(() => true)) this.#answer(write, respondOverloaded);
  }

  get #isEmpty(): boolean {
    return this.#waiting.size === 0 && this.#preparing.size === 0;
  }

  #enqueue<Result>(
    exchange: Exchange,
    key: string,
    bytes: number,
    propose: () => Promise<Result>,
  ): Promise<Result | Reply> {
    const { admission, clock, groupOf, callerOf, waitedMsOf } = this.#options;
    const { promise, resolve } = Promise.withResolvers<Result | Reply>();
    const nowMs = clock.monotonicMs(), group = groupOf(key);
    // A small write only gets here in a burst, which starts in batches.
    const isFirstLarge = this.#isEmpty && bytes > SMALL_BYTES_MAX;
    const startsNow = isFirstLarge && admission.hasRoom({ group, bytes }, nowMs);
    const write: Prepared = {
      key,
      group,
      bytes,
      cost: costOf(bytes),
      memoryBytes: memoryBytesOf(bytes),
      caller: startsNow ? "" : callerOf(exchange),
      sinceMs: this.#beginWait() - waitedMsOf(exchange),
      early: undefined,
      exchange,
      propose,
      resolve,
    };
    if (startsNow) this.#start(write, nowMs);
    else this.#wait(write);
    return promise;
  }

  /** Returns the time by `#waitClock`, which only runs while writes wait. */
  #beginWait(): number {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#timer === undefined) this.#checkLater(nowMs);
    return this.#waitClock.elapsedMsAt(nowMs);
  }

  #wait(write: Waiter): void {
    const { admission, clock } = this.#options, { caller } = write;
    const isAnother = caller !== (this.#lastCaller ?? caller);
    if (isAnother) this.#sharedUntilMs = clock.monotonicMs() + SHARED_MS;
    this.#lastCaller = caller;
    if (this.#startsAhead(write)) return;
    if (this.#waiting.add(caller, write)) return this.#schedule();
    this.#answer(write, (exchange) => {
      exchange.delayReply(REJECTION_DELAY_MS);
      admission.refusedAsFull++;
      return this.#reject("the queue for writes is full");
    });
  }

  /** Starts a write at once if only other callers' writes wait. Returns whether it has. */
  #startsAhead(write: Waiter): boolean {
    const { caller, bytes } = write, ahead = this.#ahead;
    if (this.size === 0 || this.#waiting.has(caller) || bytes > SMALL_BYTES_MAX) return false;
    const nowMs = this.#options.clock.monotonicMs();
    if (ahead.size >= AHEAD_MAX || ahead.has(caller) || !this.#isReady(write, nowMs)) return false;
    ahead.add(caller);
    this.#takeTurn(write, nowMs);
    return true;
  }

  #schedule(): void {
    if (this.#isScheduled || this.size === 0) return;
    this.#isScheduled = true;
    this.#options.clock.afterIo(this.#startBatch);
  }

  readonly #startBatch = (): void => {
    this.#isScheduled = false;
    this.#created.clear();
    this.#costLeft = BATCH_COST;
    this.#ahead.clear();
    this.#fillBatch();
  };

  /** Starts writes until the batch is full, or none is ready. */
  readonly #fillBatch = (): void => {
    const nowMs = this.#options.clock.monotonicMs();
    const isReady = (write: Waiter) => this.#isReady(write, nowMs);
    this.#isResuming = false;
    for (const write of this.#costLeft > 0 ? this.#waiting.take(isReady) : []) {
      this.#takeTurn(write, nowMs);
      this.#costLeft -= nowMs < this.#sharedUntilMs ? this.#sharedCostOf(write) : write.cost;
      if (this.#costLeft <= 0) break;
    }
    if (this.#costLeft <= 0 || this.#created.size > 0) this.#schedule();
  };

  #sharedCostOf({ cost, early }: Waiter): number {
    const isInFullBatch = early !== undefined && this.#earlyCount > LONG_BACKLOG;
    return isInFullBatch ? 1 + (cost - 1) * SHARED_FACTOR : cost * SHARED_FACTOR;
  }

  #isReady(write: Waiter, nowMs: number): boolean {
    return this.#options.admission.hasRoom(write, nowMs, nowMs < this.#sharedUntilMs) &&
      !this.#created.has(write.key) &&
      (this.#preparing.size === 0 || !this.#preparing.has(lineOf(write)));
  }

  #takeTurn(write: Waiter, nowMs: number): void {
    if (write.early !== undefined) return this.#startEarly(write, nowMs);
    const refusal = this.#lastCheck(write, write.exchange, nowMs);
    if (refusal === undefined) this.#start(write, nowMs);
    else write.resolve(refusal);
  }

  /** Returns the rejection of a write that has its turn, if its client or its token is gone. */
  #lastCheck(write: Waiter, exchange: Exchange, nowMs: number): Reply | undefined {
    if (this.#hasWaitedLong(write, nowMs) && hasLeft(exchange)) return respondOverloaded();
    if (exchange.hasOutlastedToken) return respondOutlasted();
    if (exchange.method === "PUT") this.#created.add(write.key);
  }

  #hasWaitedLong({ sinceMs }: Waiter, nowMs: number): boolean {
    return this.#waitClock.elapsedMsAt(nowMs) - sinceMs >= LONG_WAIT_MS;
  }

  #start(write: Prepared, nowMs: number): void {
    const result = write.propose();
    const leave = (): void => this.#end(write, nowMs);
    this.#options.admission.enter(write, nowMs);
    result.then(leave, leave);
    write.resolve(result);
  }

  /** Calls the handler of an early write. The write is in progress until its response. */
  #startEarly(write: Early, nowMs: number): void {
    let line: string | undefined, isPrepared = false;
    const prepared = (): void => {
      if (!isPrepared && line !== undefined) this.#resume(line);
      isPrepared = true;
    };
    this.#earlyCount--;
    this.#options.admission.enter(write, nowMs);
    write.early.handle({
      use: <Result>(exchange: Exchange, propose: () => Promise<Result>) => {
        const go = (): Promise<Result | Reply> => {
          const refusal = this.#lastCheck(write, exchange, nowMs);
          prepared();
          return refusal === undefined ? propose() : Promise.resolve(refusal);
        };
        const needsSignal = this.#hasWaitedLong(write, nowMs) &&
          exchange.arrival?.hasLeft === undefined;
        return needsSignal ? askForSignal(exchange).then(go) : go();
      },
      end: () => {
        prepared();
        this.#end(write, nowMs);
      },
    });
    if (!isPrepared) this.#preparing.add(line = lineOf(write));
  }

  /** Lets a line go on in the current batch. One write per batch would need an fsync for each. */
  #resume(line: string): void {
    this.#preparing.delete(line);
    if (this.#isResuming) return;
    this.#isResuming = true;
    void Promise.resolve().then(this.#fillBatch);
  }

  /** Ends a write that has asked for room. */
  #end(write: Waiter, startMs: number): void {
    const { admission, clock } = this.#options;
    admission.leave(write, clock.monotonicMs() - startMs);
    this.#schedule();
  }

  /** Ends a write that didn't have to ask for room. */
  readonly #leave = (): void => {
    this.#options.admission.inFlight--;
    this.#schedule();
  };

  /**
   * Ends a write without proposing it. An early one passes through its handler, so that its response
   * has the same headers, metrics and log line as any other.
   */
  #answer(write: Waiter, respond: (exchange: Exchange) => Reply): void {
    if (write.early === undefined) return write.resolve(respond(write.exchange));
    this.#earlyCount--;
    write.early.handle({ use: (exchange) => Promise.resolve(respond(exchange)), end() {} });
  }

  /** Counts and returns a rejection. */
  #reject(reason: string): Reply {
    const { admission, log } = this.#options;
    if (!this.#isOverloaded) log(`overloaded: ${reason}; the node refuses some writes`, "warn");
    this.#isOverloaded = true;
    admission.refused++;
    return respondOverloaded();
  }

  #checkLater(nowMs: number): void {
    this.#waitClock.tick(nowMs);
    this.#timer = this.#options.clock.setTimer(CHECK_MS, () => this.#check());
  }

  /** Rejects the writes that have waited too long. */
  #check(): void {
    const { admission, clock, log } = this.#options;
    if (this.size === 0) {
      const total = `this core has refused ${admission.refused} writes since the node started`;
      if (this.#isOverloaded) log(`no longer overloaded: ${total}`);
      this.#isOverloaded = false;
      this.#timer = undefined;
      return;
    }
    this.#checkLater(clock.monotonicMs());
    const waitMsMax = waitMsMaxOf(admission);
    const dueMs = this.#waitClock.elapsedMs - waitMsMax;
    for (const write of this.#waiting.take(({ sinceMs }) => sinceMs <= dueMs)) {
      this.#answer(write, () => this.#reject(`writes have waited for ${waitMsMax} ms`));
    }
    // Time alone can make room for a large write.
    this.#schedule();
  }
}

/** Names the writes that keep their order: those of one caller to one stream. */
function lineOf({ caller, key }: Waiter): string {
  return `${caller}\n${key}`;
}

function hasLeft({ arrival, request }: Exchange): boolean {
  return arrival?.hasLeft ?? request.signal.aborted;
}

/** If a client has left, Deno only aborts the signal two microtasks after its first use. */
async function askForSignal({ request }: Exchange): Promise<void> {
  await request.signal;
}

function costOf(bytes: number): number {
  return 1 + bytes / BYTES_PER_COST;
}

function memoryBytesOf(bytes: number): number {
  return REQUEST_BYTES + Math.min(bytes, SMALL_BYTES_MAX);
}

function respondOverloaded(): Reply {
  return respondError("overloaded");
}
