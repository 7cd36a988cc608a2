/**
 * Retries or discards the dead letters of a page. The group of each event decides.
 *
 * @module
 */

import { isUnavailable, UNKNOWN } from "../../group/mod.ts";
import { type EventsRetried, formatOffset } from "../../protocol/mod.ts";
import { CHANGED_STATES, type LetterAction } from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import {
  askGroups,
  type LetterAccess,
  type LetterPage,
  type PageRefusal,
  readPage,
} from "./letter_pages.ts";

/**
 * Why dead letters can't be changed. `subscription_claimed` means that it is too late to discard
 * the event.
 */
export type LetterRefusal =
  | PageRefusal
  | { readonly refused: "subscription_claimed" };

/**
 * Lets workers process the events of open letters once more.
 *
 * @param id of the subscription, with its bucket
 * @param from offset in its dead-letter stream
 * @param isReplay includes resolved letters
 */
export async function retryEvents(
  context: LetterAccess,
  id: string,
  from: number | "start",
  isReplay: boolean = false,
): Promise<EventsRetried | LetterRefusal> {
  const page = await readPage(context, id, from);
  return "letters" in page ? await change(context, id, page, isReplay ? "replay" : "retry") : page;
}

/** Retries or discards the dead letter of one event, if it is in the page at `from`. */
export async function changeLetter(
  context: LetterAccess,
  id: string,
  from: number | "start",
  eventId: string,
  action: "retry" | "discard",
): Promise<EventsRetried | LetterRefusal> {
  const page = await readPage(context, id, from);
  if (!("letters" in page)) return page;
  const letters = page.letters.filter(({ json }) => json.id === eventId);
  return await change(context, id, { ...page, letters }, action);
}

async function change(
  context: LetterAccess,
  id: string,
  { version, letters: all, end: place, more }: LetterPage,
  action: LetterAction,
): Promise<EventsRetried | LetterRefusal> {
  const groups = await askGroups(context, id, all);
  if (!Array.isArray(groups)) return groups;
  let changed = 0, resolved = 0;
  for (const { group, letters, events: named, states } of groups) {
    // Except for a replay, skip dead letters that are already resolved. They are the majority
    // in a long history, and need no log entry.
    const events = named.filter((_, at) => action === "replay" || states[at] !== "resolved");
    resolved += letters.length - events.length;
    if (events.length === 0) continue;
    const command = { type: "change_letters", id, version, action, place, events } as const;
    const outcome = await submitUntilKnown(context.access, context.clock, group, command);
    if (isUnavailable(outcome)) return changed > 0 ? UNKNOWN : outcome;
    for (const state of "ok" in outcome && outcome.ok === "letters" ? outcome.states : []) {
      if (CHANGED_STATES[action].includes(state)) changed++;
      else if (state === "resolved") resolved++;
      else if (action === "discard" && state !== "gone") return { refused: "subscription_claimed" };
    }
  }
  return {
    events: changed,
    gone: all.length - changed - resolved,
    resolved,
    next_offset: formatOffset(place.offset),
    more,
  };
}
