/**
 * Tells who is there, with heartbeats on a channel of signals.
 *
 * @module
 */

import { abortable } from "../abort.ts";
import type { RequestOptions } from "../transport/request.ts";
import type { Signals } from "./channel.ts";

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
export interface Heartbeat<T> {
  /** Of a call of `presence()`. */
  readonly id: string;
  /** Undefined if it has ended. */
  readonly state?: T;
  /** Whether others should say at once that they are there. */
  readonly isNew?: boolean;
}

/** Yields the states of all others whenever somebody comes, changes or goes. */
export async function* presence<T>(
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
