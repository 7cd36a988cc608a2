/**
 * Makes reads take turns in the shard's {@linkcode FanOut} scheduler. Thousands can arrive at once
 * after a restart, and long-polls return as fast as they are answered.
 *
 * A read waits before it begins, so that it gets everything that is new by then. It waits again if
 * its result arrives later, because all reads that wait for a leader get their results together.
 *
 * @module
 */

import type { Streams } from "../node/streams/streams.ts";
import type { FanOut, MaybePromise } from "../shard/mod.ts";
import { bytesOfSlices, type Slice } from "../stream/mod.ts";
import type { SharedContext } from "./context.ts";
import type { Exchange } from "./exchange.ts";
import { respondError, respondOutlasted } from "./reply.ts";
import type { HttpSettings } from "./settings.ts";

/** The minimum queue capacity for the reads of one stream, however little memory there is. */
const WAITING_MIN = 4_096;

/**
 * How many bytes a live reader that is catching up may read before it queues behind others again.
 */
const CATCH_UP_BYTES = 1024 * 1024;

/** The result of a read of a stream. */
export type Found = Awaited<ReturnType<Streams["readLive"]>>;

/**
 * Returns how many reads may be queued for one stream or caller. This equals the limit on live
 * readers, but is at least `WAITING_MIN`.
 */
export function waitingReadsMax({ liveReadersMax }: HttpSettings): number {
  return Math.max(WAITING_MIN, liveReadersMax);
}

/**
 * Handles a request in its turn. Rejects it if the queue is full, or its token ends while it waits.
 *
 * @param key requests with the same key share a queue
 * @param staysConnected whether the response is an event stream
 */
export function handleInTurn(
  { fanOut, settings }: SharedContext,
  exchange: Exchange,
  key: string,
  staysConnected: boolean,
  handle: () => void,
): void {
  // A heavy caller's request has already waited for its turn.
  if (exchange.usage?.hasHadTurn) {
    return exchange.hasTokenEnded ? exchange.reply(respondOutlasted()) : handle();
  }
  // One stream can only fill half of the queue, so that reads of other streams still get in.
  const max = waitingReadsMax(settings);
  if (fanOut.waiting >= 2 * max || (fanOut.waiting >= max && fanOut.waitingFor(key) >= max)) {
    return exchange.reply(respondError("overloaded"));
  }
  let hasWaited = false;
  const task = (): void => {
    try {
      if (hasWaited && exchange.hasTokenEnded) exchange.reply(respondOutlasted());
      else handle();
    } catch (reason) {
      exchange.fail(reason);
    }
  };
  const caller = staysConnected ? exchange.usage?.share : undefined;
  if (caller === undefined) fanOut.start(key, task);
  else fanOut.connect(key, caller, task);
  hasWaited = true;
}

/**
 * Schedules the reads with which a live reader catches up. Only the first read waits behind other
 * readers. If thousands of readers took turns for each read, the stream could outgrow them all.
 */
export class CatchUp {
  readonly #context: TurnContext;
  readonly #key: string;
  /** The bytes that the reader may still read before it must queue again behind other reads. */
  #bytesLeft = CATCH_UP_BYTES;

  constructor(context: TurnContext, key: string) {
    this.#context = context;
    this.#key = key;
  }

  /**
   * Runs `read` through the shard's read scheduler. It only has to queue behind other readers once
   * this reader has used up its byte allowance.
   */
  async read(read: () => MaybePromise<Found>): Promise<Found> {
    const hasTurn = this.#bytesLeft > 0;
    const found = await readInTurn(this.#context, this.#key, read, hasTurn ? "resume" : "start");
    this.#bytesLeft = (hasTurn ? this.#bytesLeft : CATCH_UP_BYTES) - bytesOf(found);
    return found;
  }

  /** Call this when the reader has caught up, or waits for its client. */
  endTurn(): void {
    this.#bytesLeft = 0;
  }
}

/**
 * Queues `read` in the shard's read scheduler, and resolves with its result once the scheduler
 * allows sending it.
 */
export function readInTurn(
  context: TurnContext,
  key: string,
  read: () => MaybePromise<Found>,
  how: "start" | "resume" = "start",
): Promise<Found> {
  return new Promise((resolve, reject) => {
    const use = (found: Found): void => {
      pinSlices(found);
      resolve(found);
    };
    context.fanOut[how](key, () => {
      try {
        useInTurn(context, key, read(), use, reject);
      } catch (reason) {
        reject(reason);
      }
    });
  });
}

/**
 * Passes a read's result to `use`. If the result is a promise, `use` is queued in the read
 * scheduler when it resolves, because many such results can arrive at once.
 */
export function useInTurn(
  { fanOut, outgoing }: TurnContext,
  key: string,
  result: MaybePromise<Found>,
  use: (found: Found) => void,
  fail: (reason: unknown) => void,
): void {
  if (!(result instanceof Promise)) return chargeAndUse(fanOut, result, use, fail);
  result.then((found) => {
    const release = outgoing.reserve(bytesOfSlices(pinSlices(found)));
    fanOut.resume(key, () => {
      release();
      chargeAndUse(fanOut, found, use, fail);
    });
  }).catch(fail);
}

type TurnContext = Pick<SharedContext, "fanOut" | "outgoing">;

function chargeAndUse(
  fanOut: FanOut,
  found: Found,
  use: (found: Found) => void,
  fail: (reason: unknown) => void,
): void {
  fanOut.chargeBytes(bytesOf(found));
  try {
    use(found);
  } catch (reason) {
    fail(reason);
  }
}

/**
 * Returns a result's slices. A plan only looks them up on first use, and then holds on to them. So
 * call this before a result waits, or its data may be evicted from memory meanwhile.
 */
function pinSlices(found: Found): readonly Slice[] {
  return "plan" in found ? found.plan.slices : [];
}

function bytesOf(found: Found): number {
  return "plan" in found ? found.plan.next - found.plan.from : 0;
}
