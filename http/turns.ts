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
import type { SharedContext } from "./context.ts";
import type { Exchange } from "./exchange.ts";
import { respondError, respondOutlasted } from "./reply.ts";

/** Requests for one stream that can wait, unless the shard admits even more live readers. */
const WAITING_MAX = 16_384;

/** The result of a read of a stream. */
export type Found = Awaited<ReturnType<Streams["read"]>>;

/**
 * Handles a request in its turn. Refuses it if too many wait, or if its token ends meanwhile.
 *
 * @param key requests with the same key share a queue
 */
export function handleInTurn(
  { fanOut, settings }: SharedContext,
  exchange: Exchange,
  key: string,
  handle: () => void,
): void {
  // One stream can only fill half of the places, so that the others aren't refused.
  const max = Math.max(WAITING_MAX, settings.liveReadersMax);
  if (fanOut.waiting >= 2 * max || (fanOut.waiting >= max && fanOut.waitingFor(key) >= max)) {
    return exchange.reply(respondError("overloaded"));
  }
  let hasWaited = false;
  fanOut.start(key, () => {
    try {
      if (hasWaited && exchange.hasTokenEnded) exchange.reply(respondOutlasted());
      else handle();
    } catch (reason) {
      exchange.fail(reason);
    }
  });
  hasWaited = true;
}

/** Calls `read` in its turn, and resolves with the result when there is time to send it. */
export function readInTurn(
  context: TurnContext,
  key: string,
  read: () => MaybePromise<Found>,
): Promise<Found> {
  return new Promise((resolve, reject) => {
    const use = (found: Found): void => {
      keepData(found);
      resolve(found);
    };
    context.fanOut.start(key, () => {
      try {
        useInTurn(context, key, read(), use, reject);
      } catch (reason) {
        reject(reason);
      }
    });
  });
}

/** Passes on the result of a read that has begun in its turn. A late one waits for another turn. */
export function useInTurn(
  { fanOut, outgoing }: TurnContext,
  key: string,
  result: MaybePromise<Found>,
  use: (found: Found) => void,
  fail: (reason: unknown) => void,
): void {
  if (!(result instanceof Promise)) return chargeAndUse(fanOut, result, use, fail);
  result.then((found) => {
    keepData(found);
    const release = outgoing.reserve(bytesOf(found));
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

/** A plan only gets its data at the first access, and the data could leave memory before that. */
function keepData(found: Found): void {
  if ("plan" in found) void found.plan.slices;
}

function bytesOf(found: Found): number {
  return "plan" in found ? found.plan.next - found.plan.from : 0;
}
