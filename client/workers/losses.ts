/**
 * Tells a program that retention has deleted events before any worker got them.
 *
 * @module
 */

import { UrsulaError } from "../errors.ts";

/** A new worker reports a loss up to this age, because there may have been no worker at the time. */
const LOSS_AGE_MS_MAX = 7 * 86_400_000;

/** What a subscription or a webhook says about lost events. */
export interface LossJson {
  readonly messages_lost?: number;
  readonly last_lost_at?: string | null;
  readonly last_lost_stream?: string | null;
}

/** Returns the error for events that were lost beyond a count that is reported already, if any. */
export function lossSince(reported: number | undefined, loss: LossJson): UrsulaError | undefined {
  const { messages_lost = 0, last_lost_at: at, last_lost_stream: stream } = loss;
  const count = messages_lost - (reported ?? 0);
  if (!at || count <= 0 || Date.now() - Date.parse(at) > LOSS_AGE_MS_MAX) return undefined;
  const message =
    `retention has deleted ${count} of the subscription's events or their dead letters ` +
    `before they were processed, most recently in ${stream} at ${at}`;
  return new UrsulaError("events_lost", message);
}
