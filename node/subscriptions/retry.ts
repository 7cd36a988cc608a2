import { joinSlices, type Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import {
  bucketOf,
  type EventsRetried,
  formatOffset,
  parseOffset,
  streamKeyOf,
} from "../../protocol/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { offsetAt, type StreamKey } from "../../stream/mod.ts";
import { isUnavailable } from "../routing/cluster.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import type { Streams } from "../streams/streams.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** How much of the stream for failures one request reads. */
const READ_BYTES = 256 * 1024;

/** What is needed to retry events. */
export interface Retrying {
  readonly access: GroupAccess;
  readonly clock: Clock;
  readonly streams: Pick<Streams, "read" | "findGroup">;
  readonly subscriptions: Pick<Subscriptions, "find">;
}

/** An event that was given up. */
interface Letter {
  readonly key: StreamKey;
  readonly incarnation: string;
  readonly from: number;
  readonly until: number;
}

type RetryRefusal =
  | { readonly refused: "subscription_not_found" | "invalid_subscription" | "stream_not_found" }
  | Unavailable;

/**
 * Lets workers process events once more that were given up.
 *
 * @param id of the subscription, with its bucket
 * @param from offset in its stream for failures
 */
export async function retryEvents(
  { access, clock, streams, subscriptions }: Retrying,
  id: string,
  from: number | "start",
): Promise<EventsRetried | RetryRefusal> {
  const found = await subscriptions.find(id, true);
  if (isUnavailable(found)) return found;
  const { subscription } = found;
  if (subscription === undefined) return { refused: "subscription_not_found" };
  const { version, settings: { parallel } } = subscription;
  if (parallel?.deadLetters === undefined) return { refused: "invalid_subscription" };
  const request = { key: parallel.deadLetters, from, isOffset: true, maxBytes: READ_BYTES };
  const result = await streams.read({ ...request, touch: false });
  if (!("plan" in result)) return isUnavailable(result) ? result : { refused: "stream_not_found" };
  const { next, messageEnd: end = next, slices, facts } = result.plan;
  // The server's own messages are short.
  const isOther = end > next;
  const text = isOther ? "" : new TextDecoder().decode(joinSlices(slices));
  const letters = lettersIn(id, JSON.parse(`[${text.slice(0, -1)}]`));
  const groups = new Map<number, Letter[]>();
  for (const letter of letters) {
    const group = await streams.findGroup(letter.key);
    if (typeof group === "object") return group;
    if (group === undefined) continue;
    const others = groups.get(group);
    if (others === undefined) groups.set(group, [letter]);
    else others.push(letter);
  }
  let events = 0;
  for (const [group, letters] of groups) {
    const retry = { type: "retry", id, version, events: letters } as const;
    const outcome = await submitUntilKnown(access, clock, group, retry);
    if (isUnavailable(outcome)) return outcome;
    if ("ok" in outcome && outcome.ok === "acked") {
      events += letters.length - outcome.missing.length;
    }
  }
  return {
    events,
    gone: letters.length - events,
    next_offset: formatOffset(offsetAt(facts.gaps, end)),
    more: end < facts.tail,
  };
}

/** The events of a subscription. Anybody can write to the stream for failures. */
function lettersIn(id: string, messages: readonly unknown[]): Letter[] {
  const bucket = bucketOf(id), name = id.slice(bucket.length + 1);
  return messages.flatMap((message) => {
    const { subscription, stream, incarnation, offset, end_offset } = Object(message);
    if (subscription !== name || typeof incarnation !== "string") return [];
    const key = streamKeyOf(bucket, `${stream}`);
    const from = parseOffset(`${offset}`), until = parseOffset(`${end_offset}`);
    if (key === undefined || typeof from !== "number" || typeof until !== "number") return [];
    return [{ key, incarnation, from, until }];
  });
}
