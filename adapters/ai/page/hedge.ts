/**
 * Sends a request a second time if the first stays silent.
 *
 * After a change of network, an idle connection is dead without an error. But a host that is waking
 * up is just as silent, so the first request isn't cancelled.
 *
 * @module
 */

import { backoffMs, platform } from "@ursula/client";
import { pause } from "../../pause.ts";

/** How long the first request can be silent before the second is sent. */
const RESEND_MS = 15_000;
/** How much longer both have after that. */
const RESPONSE_MS = 30_000;
/** How long a refusal waits for the other request, which may have used up a rate limit. */
const REFUSAL_MS = 5_000;

/** Sends a request once. Returns undefined for an outage, and throws a refusal. */
type Send<T> = (signal: AbortSignal) => Promise<T | undefined>;

type Outcome<T> =
  | { readonly type: "accepted"; readonly result: T }
  | { readonly type: "refused"; readonly error: unknown }
  | { readonly type: "outage" };

const OUTAGE = { type: "outage" } as const;

/**
 * Returns the first result of at most two concurrent requests. Returns undefined after an outage, a
 * timeout or an abort.
 *
 * @param uploadMs how much longer each request can take because of its size
 * @throws what `send` throws, unless the other request is accepted
 */
export async function sendHedged<T>(
  send: Send<T>,
  uploadMs: number,
  signal: AbortSignal,
): Promise<T | undefined> {
  const done = new AbortController();
  const unlink = platform.linkAbort(signal, done);
  try {
    const outcome = await sendBoth(send, uploadMs, done.signal);
    if (outcome.type === "refused") throw outcome.error;
    return outcome.type === "accepted" ? outcome.result : undefined;
  } finally {
    unlink();
    done.abort();
  }
}

async function sendBoth<T>(
  send: Send<T>,
  uploadMs: number,
  signal: AbortSignal,
): Promise<Outcome<T>> {
  const first = outcomeOf(send, signal);
  const early = await Promise.race([first, pause(RESEND_MS + uploadMs, signal)]);
  if (early) return early;
  if (signal.aborted) return OUTAGE;

  const second = sendBeside(first, send, signal);
  const timeout = pause(RESPONSE_MS + uploadMs, signal).then(() => OUTAGE);
  const [outcome, other] = await Promise.race([
    first.then((outcome) => [outcome, second] as const),
    second.then((outcome) => [outcome, first] as const),
    timeout.then((outcome) => [outcome, timeout] as const),
  ]);
  if (outcome.type === "accepted") return outcome;
  if (outcome.type === "outage") return await Promise.race([other, timeout]);
  const later = await Promise.race([other, pause(REFUSAL_MS, signal)]);
  return later?.type === "accepted" ? later : outcome;
}

/** Retries an outage for as long as the first request is silent, since the network may return. */
async function sendBeside<T>(
  first: Promise<unknown>,
  send: Send<T>,
  signal: AbortSignal,
): Promise<Outcome<T>> {
  for (let retries = 0; !signal.aborted; retries++) {
    const outcome = await outcomeOf(send, signal);
    if (outcome.type !== "outage") return outcome;
    const hasFirstEnded = await Promise.race([first, pause(backoffMs(retries), signal)]);
    if (hasFirstEnded) break;
  }
  return OUTAGE;
}

async function outcomeOf<T>(send: Send<T>, signal: AbortSignal): Promise<Outcome<T>> {
  // A request that has ended isn't aborted with the other one.
  const request = new AbortController();
  const unlink = platform.linkAbort(signal, request);
  try {
    const result = await send(request.signal);
    return result === undefined ? OUTAGE : { type: "accepted", result };
  } catch (error) {
    return { type: "refused", error };
  } finally {
    unlink();
  }
}
