import { useRef } from "preact/hooks";
import { type FoldFacts, readFold } from "../api/folds.ts";
import { readSaved, type SavedState } from "../api/snapshots.ts";
import type { StreamFacts, StreamName } from "../api/streams.ts";
import { PREVIEW_BYTES } from "../messages/preview.ts";
import { useLoaded } from "../ui/loaded.ts";
import type { StreamStatus } from "./stream_status.ts";

/** How often to ask about a fold or a checkpoint, and how often if the stream has none. */
const PRESENT_MS = 2000;
const ABSENT_MS = 5000;

/** What a stream has besides its messages. Each is undefined if it is absent or not yet loaded. */
export interface Contents {
  readonly facts: StreamFacts;
  /** With enough content for a row. */
  readonly snapshot: SavedState | undefined;
  /** Without content. */
  readonly checkpoint: SavedState | undefined;
  readonly fold: FoldFacts | undefined;
}

/** Keeps a stream's contents up to date. Returns undefined until its facts are loaded. */
export function useContents(
  name: StreamName,
  { facts, isGone }: StreamStatus,
): Contents | undefined {
  const inputs = [name.bucket, name.stream, facts?.incarnation, isGone];
  const exists = facts !== undefined && !isGone;
  const offset = exists ? facts.snapshot : null;
  const { value: snapshot } = useLoaded(
    async (signal) =>
      offset === null ? undefined : await readSaved(name, "snapshot", PREVIEW_BYTES, signal),
    [...inputs, offset === null],
    { version: offset },
  );
  const checkpoint = usePolled(
    exists,
    inputs,
    (signal) => readSaved(name, "checkpoint", 0, signal),
  );
  const fold = usePolled(exists, inputs, (signal) => readFold(name, signal));
  return facts && { facts, snapshot, checkpoint, fold };
}

/** Loads something that can come, change and go while the stream's facts stay the same. */
function usePolled<T>(
  exists: boolean,
  inputs: readonly unknown[],
  load: (signal: AbortSignal) => Promise<T | undefined>,
): T | undefined {
  const isPresent = useRef(false);
  const { value } = useLoaded(
    async (signal) => {
      const value = exists ? await load(signal) : undefined;
      if (!signal.aborted) isPresent.current = value !== undefined;
      return value;
    },
    inputs,
    { everyMs: isPresent.current ? PRESENT_MS : ABSENT_MS },
  );
  return value;
}
