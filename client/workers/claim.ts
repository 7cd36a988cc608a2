/**
 * The protocol between a worker and the server: claims, and their acknowledgements.
 *
 * @module
 */

import { toJson } from "../encoding/content.ts";
import { ignoreErrors } from "../errors.ts";
import type { Connection } from "../transport/connection.ts";
import type { ServerRequest } from "../transport/request.ts";
import type { Lineage } from "./lineage.ts";
import type { WorkOptions } from "./options.ts";

/** A stream in a claim or webhook. */
export interface ClaimedStream {
  readonly path: string;
  readonly acked_offset: string;
  readonly tail_offset: string;
  readonly has_pending: boolean;
  readonly incarnation: string;
  /** Where the events of a restored or copied stream come from. */
  readonly lineage?: Lineage;
  /** The id of the recovery that `tail_offset` is from, if the stream is older than that. */
  readonly recovery?: string;
  /** 2 if the first event has failed once. Only with `concurrency`. */
  readonly attempt?: number;
  /** How often the first event has lost its worker, if ever. */
  readonly lost_leases?: number;
  /** Whether these are events that were given up before. */
  readonly retry?: boolean;
  /** Whether they must run although they may have succeeded since. */
  readonly replay?: boolean;
  /** Why the last attempt has failed, even if it didn't count. */
  readonly last_error?: string;
  /** How much retention has deleted since the last acknowledgement. */
  readonly lost_bytes?: number;
  /** Whether a replay begins here, although the stream had earlier messages. */
  readonly lacks_beginning?: boolean;
}

/** The body of a claim or webhook. */
export interface Claim {
  readonly wake_id: string;
  readonly generation: number;
  /** Authorizes the worker to acknowledge the events. */
  readonly token: string;
  readonly lease_ttl_ms?: number;
  readonly streams: readonly ClaimedStream[];
  /** Whether there are more for another worker. */
  readonly more_streams?: boolean;
  /** When this worker has asked for it. The lease can have begun then. */
  readonly sentMs?: number;
}

/** How a worker ends a claim, or only extends its lease. */
export interface Ack {
  readonly done: boolean;
  /** Whether to get the next events with the response. */
  readonly next?: true | undefined;
  /** Whether the handler is about to begin. */
  readonly begun?: true;
  /** The event at the acknowledged offset has failed. */
  readonly failed?: Failure | undefined;
}

/** What a worker says about an event that has failed. */
export interface Failure {
  readonly error: string;
  /** Where the event ends. By default, after one message. */
  readonly end_offset?: string | undefined;
  readonly retry_after_ms?: number;
  readonly counts?: boolean;
  readonly give_up?: true;
}

/** The response to an acknowledgement. */
export interface AckResult {
  readonly next?: Claim;
  /** Whether the failed event has gone to the dead-letter stream. */
  readonly given_up?: boolean;
}

/** A claim that this program holds. */
export interface HeldClaim {
  readonly connection: Connection;
  /** The id of its subscription. */
  readonly subscription: string;
  /** Where to acknowledge its events. */
  readonly path: string;
  readonly claim: Claim;
  /** Whether another claim follows by itself, so that this one can leave events for it. */
  readonly takesTurns?: boolean;
}

/**
 * How long to wait for a response that can have a claim. A hedged request could get another claim, and
 * the events in the late response would wait until their lease ends.
 */
export const CLAIM_MS_MAX = 15_000;

/** Whether the server only counts an attempt at this stream once it hears that it has begun. */
export function mustAnnounce({ retry, attempt = 1, lost_leases = 0 }: ClaimedStream): boolean {
  return !!retry || attempt > 1 || lost_leases > 0;
}

/** Claims the next events of a subscription, unless there are none or another worker has them. */
export async function claimNext(
  connection: Connection,
  path: string,
  { worker = "client", signal }: WorkOptions,
): Promise<Claim | undefined> {
  const sentMs = Date.now();
  const request = { method: "POST", body: toJson({ worker }), signal, silenceMs: CLAIM_MS_MAX };
  const sent = connection.json<Claim>(`${path}/claim`, request, "token", "streams");
  const claim = await ignoreErrors(["ALREADY_CLAIMED", "NO_PENDING_WORK"], sent);
  return claim && { ...claim, sentMs };
}

/** Acknowledges events. @param offsets streams, each with the end of its processed events */
export function acknowledge(
  { connection, path, claim: { wake_id, generation, token } }: HeldClaim,
  offsets: Iterable<readonly [string, string]>,
  ack: Ack,
  request?: Pick<ServerRequest, "signal" | "silenceMs" | "retryMs">,
): Promise<AckResult> {
  const acks = Array.from(offsets, ([stream, offset]) => ({ stream, offset }));
  return connection.json<AckResult>(path, {
    ...request,
    method: "POST",
    headers: { authorization: `Bearer ${token}` },
    body: toJson({ wake_id, generation, acks, ...ack }),
  });
}
