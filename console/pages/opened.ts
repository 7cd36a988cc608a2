import { useRef } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import { readBetween, readFrom, type StreamName } from "../api/streams.ts";
import type { FeedState } from "../messages/feed.ts";
import type { Message } from "../messages/message.ts";
import type { SidePanel } from "../route.ts";
import { useLoaded } from "../ui/loaded.ts";

const NO_MESSAGE = "The stream has no message at this offset";

/** The message next to the list. */
export interface Opened {
  /** Undefined until it is loaded. */
  readonly message: Message | undefined;
  readonly error: Error | undefined;
  /** Its number in the list, if it is there. */
  readonly number: number | undefined;
  /** Whether it exists, but has never been in the list, as after a link to an old message. */
  readonly isElsewhere: boolean;
}

/** Returns the message at the offset in the URL, or undefined without an offset. */
export function useOpened(
  name: StreamName,
  beside: SidePanel | undefined,
  { messages, firstNumber, isLoading }: FeedState,
): Opened | undefined {
  // It stays open even if it was removed from the list.
  const last = useRef<Message | undefined>(undefined);
  const listed = useRef<number | undefined>(undefined);
  const offset = typeof beside === "number" ? beside : undefined;
  const index = offset === undefined ? undefined : indexOf(messages, offset);
  const isKnown = index !== undefined || last.current?.offset === offset;
  const { value, error } = useLoaded(
    (signal) => offset === undefined ? Promise.resolve(undefined) : readAt(name, offset, signal),
    [name.bucket, name.stream, isKnown ? undefined : offset],
  );
  if (offset === undefined) return undefined;
  if (index !== undefined) last.current = messages[index];
  else if (value?.offset === offset) last.current = value;
  const message = last.current?.offset === offset ? last.current : undefined;
  if (index !== undefined) listed.current = offset;
  const number = index === undefined ? undefined : firstNumber + index;
  const isElsewhere = message !== undefined && !isLoading && listed.current !== offset;
  return { message, error, number, isElsewhere };
}

/** Returns the index of the message at an offset in a sorted list. */
function indexOf(messages: readonly Message[], offset: number): number | undefined {
  let from = 0;
  let to = messages.length;
  while (from < to) {
    const middle = (from + to) >> 1;
    if ((messages[middle]?.offset ?? 0) < offset) from = middle + 1;
    else to = middle;
  }
  return messages[from]?.offset === offset ? from : undefined;
}

async function readAt(
  name: StreamName,
  offset: number,
  signal: AbortSignal,
): Promise<Message> {
  const { isSplit, messages, next } = await readFrom(name, { offset, max_bytes: 1 }, signal)
    .catch((reason) => {
      // A link can have any offset, so this doesn't show that the server has lost messages.
      const isBeyond = reason instanceof UrsulaError && reason.code === "offset_beyond_tail";
      throw isBeyond ? new Error(NO_MESSAGE) : reason;
    });
  const found = isSplit ? messages : await readBetween(name, offset, next, {}, signal);
  if (found[0] === undefined) throw new Error(NO_MESSAGE);
  return found[0];
}
