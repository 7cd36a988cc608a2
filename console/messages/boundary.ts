import { measureRead } from "../api/causes.ts";
import { type StreamName, streamPath } from "../api/streams.ts";

/** How much data the server searches per request, and the maximum number of requests. */
const STEP_BYTES = 4 * 1024 * 1024;
const STEPS_MAX = 64;

/**
 * Returns the start of the message that contains an offset. Searches backwards from the end of the
 * stream.
 *
 * @param tail the end of the stream
 * @returns undefined if it is too far from the end
 */
export async function findMessage(
  name: StreamName,
  offset: number,
  tail: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  let first = tail;
  for (let steps = 0; first > offset && steps < STEPS_MAX; steps++) {
    const query = new URLSearchParams({
      last: String(Number.MAX_SAFE_INTEGER),
      until: String(first),
      // A larger message is returned completely.
      max_bytes: String(Math.min(first - offset, STEP_BYTES)),
    });
    const headers = await measureRead(`${streamPath(name)}?${query}`, signal);
    first = Number(headers.get("stream-first-offset"));
  }
  return first > offset ? undefined : first;
}
