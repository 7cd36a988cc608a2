/**
 * Reads a dead-letter stream in pages, and asks the groups of the events for the state of each letter.
 *
 * @module
 */

import { isUnavailable, joinSlices, type Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import {
  bucketOf,
  type DeadLetter,
  type DeadLetterList,
  formatOffset,
  parseOffset,
  streamKeyOf,
} from "../../protocol/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import {
  type LetterEvent,
  type LetterFailure,
  type LetterLocation,
  type LetterState,
  offsetAt,
} from "../../stream/mod.ts";
import { retryWhile } from "../routing/retry.ts";
import type { Streams } from "../streams/streams.ts";
import { type LetterRange, readTimes } from "./letter_times.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** How much of the dead-letter stream one request reads. */
const READ_BYTES = 256 * 1024;
/**
 * Validates the incarnation in a dead letter. Every real one matches, but a forged one could be
 * too large for a command.
 */
const INCARNATION = /^[ -~]{0,256}$/;

/** Dependencies for reading and changing dead letters. */
export interface LetterAccess {
  readonly access: GroupAccess;
  readonly clock: Clock;
  readonly streams: Pick<Streams, "read" | "findGroup" | "beginRangeRead">;
  readonly subscriptions: Pick<Subscriptions, "find">;
}

/** A dead letter in two forms: `event` for the event's group, and `json` for clients. */
export interface Letter {
  readonly event: LetterEvent;
  readonly json: Omit<DeadLetter, "status" | "retryable" | "discarded" | "failed_at">;
  /** Its index among the messages of its page. */
  readonly index: number;
}

/** One page of a subscription's dead letters, read from its dead-letter stream. */
export interface LetterPage {
  /** The subscription's version. */
  readonly version: number;
  readonly letters: readonly Letter[];
  readonly range: LetterRange;
  readonly end: LetterLocation;
  readonly more: boolean;
}

/** The dead letters whose original events are stored in one group. */
export interface GroupLetters {
  readonly group: number;
  readonly letters: readonly Letter[];
  readonly states: readonly LetterState[];
  /** The events with their current incarnations and offsets, which a restore or copy changes. */
  readonly events: readonly LetterEvent[];
  readonly discarded?: readonly boolean[] | undefined;
  readonly failures?: readonly LetterFailure[] | undefined;
}

/**
 * Why a page of dead letters can't be read. `invalid_subscription` means that the subscription
 * has no dead-letter stream.
 */
export type PageRefusal =
  | { readonly refused: "subscription_not_found" | "invalid_subscription" | "stream_not_found" }
  | { readonly refused: "offset_not_boundary" }
  | Unavailable;

/**
 * Lists the letters of a page with their status.
 *
 * @param id of the subscription, with its bucket
 * @param from offset in its dead-letter stream
 */
export async function listLetters(
  context: LetterAccess,
  id: string,
  from: number | "start",
): Promise<DeadLetterList | PageRefusal> {
  const page = await readPage(context, id, from);
  if (!("letters" in page)) return page;
  const groups = await askGroups(context, id, page.letters);
  if (!Array.isArray(groups)) return groups;
  const times = page.letters.length > 0 ? await readTimes(context.streams, page.range) : [];
  const found = new Map(
    groups.flatMap(({ letters, states, events, discarded }) =>
      letters.map((letter, at) =>
        [letter, { state: states[at], event: events[at], isDiscarded: discarded?.[at] }] as const
      )
    ),
  );
  const retries = new Map(
    groups.flatMap(({ letters, failures = [] }) =>
      failures.map(({ index, error, atMs }) =>
        [letters[index], {
          retry_error: error,
          retry_failed_at: new Date(atMs).toISOString(),
        }] as const
      )
    ),
  );
  const letters = page.letters.map((letter): DeadLetter => {
    const { state = "gone", event: { incarnation, from, until } = letter.event, isDiscarded } =
      found.get(letter) ?? {};
    const place = { incarnation, offset: formatOffset(from), end_offset: formatOffset(until) };
    const status = state === "resolved" || state === "gone" ? "resolved" : "open";
    const failedMs = times[letter.index];
    return {
      ...letter.json,
      ...place,
      status,
      ...status === "resolved" && isDiscarded && { discarded: true },
      retryable: state === "open" || state === "resolved",
      failed_at: failedMs ? new Date(failedMs).toISOString() : null,
      ...status === "open" && retries.get(letter),
    };
  });
  return { letters, next_offset: formatOffset(page.end.offset), more: page.more };
}

