/**
 * Notices that somebody has closed or deleted a stream while its source is silent, such as a model that
 * thinks. While data flows, the next append fails anyway.
 *
 * @module
 */

import { abortable, raceWithTimeout } from "../abort.ts";
import type { Connection } from "../transport/connection.ts";
import { UrsulaError } from "../errors.ts";
import { pathsOf } from "../encoding/path.ts";
import { offsetOf } from "../transport/response.ts";
import { followerOf } from "../sharing/pools.ts";

/** What the watch needs to know of a source. */
export interface Activity {
  /** Set when the source has data, and cleared by the watch. */
  isActive: boolean;
  /** Called then. */
  onActive?: (() => void) | undefined;
}

/** After this time without data, a source counts as silent. Slow sources get more and more time. */
const SILENT_MS = 200;
const SILENT_MS_MAX = 800;
const POLL_MS = 20_000;

/**
 * Fails when somebody closes or deletes the stream. Silent sources share one live response, like
 * readers.
 */
export async function watchForStop(
  connection: Connection,
  name: string,
  activity: Activity,
  signal: AbortSignal,
): Promise<void> {
  const { send, collects } = connection;
  const { flat } = pathsOf(name);
  for (let silentMs = SILENT_MS;;) {
    do {
      activity.isActive = false;
      await raceWithTimeout(silentMs, [], signal);
    } while (activity.isActive);
    if (collects) {
      const head = await send(flat, { method: "HEAD", signal, retryMs: Infinity, collect: true })
        // Only the long-poll can tell the reason.
        .catch(() => undefined);
      if (head) failIfClosed(head);
      const news = head && await nextNews(connection.root, name, head, activity, signal);
      if (news) failIfClosed(news);
      if (activity.isActive) {
        silentMs = Math.min(2 * silentMs, SILENT_MS_MAX);
        continue;
      }
    }
    const response = await send(flat, {
      // With this offset, the request doesn't return new messages.
      query: { offset: Number.MAX_SAFE_INTEGER, live: "long-poll" },
      signal,
      waitMs: POLL_MS,
      retryMs: Infinity,
    });
    failIfClosed(response);
    // A proxy has dropped the query, and the server doesn't wait.
    if (!response.headers.has("stream-cursor")) return;
  }
}

function failIfClosed({ headers }: Response): void {
  if (headers.has("stream-closed")) {
    throw new UrsulaError("stream_closed", "somebody has closed the stream");
  }
}

/**
 * Waits in a shared response for what follows after `head`. Returns undefined if the source has data
 * again, which would come back otherwise, or if there is no such response.
 */
async function nextNews(
  root: Connection,
  name: string,
  head: Response,
  activity: Activity,
  signal: AbortSignal,
): Promise<Response | undefined> {
  const follower = followerOf(root, name);
  try {
    if (activity.isActive) return;
    return await abortable(signal, () =>
      new Promise<Response | undefined>((resolve, reject) => {
        activity.onActive = () => resolve(undefined);
        const incarnation = head.headers.get("stream-incarnation") ?? undefined;
        follower.next(offsetOf(head), incarnation).then(resolve, reject);
      }));
  } finally {
    activity.onActive = undefined;
    follower.leave();
  }
}
