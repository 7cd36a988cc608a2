import { useRef, useState } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import { readFacts, type StreamFacts, type StreamName } from "../api/streams.ts";
import { useLoaded } from "../ui/loaded.ts";

const FACTS_MS = 2000;
/** A deleted stream can be created again. */
const GONE_MS = 10_000;
/** A server that takes longer hangs, or waits for a quorum. */
const LATE_MS = 2000;

/** What is known about a stream, and what the user can do with it. */
export interface StreamStatus {
  /** Undefined until they are loaded. They stay after an error. */
  readonly facts: StreamFacts | undefined;
  readonly error: Error | undefined;
  readonly reload: () => void;
  /** Whether the server answers for the stream in time. Only a leader with a quorum does. */
  readonly isAvailable: boolean;
  /** Whether the stream doesn't exist, or no longer does. */
  readonly isGone: boolean;
  /** Whether the access token may not read the stream. */
  readonly isDenied: boolean;
  readonly isClosed: boolean;
  readonly canAppend: boolean;
}

/** Keeps the status of a stream up to date. */
export function useStreamStatus(name: StreamName): StreamStatus {
  const wasGone = useRef(false);
  const [isLate, setLate] = useState(false);
  const { value: facts, error, reload } = useLoaded(
    async (signal) => {
      const timer = setTimeout(() => setLate(true), LATE_MS);
      const facts = await readFacts(name, signal).finally(() => clearTimeout(timer));
      setLate(false);
      return facts;
    },
    [name.bucket, name.stream],
    { everyMs: wasGone.current ? GONE_MS : FACTS_MS },
  );
  const code = error instanceof UrsulaError ? error.status : undefined;
  const isGone = code === 404 || code === 410;
  wasGone.current = isGone;
  const isDenied = code === 403;
  const isClosed = facts?.isClosed ?? false;
  // A token can allow appends without reads.
  const canAppend = !isGone && !isClosed && (facts !== undefined || isDenied);
  const isAvailable = error === undefined && !isLate;
  return { facts, error, reload, isAvailable, isGone, isDenied, isClosed, canAppend };
}
