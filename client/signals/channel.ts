/**
 * Listens to signals, and tells who is there. Pages load this when they need it.
 *
 * @module
 */

import { abortable, raceWithTimeout } from "../abort.ts";
import { type Connection, ignoreError, type OnWait } from "../transport/connection.ts";
import { BYTES_TYPE, CONTENT_TYPE, isJson, JSON_TYPE, toJson } from "../encoding/content.ts";
import { typeOf } from "../transport/response.ts";
import { followerOf } from "../sharing/pools.ts";
import { type Heartbeat, presence } from "./presence.ts";
import type { RequestOptions, Signals } from "../resources/stream.ts";

/** Pause before listening again, if the stream exists but there was no response with events. */
const PAUSE_MS = 1_000;

/** After this time, nobody needs a signal any more. */
const LATE_MS = 1_000;
/** Browsers send at most 64 KiB of a closed page. */
const SHORT_LENGTH = 1_024;
/** Matches errors if the server can't answer now. */
const LOST = /^(408|5..) |unreachable/;

/** Creates {@linkcode Signals} without sending a request. For the paths, see `StreamPaths`. */
export function signalsOf<T>(
  connection: Connection,
  name: string,
  flat: string,
  bucketed: string,
  channel: string,
): Signals<T> {
  const path = `${bucketed}/signals/${encodeURIComponent(channel)}`;
  const signals: Signals<T> = {
    async send(message, { signal } = {}) {
      const isBytes = message instanceof Uint8Array;
      const body = isBytes ? new Uint8Array(message) : toJson(message);
      const request = connection.send(path, {
        method: "POST",
        headers: { [CONTENT_TYPE]: isBytes ? BYTES_TYPE : JSON_TYPE },
        body,
        keepalive: body.length < SHORT_LENGTH,
        signal,
        retryMs: LATE_MS,
      });
      await ignoreError(LOST, request);
    },
    open: (options) => listen<T>(connection, `${name}//${channel}`, flat, options),
    presence: (own, options) => presence(signals as Signals<Heartbeat<typeof own>>, own, options),
  };
  return signals;
}

/** Yields what others send on a channel. @param flat path of the stream */
async function* listen<T>(
  connection: Connection,
  name: string,
  flat: string,
  { signal }: RequestOptions = {},
): AsyncGenerator<T, void, void> {
  const follower = followerOf(connection, name);
  /** Once it has been connected, it tries for ever, like other readers. */
  let retryMs: number | undefined;
  const onWait: OnWait = (reason) => {
    if (!reason) retryMs = Infinity;
  };
  try {
    for (;;) {
      // Signals have no offsets.
      const response = await abortable(signal, () => follower.next("", undefined, onWait));
      if (response) {
        const body = await response.arrayBuffer();
        if (!isJson(typeOf(response))) yield new Uint8Array(body) as T;
        else yield valueOf(JSON.parse(new TextDecoder().decode(body))[0]) as T;
        continue;
      }
      // This finds out what is wrong.
      await connection.send(flat, { query: { offset: "now" }, signal, retryMs, onWait });
      await raceWithTimeout(PAUSE_MS, [], signal);
    }
  } finally {
    follower.leave();
  }
}

/** Other programs may send text. */
function valueOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
