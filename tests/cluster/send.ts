/**
 * Requests to a cluster, as patient as clients are: a node can answer 503 for some seconds after a start,
 * a recovery or a change of leaders, and on a busy machine at any time. If the leader gets no CPU for
 * two seconds, the others close their connections to it, and answer 424 to what they have forwarded.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Answer, type RequestParts, send as sendOnce } from "../http/client.ts";
import { pause } from "../http/expect.ts";
import { EventReader } from "../http/sse.ts";

/** Longer than any change of leaders, also on a busy machine. */
const PATIENCE_MS = 30_000;
const RETRY_MS = 100;

/**
 * Sends a request and reads the whole response. Repeats it after a 503, and unless it is a POST, after
 * a 424. If it then finds that the earlier attempt has worked, it returns the status of that one.
 */
export async function send(url: string, method: string, parts: RequestParts = {}): Promise<Answer> {
  let mayBeApplied = false;
  const answer = await patiently(() => sendOnce(url, method, parts), ({ status, text }) => {
    const repeats = status === 503 || (status === 424 && method !== "POST");
    mayBeApplied ||= repeats && text.includes('"outcome_unknown"');
    return repeats;
  });
  if (!mayBeApplied) return answer;
  if (method === "PUT" && answer.status === 200) return { ...answer, status: 201 };
  if (method === "DELETE" && answer.status === 404) return { ...answer, status: 204 };
  return answer;
}

/** Appends exactly once. Without its own producer, it couldn't be repeated if the outcome is unknown. */
export async function append(url: string, { headers, body }: RequestParts): Promise<Answer> {
  const own = { "producer-id": crypto.randomUUID(), "producer-epoch": "0", "producer-seq": "0" };
  const answer = await send(url, "POST", { headers: { ...own, ...headers }, body });
  assert.ok(answer.status === 200 || answer.status === 204, `${answer.status} ${answer.text}`);
  return answer;
}

/** Opens a live read. Repeats it after a 503. */
export function openEvents(url: string): Promise<EventReader> {
  return patiently(() => EventReader.open(url), ({ response }) => response.status === 503);
}

async function patiently<T>(ask: () => Promise<T>, repeats: (answer: T) => boolean): Promise<T> {
  const deadline = performance.now() + PATIENCE_MS;
  for (;;) {
    const answer = await ask();
    if (!repeats(answer) || performance.now() > deadline) return answer;
    if (answer instanceof EventReader) await answer[Symbol.asyncDispose]();
    await pause(RETRY_MS);
  }
}
