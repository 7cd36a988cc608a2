/**
 * Handles the claims and acknowledgements of subscription workers (protocol §7).
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import type { KeyRing } from "../../node/subscriptions/keys.ts";
import { leaseOf, type LeaseReference } from "../../node/subscriptions/leases.ts";
import {
  type Acknowledged,
  STREAMS_PER_WAKE_MAX,
  type Wake,
  type Work,
} from "../../node/subscriptions/subscriptions.ts";
import {
  readToken,
  type SubscriptionToken,
  type TokenPurpose,
  writeToken,
} from "../../node/subscriptions/tokens.ts";
import { parseEventId, parseOffset, type Route, streamKeyOf } from "../../protocol/mod.ts";
import type { StreamReturn } from "../../stream/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respond, respondFailure, respondJson } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { SubscriptionsContext } from "./context.ts";
import {
  NOT_VALID,
  readJson,
  refuse,
  respondRefusal,
  streamsOf,
  TEXT_LENGTH_MAX,
  trimmed,
  type Values,
} from "./requests.ts";
import { refusalFor } from "./permissions.ts";

/**
 * Bounds for `retry_after_ms`. The minimum keeps a failing worker out of a busy loop. The maximum
 * keeps a mistake in the unit from blocking a stream for years.
 */
const PAUSE_MS = { min: 100, max: 86_400_000 };

/** POST …/claim: gives the streams with new events to a worker. */
export async function claim(
  context: SubscriptionsContext,
  { request, credentials }: Exchange,
  { bucket, key: id }: Route,
): Promise<Reply> {
  const body = await readJson(context, request);
  if ("status" in body) return body;
  const { worker } = body.values;
  if (typeof worker !== "string" || worker === "" || worker.length > TEXT_LENGTH_MAX) {
    return NOT_VALID("worker must be the name of the worker");
  }
  const refusal = await refusalFor(context, credentials, bucket, id);
  if (refusal !== undefined) return refusal;
  const ring = await context.keys.get();
  if ("unavailable" in ring) return respondFailure(ring);
  const work = await context.subscriptions.claim(id, worker);
  if ("refused" in work && work.refused === "invalid_subscription") {
    return NOT_VALID("workers of this subscription get webhooks and can't claim it");
  }
  if (!("streams" in work)) return respondRefusal(work);
  return respondJson(200, claimOf(ring, "claim", bucket, work));
}

/** Builds the response body for a claim, with the worker's token and streams. */
function claimOf(ring: KeyRing, purpose: TokenPurpose, bucket: string, work: Work) {
  const { subscription, turn } = work;
  const { id, version, generation, wakeId, settings } = subscription;
  const lease = leaseOf(subscription);
  const token = { purpose, subscription: id, incarnation: String(version), generation };
  return {
    wake_id: wakeId,
    generation,
    token: writeToken(ring, { ...token, lease: lease && { ...lease, turn } }),
    ...streamsOf(bucket, work),
    lease_ttl_ms: settings.leaseMs,
  };
}

/** POST …/ack and …/callback: saves what was processed, and ends the lease if all is done. */
export function acknowledge(purpose: TokenPurpose) {
  return async (
    context: SubscriptionsContext,
    exchange: Exchange,
    { bucket, key: id }: Route,
  ): Promise<Reply> => {
    const found = await readWake(context, exchange.request, id, purpose);
    if ("status" in found) return found;
    exchange.noteBody(found.values);
    const acks = parseAcks(bucket, found.values["acks"]);
    if (typeof acks === "string") return NOT_VALID(acks);
    const isDone = found.values["done"] ?? false;
    if (typeof isDone !== "boolean") return NOT_VALID("done must be true or false");
    const { wake, lease, values } = found;
    if (lease !== undefined) {
      return await acknowledgeOne(context, purpose, bucket, id, lease, acks, isDone, values);
    }
    const result = await context.subscriptions.acknowledge(id, wake, acks, isDone);
    if (!("hasMore" in result)) return respondRefusal(result);
    return respondJson(200, { ok: true, next_wake: result.hasMore });
  };
}

/** Acknowledges one lease of a subscription with `concurrency`, and can claim the next stream. */
async function acknowledgeOne(
  { subscriptions, keys }: SubscriptionsContext,
  purpose: TokenPurpose,
  bucket: string,
  id: string,
  lease: LeaseReference,
  acks: readonly Acknowledged[],
  isDone: boolean,
  values: Values,
): Promise<Reply> {
  const { next: wantsNext = false, begun = false } = values;
  if (typeof wantsNext !== "boolean") return NOT_VALID("next must be true or false");
  if (typeof begun !== "boolean") return NOT_VALID("begun must be true or false");
  const failed = parseFailure(values["failed"]);
  if (typeof failed === "string") return NOT_VALID(failed);
  if (!isDone && (wantsNext || failed !== undefined)) {
    return NOT_VALID("next and failed need done");
  }
  const ring = wantsNext ? await keys.get() : undefined;
  if (ring !== undefined && "unavailable" in ring) return respondFailure(ring);
  const result = isDone
    ? await subscriptions.leases.finish(id, lease, acks, failed ?? { as: "done" }, wantsNext)
    : await subscriptions.leases.heartbeat(id, lease, acks, begun);
  if (!("hasMore" in result)) return respondRefusal(result);
  const { hasMore, next, isLost } = result;
  return respondJson(200, {
    ok: true,
    next_wake: hasMore,
    ...(isLost && { given_up: true }),
    ...(ring && next && { next: claimOf(ring, purpose, bucket, next) }),
  });
}

