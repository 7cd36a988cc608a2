/**
 * Refuses settings that would lose open dead letters. The letters are in the groups of their events,
 * so the home group can't check this when it applies the change.
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import { listLetters } from "../../node/subscriptions/letter_pages.ts";
import { parseOffset } from "../../protocol/mod.ts";
import type { SubscriptionView } from "../../stream/mod.ts";
import { type Reply, respondFailure } from "../reply.ts";
import type { SubscriptionsContext } from "./context.ts";
import { refuse, respondRefusal } from "./requests.ts";

/** With a lower limit of streams, groups don't count. */
const COUNTING_LIMIT = 2;
const WITHOUT_STREAM = "turning concurrency off would lose open dead letters; set their " +
  "dead_letter_stream again, and discard or retry them";

/**
 * Returns an error response if letters are open, and the next settings have another dead-letter
 * stream or no `concurrency`. Only removing the stream keeps them open.
 */
export async function refuseLosingLetters(
  context: SubscriptionsContext,
  { id, settings: { parallel } }: SubscriptionView,
  next: SubscriptionView["settings"]["parallel"],
): Promise<Reply | undefined> {
  const from = parallel?.deadLetters, to = next?.deadLetters;
  const switches = from !== undefined && to !== undefined && from !== to;
  if (!switches && (parallel === undefined || next !== undefined)) return undefined;
  const found = await context.subscriptions.get(id, COUNTING_LIMIT);
  if (!("streams" in found)) return respondRefusal(found);
  if (found.openLetters === 0) return undefined;
  // The count includes the letters of a deleted or earlier stream, which this one can't resolve.
  const isLoss = !switches || await listsOpenLetter(context, id);
  if (typeof isLoss === "object") return respondFailure(isLoss);
  if (!isLoss) return undefined;
  return refuse("dead_letters_open", from === undefined ? WITHOUT_STREAM : undefined);
}

async function listsOpenLetter(
  context: SubscriptionsContext,
  id: string,
): Promise<boolean | Unavailable> {
  for (let from: number | "start" = "start";;) {
    const page = await listLetters(context, id, from);
    if (!("letters" in page)) return "unavailable" in page && page;
    if (page.letters.some(({ status }) => status === "open")) return true;
    if (!page.more) return false;
    from = Number(parseOffset(page.next_offset));
  }
}
