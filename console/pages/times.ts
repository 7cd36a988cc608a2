import { useEffect, useRef, useState } from "preact/hooks";
import { readTimes, type StreamName } from "../api/streams.ts";
import type { Message } from "../messages/message.ts";

/** How often to ask while somebody scrolls, and for how many messages at most. */
const SCROLLING_MS = 200;
const ASKED_MAX = 100;
/** The time of a larger message isn't shown, because the message would be loaded once more. */
const MESSAGE_BYTES_MAX = 256 * 1024;

/** When messages were appended, by their offsets, in ms since the Unix epoch. */
export type Times = ReadonlyMap<number, number>;

/** Consecutive messages. */
interface MessageRange {
  count: number;
  /** The offset after the last one. */
  end: number;
}

/**
 * Reads when visible messages were appended. Only a few kinds of responses have times, so lists are
 * loaded without.
 *
 * @param incarnation undefined until it is known
 */
export function useTimes(
  name: StreamName,
  incarnation: string | undefined,
  isJson: boolean,
): { readonly times: Times; readonly want: (messages: readonly Message[]) => void } {
  const [times, setTimes] = useState<Times>(new Map());
  const asked = useRef(new Set<number>());
  const wanted = useRef<readonly Message[]>([]);
  const timer = useRef<ReturnType<typeof setTimeout> | undefined>(undefined);
  const stop = useRef(new AbortController());
  useEffect(() => {
    stop.current = new AbortController();
    asked.current = new Set();
    setTimes(new Map());
    want([]);
    return () => {
      clearTimeout(timer.current);
      timer.current = undefined;
      stop.current.abort();
    };
  }, [incarnation]);

  const load = () => {
    timer.current = undefined;
    const { signal } = stop.current;
    const missing = [...new Set(wanted.current)].filter(({ offset, bytes }) =>
      !asked.current.has(offset) && bytes.length <= MESSAGE_BYTES_MAX
    );
    wanted.current = [];
    for (const { offset } of missing) asked.current.add(offset);
    for (const { count, end } of rangesOf(missing, isJson)) {
      readTimes(name, { last: count, until: end, incarnation, signal })
        .then((found) => setTimes((before) => new Map([...before, ...found])))
        .catch(() => {
          // The list also works without times.
        });
    }
  };
  const latest = useRef(load);
  latest.current = load;
  const want = (messages: readonly Message[]) => {
    wanted.current = [...wanted.current, ...messages].slice(-ASKED_MAX);
    if (incarnation !== undefined) {
      timer.current ??= setTimeout(() => latest.current(), SCROLLING_MS);
    }
  };
  return { times, want };
}

function rangesOf(messages: readonly Message[], isJson: boolean): readonly MessageRange[] {
  const ranges: MessageRange[] = [];
  for (const { offset, bytes } of messages) {
    // The server stores a comma after each JSON message.
    const end = offset + bytes.length + Number(isJson);
    const range = ranges.at(-1);
    if (range?.end !== offset) ranges.push({ count: 1, end });
    else Object.assign(range, { count: range.count + 1, end });
  }
  return ranges;
}