/** Parses the `failed` field of an acknowledgement. Returns an error text if it is invalid. */
function parseFailure(value: unknown): StreamReturn | undefined | string {
  if (value === undefined) return undefined;
  const { error = "", end_offset: end } = (value ?? {}) as Values;
  if (typeof error !== "string") return "failed.error must be a text";
  const until = typeof end === "string" ? parseOffset(parseEventId(end).offset) : undefined;
  if (end !== undefined && typeof until !== "number") return "failed.end_offset must be an offset";
  const decision = parseDecision((value ?? {}) as Values);
  if (typeof decision === "string") return decision;
  return {
    as: "failed",
    error: error.slice(0, TEXT_LENGTH_MAX).toWellFormed(),
    ...(typeof until === "number" && { until }),
    ...decision,
  };
}

/** Parses the retry options in `failed`. Returns an error text if they are invalid. */
function parseDecision(
  { retry_after_ms: ms, counts = true, give_up: givesUp = false }: Values,
): Pick<StreamReturn, "pauseMs" | "isUncounted" | "givesUp"> | string {
  if (typeof counts !== "boolean") return "failed.counts must be true or false";
  if (typeof givesUp !== "boolean") return "failed.give_up must be true or false";
  if (ms === undefined) {
    return counts ? givesUp ? { givesUp } : {} : "failed.counts needs failed.retry_after_ms";
  }
  if (typeof ms !== "number" || ms < 0) return "failed.retry_after_ms must be a number from 0";
  if (givesUp) return "failed can have retry_after_ms or give_up, but not both";
  const pauseMs = Math.min(Math.max(Math.ceil(ms), PAUSE_MS.min), PAUSE_MS.max);
  return counts ? { pauseMs } : { pauseMs, isUncounted: true };
}

/** POST …/release: ends the lease. */
export async function release(
  context: SubscriptionsContext,
  { request }: Exchange,
  { key: id }: Route,
): Promise<Reply> {
  const found = await readWake(context, request, id, "claim");
  if ("status" in found) return found;
  const { wake, lease } = found;
  const result = lease === undefined
    ? await context.subscriptions.acknowledge(id, wake, [], true)
    : await context.subscriptions.leases.finish(id, lease, [], { as: "done" });
  return "hasMore" in result ? respond(204, {}) : respondRefusal(result);
}

function parseAcks(bucket: string, value: unknown): Acknowledged[] | string {
  if (value === undefined) return [];
  if (!Array.isArray(value) || value.length > STREAMS_PER_WAKE_MAX) {
    return `acks must be a list of up to ${STREAMS_PER_WAKE_MAX} streams and offsets`;
  }
  const acks: Acknowledged[] = [];
  for (const ack of value as (Values | null)[]) {
    const { stream, offset } = ack ?? {};
    const key = typeof stream === "string" ? streamKeyOf(bucket, trimmed(stream)) : undefined;
    const position = typeof offset === "string"
      ? parseOffset(parseEventId(offset).offset)
      : undefined;
    if (key === undefined || position === undefined || position === "now") {
      return "each of the acks needs a stream and an offset";
    }
    if (position !== "start") acks.push({ key, offset: position });
  }
  return acks;
}

/**
 * Checks a worker's token and parses its request. Returns the body's fields, and which wake (notice
 * of new events) or lease the request refers to.
 */
async function readWake(
  context: SubscriptionsContext,
  request: HttpRequest,
  id: string,
  purpose: TokenPurpose,
): Promise<
  | { readonly wake: Wake; readonly lease?: LeaseReference | undefined; readonly values: Values }
  | Reply
> {
  // Check the token before parsing the body, because these requests are not rate-limited.
  const token = await tokenOf(context, request);
  if (token !== undefined && "unavailable" in token) return respondFailure(token);
  if (token === undefined || token.purpose !== purpose || token.subscription !== id) {
    return refuse("unauthorized", `send the ${purpose} token as Authorization: Bearer TOKEN`);
  }
  const body = await readJson(context, request);
  if ("status" in body) return body;
  const { wake_id: wakeId, generation } = body.values;
  if (typeof wakeId !== "string" || typeof generation !== "number") {
    return NOT_VALID("wake_id and generation are required");
  }
  const { lease, incarnation } = token;
  const isOther = generation !== token.generation || wakeId.length > TEXT_LENGTH_MAX ||
    (lease !== undefined && lease.wakeId !== wakeId);
  if (isOther) return refuse("subscription_fenced");
  const wake = { wakeId, generation };
  const whole = lease && { ...wake, ...lease, version: Number(incarnation) };
  return { wake, lease: whole, values: body.values };
}

async function tokenOf(
  { keys, clock }: SubscriptionsContext,
  { headers }: HttpRequest,
): Promise<SubscriptionToken | Unavailable | undefined> {
  const [, text] = /^Bearer +(\S+)$/i.exec(headers.get("authorization") ?? "") ?? [];
  if (text === undefined) return undefined;
  const ring = await keys.get();
  if ("unavailable" in ring) return ring;
  const token = readToken(ring, text, clock.wallMs());
  if (token !== undefined) return token;
  // The cached keys didn't verify the token. Fetch the keys again and retry, because another node
  // may have signed it with a new key.
  const whole = await keys.get(true);
  return "unavailable" in whole ? whole : readToken(whole, text, clock.wallMs());
}