/** Reads the page of dead letters at an offset, or the first page if that part is deleted. */
export async function readPage(
  { streams, subscriptions }: LetterAccess,
  id: string,
  from: number | "start",
): Promise<LetterPage | PageRefusal> {
  const found = await subscriptions.find(id, true);
  if (isUnavailable(found)) return found;
  if (found.subscription === undefined) return { refused: "subscription_not_found" };
  const { version, settings: { parallel } } = found.subscription;
  if (parallel?.deadLetters === undefined) return { refused: "invalid_subscription" };
  const request = { key: parallel.deadLetters, isOffset: true, maxBytes: READ_BYTES, touch: false };
  let result = await streams.read({ ...request, from });
  while ("refused" in result && result.refused === "offset_trimmed" && result.facts) {
    const earliest = offsetAt(result.facts.gaps, result.facts.earliest);
    if (earliest === from) break;
    from = earliest;
    result = await streams.read({ ...request, from });
  }
  if (isUnavailable(result)) return result;
  if (!("plan" in result)) {
    const { refused } = result;
    return { refused: refused === "offset_not_boundary" ? refused : "stream_not_found" };
  }
  const { from: start, next, messageEnd: end = next, slices, facts } = result.plan;
  // Dead letters are JSON and smaller than a page, so skip any message that isn't.
  const isOther = end > next || !facts.json;
  const text = isOther ? "" : new TextDecoder().decode(joinSlices(slices));
  return {
    version,
    letters: lettersIn(id, JSON.parse(`[${text.slice(0, -1)}]`)),
    range: { key: request.key, incarnation: facts.incarnation, part: { from: start, to: end } },
    end: { incarnation: facts.incarnation, offset: offsetAt(facts.gaps, end) },
    more: end < facts.tail,
  };
}

/** Asks groups for the states of dead letters. Omits those whose event's stream is gone. */
export async function askGroups(
  context: LetterAccess,
  id: string,
  letters: readonly Letter[],
): Promise<GroupLetters[] | Unavailable> {
  const byGroup = new Map<number, Letter[]>();
  for (const [key, own] of Map.groupBy(letters, ({ event }) => event.key)) {
    const group = await context.streams.findGroup(key);
    if (typeof group === "object") return group;
    if (group === undefined) continue;
    const others = byGroup.get(group);
    if (others === undefined) byGroup.set(group, own);
    else others.push(...own);
  }
  const results = await Promise.all(
    Array.from(byGroup, ([group, own]) => askGroup(context, id, group, own)),
  );
  return results.find(isUnavailable) ?? results.filter((result) => "states" in result);
}

async function askGroup(
  { access, clock }: LetterAccess,
  id: string,
  group: number,
  letters: readonly Letter[],
): Promise<GroupLetters | Unavailable> {
  const question = { id, limit: 0, letters: letters.map(({ event }) => event) };
  // A dead letter is appended just before the `give_up` command records it in the group. Wait for
  // that command, or a request to retry the event would skip the letter.
  const result = await retryWhile(
    clock,
    async () => await access.ask(group, "linked", question),
    (found) => !isUnavailable(found) && found.letters?.states.includes("giving_up") === true,
  );
  if (isUnavailable(result)) return result;
  if (result.letters === undefined) {
    throw new Error("invariant: a group reports the letters asked for");
  }
  const { states, events, discarded, failures } = result.letters;
  return { group, letters, states, events, discarded, failures };
}

/**
 * Parses a subscription's dead letters. Skips invalid messages, because any client can write to
 * the dead-letter stream.
 */
function lettersIn(id: string, messages: readonly unknown[]): Letter[] {
  const bucket = bucketOf(id), name = id.slice(bucket.length + 1);
  return messages.flatMap((message, index): Letter[] => {
    const { subscription, stream, incarnation, offset, end_offset, ...rest } = Object(message);
    const hasTexts = [stream, incarnation, offset, end_offset]
      .every((value) => typeof value === "string" && value.isWellFormed());
    if (subscription !== name || !hasTexts || !INCARNATION.test(incarnation)) return [];
    const key = streamKeyOf(bucket, stream);
    const from = parseOffset(offset), until = parseOffset(end_offset);
    if (key === undefined || typeof from !== "number" || typeof until !== "number") return [];
    const json = {
      // This must match the event id that clients compute for their workers' handlers.
      id: typeof rest.id === "string" ? rest.id : `${incarnation}.${from.toString(36)}`,
      ...{ stream, incarnation, offset: formatOffset(from), end_offset: formatOffset(until) },
      attempts: Number.isSafeInteger(rest.attempts) ? Math.max(0, rest.attempts) : 0,
      error: typeof rest.error === "string" ? rest.error : "",
    };
    const event = { key, incarnation, from, until, isTracked: rest.tracked === true };
    return [{ event, json, index }];
  });
}
