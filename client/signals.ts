/**
 * Listens to signals, and tells who is there. Pages load this when they need it.
 *
 * @module
 */

import { abortable, raceWithTimeout } from "./abort.ts";
import { type Connection, ignoreError, type OnWait } from "./connection.ts";
import { BYTES_TYPE, CONTENT_TYPE, isJson, JSON_TYPE, toJson } from "./content.ts";
import { typeOf } from "./response.ts";
import { followerOf } from "./shared.ts";
import type { RequestOptions, Signals } from "./stream.ts";

/** Pause before listening again, if the stream exists but there was no response with events. */
const PAUSE_MS = 1_000;

/** After this time, nobody needs a signal any more. */
const LATE_MS = 1_000;
/** Browsers send at most 64 KiB of a closed page. */
const SHORT_LENGTH = 1_024;
/** Matches errors if the server can't answer now. */
const LOST = /^(408|5..) |unreachable/;

/** How often everybody says that they are there. */
const HEARTBEAT_MS = 5_000;
/** How often they say so at first, until they hear themselves and so can hear others. */
const FIRST_MS = 500;
/** Who says nothing for this long has gone. */
const GONE_MS = 12_000;
/** How often changes are sent. */
const TICK_MS = 250;
/** New ones hear at once from so many. With more, everybody's next heartbeat is enough. */
const GREETINGS_MAX = 20;

/** What people tell each other. */
interface Heartbeat<T> {
  /** Of a call of `presence()`. */
  readonly id: string;
  /** Undefined if it has ended. */
  readonly state?: T;
  /** Whether others should say at once that they are there. */
  readonly isNew?: boolean;
}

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

/** Yields the states of all others whenever somebody comes, changes or goes. */
async function* presence<T>(
  { send, open }: Signals<Heartbeat<T>>,
  own: T,
  { signal }: RequestOptions = {},
): AsyncGenerator<T[], void, void> {
  const id = crypto.randomUUID();
  const others = new Map<string, { readonly json: string; seenMs: number }>();
  const stop = new AbortController();
  let isNews = true;
  let wake = () => {};
  let sentMs = 0, tickedMs = Date.now();
  let isNew = true, hasSent = false;
  let sent: string | undefined;
  let failure: unknown;

  const notify = () => {
    isNews = true;
    wake();
  };
  const fail = (reason: unknown) => {
    failure ??= reason;
    notify();
  };

  function tick(): void {
    const nowMs = Date.now();
    // Browsers wake hidden pages once per minute. Others would see them come and go.
    const hasSlept = nowMs - tickedMs > GONE_MS;
    tickedMs = nowMs;
    for (const [other, { seenMs }] of others) {
      if (nowMs - seenMs > GONE_MS && others.delete(other)) notify();
    }
    const json = JSON.stringify(own);
    const everyMs = isNew ? FIRST_MS : HEARTBEAT_MS;
    if (hasSlept || (json === sent && nowMs - sentMs < everyMs)) return;
    sent = json;
    sentMs = nowMs;
    send({ id, state: own, isNew }).then(() => hasSent = true, (reason) => {
      // After a limit or a failure of `token()`, the next heartbeat can succeed.
      if (!hasSent || /^4(?!01|29)/.test(reason?.status)) fail(reason);
    });
  }

  async function hear(): Promise<void> {
    for await (const heartbeat of open({ signal: stop.signal })) {
      // Other programs can send anything.
      const { id: other, state, isNew: isOtherNew } = Object(heartbeat);
      if (other === id) isNew = false;
      if (other === id || !other) continue;
      const known = others.get(other);
      const json = JSON.stringify(state);
      if (json === undefined) others.delete(other);
      else others.set(other, { json, seenMs: Date.now() });
      if (known?.json !== json) notify();
      if (isOtherNew && others.size <= GREETINGS_MAX) sent = undefined;
    }
  }

  const leave = () => void send({ id }).catch(() => {});
  const timer = setInterval(tick, TICK_MS);
  globalThis.addEventListener?.("pagehide", leave);
  hear().catch(fail);
  try {
    tick();
    for (;;) {
      if (!isNews) {
        await abortable(signal, () =>
          new Promise<void>((resolve) => {
            wake = resolve;
          }));
      }
      signal?.throwIfAborted();
      if (failure) throw failure;
      isNews = false;
      yield Array.from(others.values(), ({ json }) => JSON.parse(json));
    }
  } finally {
    clearInterval(timer);
    globalThis.removeEventListener?.("pagehide", leave);
    stop.abort();
    leave();
  }
}
