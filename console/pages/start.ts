import { useEffect, useState } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import type { StreamName } from "../api/streams.ts";
import { findMessage } from "../messages/boundary.ts";
import type { FeedStart } from "../messages/feed.ts";
import { goTo, route } from "../route.ts";

/**
 * Starts at another offset if no message starts at the requested one.
 *
 * @param tail the end of the stream, when it is known
 * @returns a sentence for the user
 */
export function useStart(
  name: StreamName,
  from: FeedStart,
  tail: number | undefined,
  error: Error | undefined,
): string | undefined {
  const [moved, setMoved] = useState<{ readonly to: FeedStart; readonly note: string }>();
  const isWithin = error instanceof UrsulaError && error.code === "offset_not_boundary";
  useEffect(() => {
    if (typeof from !== "number" || tail === undefined) return;
    const move = (to: FeedStart, note: string) => {
      setMoved({ to, note });
      const find = "find" in route.value ? route.value.find : undefined;
      goTo({ page: "stream", ...name, from: to, find }, true);
    };
    if (from > tail) {
      return move("newest", `The stream ends at ${tail}. These are its newest messages.`);
    }
    if (!isWithin) return;
    const abort = new AbortController();
    findMessage(name, from, tail, abort.signal).then((first) => {
      if (first !== undefined) move(first, `${from} is in the middle of the message at ${first}.`);
    }).catch(() => {
      // The list shows the error.
    });
    return () => abort.abort();
  }, [from, tail === undefined, isWithin]);
  return moved?.to === from ? moved.note : undefined;
}
