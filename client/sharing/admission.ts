/**
 * Decides how a reader that has nothing queued gets its next update.
 *
 * @module
 */

/**
 * - `poll`: send a long-poll of its own
 * - `try`: join a shared response, but send a long-poll too, in case a proxy buffers that response
 * - `join`: join a shared response, and wait for it
 * - `wait`: wait for the shared response that it has
 */
export type Admission = "poll" | "try" | "join" | "wait";

/** Everything that the decision depends on. */
export interface AdmissionFacts {
  /** Signals have no long-polls. */
  readonly isForSignals: boolean;
  /** Whether the reader has a shared response, or is about to get one. */
  readonly isShared: boolean;
  /** Whether it knows the incarnation of its stream, which a shared response needs. */
  readonly hasIncarnation: boolean;
  /** Whether several of its long-polls have had news. */
  readonly isBusy: boolean;
  /** Whether a shared response has failed lately, for all readers or for this one. */
  readonly isPaused: boolean;
  /** Whether the last shared response has had events. */
  readonly isProven: boolean;
  /** Whether there are too many readers for a long-poll each. */
  readonly isCrowded: boolean;
  /** Whether the last shared response has failed, and long-polls can go on beside the next one. */
  readonly isWary: boolean;
  /** Whether there are shared responses, and none is being opened. */
  readonly hasOpenResponse: boolean;
}

/** Returns what a reader does next. */
export function admissionOf(reader: AdmissionFacts): Admission {
  if (reader.isForSignals) return reader.isShared ? "wait" : "join";
  const isFew = !reader.isProven && !reader.isCrowded;
  if (reader.isShared) return isFew || reader.isWary ? "poll" : "wait";
  if (reader.isPaused || !reader.hasIncarnation) return "poll";
  if (isFew && !reader.isBusy) return "poll";
  // A proxy may pass on only the headers. Another response would take the free connection.
  if (reader.isWary && reader.hasOpenResponse) return "poll";
  return isFew || reader.isWary ? "try" : "join";
}
