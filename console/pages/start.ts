import { useEffect, useState } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import { readFacts, type StreamFacts, type StreamName } from "../api/streams.ts";
import { findMessage } from "../messages/boundary.ts";
import type { FeedStart } from "../messages/feed.ts";
import { goTo, route } from "../route.ts";

/** Another start than the requested one, and why. */
interface Move {
  readonly to: FeedStart;
  readonly note: string;
}

/**
 * Starts at another offset if no message starts at the requested one.
 *
 * @returns a sentence for the user
 */
export function useStart(
  name: StreamName,
  from: FeedStart,
  facts: StreamFacts | undefined,
  error: Error | undefined,
): string | undefined {
  const [moved, setMoved] = useState<Move>();
  const isWithin = error instanceof UrsulaError && error.code === "offset_not_boundary";
  useEffect(() => {
    if (moved?.to !== from) setMoved(undefined);
    if (typeof from !== "number" || facts === undefined) return;
    if (from < facts.tail && !isWithin) return;
    const abort = new AbortController();
    findMove(name, from, isWithin, abort.signal).then((move) => {
      if (move === undefined || abort.signal.aborted || route.value.page !== "stream") return;
      setMoved(move);
      goTo({ ...route.value, from: move.to }, true);
    }).catch(() => {
      // The list shows the error.
    });
    return () => abort.abort();
  }, [from, facts === undefined, isWithin]);
  return moved?.to === from ? moved.note : undefined;
}

async function findMove(
  name: StreamName,
  from: number,
  isWithin: boolean,
  signal: AbortSignal,
): Promise<Move | undefined> {
  // The stream may have grown since the page last asked.
  const { earliest, tail } = await readFacts(name, signal);
  if (from >= tail) {
    const shown = tail > earliest ? " These are its newest messages." : "";
    return { to: "newest", note: `The stream ends at ${tail}.${shown}` };
  }
  const to = isWithin ? await findMessage(name, from, tail, signal) : undefined;
  if (to !== undefined) return { to, note: `${from} is in the middle of the message at ${to}.` };
}
