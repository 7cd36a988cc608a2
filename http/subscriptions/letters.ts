/**
 * Lists, retries and discards dead letters.
 *
 * @module
 */

import { listLetters } from "../../node/subscriptions/letter_pages.ts";
import { changeLetter, type LetterRefusal, retryEvents } from "../../node/subscriptions/retry.ts";
import {
  type DeadLetterList,
  type EventsRetried,
  parseEventId,
  parseOffset,
  type Query,
  type Route,
} from "../../protocol/mod.ts";
import { respondForbidden } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondFailure, respondJson } from "../reply.ts";
import type { SubscriptionsContext } from "./context.ts";
import { NOT_VALID, readJson, refuse } from "./requests.ts";
import { refusalFor } from "./permissions.ts";

const INVALID_FROM = "from must be an offset in the dead_letter_stream";

/** The error message for a request to retry all letters that names one. */
export const RETRIES_ALL = "retry runs all open dead letters: for one, use retry-one";

/** Error messages for dead-letter requests, by code, where the default ones would mislead. */
export const LETTER_MESSAGES: Readonly<Record<string, string>> = {
  invalid_subscription: "the subscription has no dead_letter_stream",
  subscription_claimed: "a worker has this event, or is about to get it: discard it if it fails",
};

/** GET …/failed: lists the dead letters (events that workers failed on), with their status. */
export async function failed(
  context: SubscriptionsContext,
  { credentials }: Exchange,
  { bucket, key: id }: Route,
  query: Query,
): Promise<Reply> {
  const from = parseFrom(query.from);
  if (from === undefined) return NOT_VALID(INVALID_FROM);
  const refusal = await refusalFor(context, credentials, bucket, id);
  if (refusal !== undefined) return refusal;
  const found = await context.subscriptions.find(id, true);
  if ("unavailable" in found) return respondFailure(found);
  const key = found.subscription?.settings.parallel?.deadLetters;
  if (key !== undefined && credentials?.streams?.allow("read", key) === false) {
    const lack = { type: "permission", target: { stream: key, permissions: ["read"] } } as const;
    return respondForbidden("lacks the permission read for the dead_letter_stream", lack);
  }
  // Keep using the settings that were authorized above. Looking them up again could return
  // another dead-letter stream.
  const subscriptions = { find: () => Promise.resolve(found) };
  const { access, clock, streams } = context;
  return respondResult(await listLetters({ access, clock, streams, subscriptions }, id, from));
}

/** POST …/retry: makes dead-lettered events available to workers again. */
export async function retry(
  context: SubscriptionsContext,
  { request, credentials }: Exchange,
  { bucket, key: id }: Route,
): Promise<Reply> {
  const body = await readJson(context, request);
  if ("status" in body) return body;
  const from = parseFrom(body.values["from"]), { replay = false } = body.values;
  if (from === undefined) return NOT_VALID(INVALID_FROM);
  if ("id" in body.values) return NOT_VALID(RETRIES_ALL);
  if (typeof replay !== "boolean") return NOT_VALID("replay must be true or false");
  return await refusalFor(context, credentials, bucket, id) ??
    respondResult(await retryEvents(context, id, from, replay));
}

/**
 * POST …/retry-one and …/discard: delivers the event of one dead letter again, or resolves the
 * letter without that. The first isn't a field of …/retry, because a node that ignores the field
 * would retry all letters.
 */
export function changeOne(
  action: "retry" | "discard",
): (context: SubscriptionsContext, exchange: Exchange, route: Route) => Promise<Reply> {
  return async (context, { request, credentials }, { bucket, key: id }) => {
    const body = await readJson(context, request);
    if ("status" in body) return body;
    const from = parseFrom(body.values["from"]), { id: eventId } = body.values;
    if (from === undefined) return NOT_VALID(INVALID_FROM);
    if (typeof eventId !== "string") return NOT_VALID("id must be the id of an event");
    return await refusalFor(context, credentials, bucket, id) ??
      respondResult(await changeLetter(context, id, from, eventId, action));
  };
}

/**
 * Parses the offset at which to start reading dead letters. Returns undefined if it isn't valid.
 */
export function parseFrom(from: unknown = "-1"): number | "start" | undefined {
  const start = typeof from === "string" ? parseOffset(parseEventId(from).offset) : undefined;
  return start === "now" ? undefined : start;
}

function respondResult(result: DeadLetterList | EventsRetried | LetterRefusal): Reply {
  if ("unavailable" in result) return respondFailure(result);
  if ("refused" in result) return refuse(result.refused, LETTER_MESSAGES[result.refused]);
  return respondJson(200, result);
}
