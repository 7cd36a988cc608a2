/**
 * Reads the new messages of many loops with a few open responses.
 *
 * A response can't be changed, because the next request may reach another node. So new streams get a
 * new response, which also replaces those that are small for their age. On average, a new stream then
 * costs about the same however many are open, and there are three or four responses for a thousand.
 *
 * Each loop has its own offset, and only takes an event that begins exactly there. Whenever its
 * response has anything else for it, the loop sends a request of its own.
 *
 * Programs only load this module when a loop waits for new messages.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import type { Connection, OnWait, RequestFields } from "../transport/connection.ts";
import { BYTES_TYPE, JSON_TYPE } from "../encoding/content.ts";
import { bytesOf, eventsOf, type LiveEvent } from "../encoding/events.ts";
import type { Follower } from "./pools.ts";

/** A loop that shares responses. */
export interface Member extends Follower {
  /** Takes it out of its response. After what has arrived, `next()` returns undefined. */
  release(): void;
}

/**
 * Creates a loop over a stream.
 *
 * @param mayStay asked before each request for it; it is released otherwise. Must not reject.
 */
export type CreateMember = (name: string, mayStay?: () => Promise<boolean>) => Member;

/** What is known about the way to the server. */
export interface Network {
  /** Whether events have got through, with no failure since. */
  isProven: boolean;
}

/** How loops share responses. */
export interface Sharing {
  /** For these responses. */
  readonly headers?: RequestFields;
  /** So many loops send their own requests, until a shared response is known to get through. */
  readonly aloneMax?: number;
  readonly network?: Network;
}

/** A place in a stream. Signals have an empty offset. */
interface Place {
  offset: string;
  incarnation?: string | undefined;
}

/** What is known about a loop. Its place is the end of what has arrived for it. */
interface Loop extends Place {
  readonly name: string;
  readonly mayStay: (() => Promise<boolean>) | undefined;
  /** What it hasn't taken yet, with the offset at which each begins. */
  queue: [from: string, response: Response][];
  /** The loops of its response, or those that wait for one. Undefined if it reads by itself. */
  among?: Set<Loop> | undefined;
  /** Whether it has to send a request itself, once it has taken what waits. */
  mustRead?: boolean;
  /** Until when it sends all requests itself. */
  aloneUntilMs: number;
  /** Set while it waits. */
  wake?: (() => void) | undefined;
  onWait?: OnWait | undefined;
}

/** What is known about a response. */
interface Shared {
  /** Where it is in each stream that can still have events. */
  readonly places: Map<string, Place>;
  /** The loops that depend on it. */
  readonly loops: Set<Loop>;
  readonly control: AbortController;
  /** Those that it replaces. They go on until it has caught up with them. */
  readonly replaced: Shared[];
  /** How many loops have needed another response since its request. */
  joins: number;
  /** Size of the events that nobody wanted. */
  wastedBytes: number;
  /** Whether it has to be replaced. */
  isStale?: boolean;
}

const ALONE_MAX = 2;
/** A loop that sends its own requests tries a shared response after so many requests with news. */
const BUSY_POLLS = 3;
/** Streams that are added within this time share a new response. */
const GATHER_MS = 20;
/** The most streams that servers accept in a request. */
const STREAMS_MAX = 1_000;
/** For each new stream, so many of each response can be requested again. */
const REPEATS_PER_JOIN = 8;
/** A page has one response for up to so many streams, since all tabs may share six connections. */
const PAGE_STREAMS = 100;
/** About the size of a stream in a request, and of an event without its data. */
const ENTRY_BYTES = 100;
/** A loop for which more events wait is slow. It reads by itself until it has caught up. */
const WAITING_MAX = 100;
/** How long to wait for the first response. Some proxies hold it back until it is complete. */
const TRY_MS = 5_000;
/** How long to do without a shared response after one had no events. Older servers have none. */
const PAUSE_MS = 60_000;
/** Timers can't wait for ever. */
const LONG_MS = 1 << 30;

/** Creates loops that share responses. */
export function createFollowers(
  { send }: Connection,
  { headers, aloneMax = ALONE_MAX, network = { isProven: false } }: Sharing = {},
): CreateMember {
  /** All loops that have ever waited and haven't left, by their streams. */
  const byName = new Map<string, Set<Loop>>();
  let loopCount = 0;
  /** Loops that need a new response. */
  const joining = new Set<Loop>();
  /** The oldest first. The last one may still be starting. */
  const responses = new Set<Shared>();
  let isStarting = false;
  /** Like `isProven`, but only since there have been loops. The network may be another one by now. */
  let isFlowing = false;
  let pausedUntilMs = 0;

  /** Gives a loop the newest response that has all it needs, or else a new one. */
  function assign(loop: Loop): void {
    const found = [...responses].findLast(({ places }) => {
      const place = places.get(loop.name);
      return place && place.incarnation === loop.incarnation && place.offset <= loop.offset;
    });
    move(loop, found?.loops ?? joining);
    if (!found) start();
    else if (!isStarting) loop.onWait?.();
  }

  /** Also ends responses that nobody needs any more. */
  function move(loop: Loop, to?: Set<Loop>): void {
    const { among } = loop;
    among?.delete(loop);
    loop.among = to?.add(loop);
    if (among?.size !== 0) return;
    const isIdle = !joining.size && [...responses].every(({ loops }) => !loops.size);
    for (const shared of responses) if (isIdle || shared.loops === among) end(shared);
  }

  /** Lets a loop send a request itself, once it has taken what waits for it. */
  function release(loop: Loop): void {
    move(loop);
    loop.mustRead = true;
    loop.wake?.();
  }

  function end(shared: Shared): void {
    responses.delete(shared);
    shared.control.abort();
    shared.replaced.splice(0).forEach(end);
  }

  function renew(shared: Shared): void {
    shared.isStale = true;
    start();
  }

  /** Starts responses, one at a time, until each loop has a good one. */
  async function start(): Promise<void> {
    if (isStarting) return;
    isStarting = true;
    while (joining.size || [...responses].some(({ isStale }) => isStale)) {
      const next: Shared = {
        places: new Map(),
        loops: new Set(),
        control: new AbortController(),
        replaced: [],
        joins: 0,
        wastedBytes: 0,
      };
      const { signal } = next.control;
      let older: Shared[] = [];
      responses.add(next);
      try {
        await raceWithTimeout(GATHER_MS, [], signal);
        older = fill(next);
        await confirm([next, ...older]);
        const fields = [...next.places].flatMap(([name, { offset, incarnation }]) => {
          return [["stream", name], ["from", `${offset}~${incarnation}`]];
        });
        if (!fields.length) end(next);
        signal.throwIfAborted();
        const isLasting = isFlowing && loopCount > aloneMax;
        const response = await send("/__ursula/live", {
          method: "POST",
          body: `${new URLSearchParams(fields)}`,
          streams: true,
          headers,
          signal,
          retryMs: isLasting ? Infinity : TRY_MS,
          onWait(reason) {
            // Otherwise, the loops soon find out by themselves.
            if (reason && !isLasting && !isWorthWaiting(reason)) return;
            for (const loop of [...next.loops, ...reason ? joining : []]) loop.onWait?.(reason);
          },
        });
        read(response, next);
        if (signal.aborted) continue;
        for (const shared of older) {
          responses.delete(shared);
          shared.replaced.splice(0).forEach(end);
          next.replaced.push(shared);
        }
        for (const { loops } of older) loops.forEach(assign);
        if (!next.loops.size) end(next);
      } catch (reason) {
        if (signal.aborted) continue;
        if (isWorthWaiting(reason)) {
          end(next);
          next.loops.forEach(assign);
        } else fail([next, ...older.filter(({ isStale }) => isStale)]);
      }
    }
    isStarting = false;
  }

  /** Whether a response was refused for a limit that the loops would exceed even more by themselves. */
  function isWorthWaiting(reason: unknown): boolean {
    return Object(reason).code === "connection_limit" && loopCount > aloneMax;
  }

  /** Chooses the streams of a new response. Returns the responses that it will replace. */
  function fill(next: Shared): Shared[] {
    const { places } = next;
    const add = (loop: Loop) => {
      const { name, offset, incarnation } = loop;
      const place = places.get(name);
      // One of the two streams was deleted.
      if (place && place.incarnation !== incarnation) return false;
      if (!place || offset < place.offset) places.set(name, { offset, incarnation });
      return true;
    };
    for (const loop of joining) {
      if (places.size === STREAMS_MAX) break;
      if (add(loop)) move(loop, next.loops);
    }
    return [...responses].reverse().filter((shared) => {
      if (shared === next) return false;
      shared.joins += next.loops.size;
      const names = new Set(Array.from(shared.loops, ({ name }) => name)).size;
      const cheap = Math.max(
        REPEATS_PER_JOIN * shared.joins,
        globalThis.location ? PAGE_STREAMS : 0,
      );
      const isDue = shared.isStale || names <= Math.min(cheap, STREAMS_MAX / 2);
      if (!isDue || places.size + names > STREAMS_MAX) return false;
      for (const loop of shared.loops) if (!add(loop)) release(loop);
      return true;
    });
  }

  /** Releases the loops of these responses that no longer belong with the others. */
  async function confirm(all: readonly Shared[]): Promise<void> {
    const asked = all.flatMap(({ loops }) => [...loops]).filter(({ mayStay }) => mayStay);
    await Promise.all(asked.map(async (loop) => await loop.mayStay?.() || release(loop)));
  }

  /** The loops of these responses find out by themselves what is wrong. */
  function fail(failed: readonly Shared[]): void {
    network.isProven = isFlowing = false;
    pausedUntilMs = Date.now() + PAUSE_MS;
    failed.forEach(end);
    for (const loops of [joining, ...failed.map(({ loops }) => loops)]) loops.forEach(release);
  }

  /** Passes all events of a response on, and then gives its loops another one. */
  async function read(response: Response, shared: Shared): Promise<void> {
    let hasEvents = false;
    const reading = (async () => {
      for await (const events of eventsOf(response)) {
        for (const event of events) {
          if (shared.control.signal.aborted) return;
          hasEvents = network.isProven = isFlowing = true;
          pass(event, shared);
        }
      }
    })().then(() => true, () => true);
    // A connection may be dead after a sleep. Otherwise, it breaks, or the response is old.
    while (!await raceWithTimeout(LONG_MS, [reading], undefined, () => renew(shared)));
    if (!responses.has(shared)) return;
    if (!hasEvents) return fail([shared]);
    end(shared);
    for (const loop of shared.loops) {
      // A program may have dropped its loop without ending it. Others come back.
      if (loop.wake || !loop.offset) assign(loop);
      else move(loop);
    }
  }

  function pass({ fields, data }: LiveEvent, shared: Shared): void {
    const { stream, offset = "", closed, encoding, error } = fields;
    if (!stream) return shared.replaced.splice(0).forEach(end);
    const { places, loops } = shared;
    const [to = "", incarnation] = offset.split("~");
    const from = places.get(stream)?.offset;
    if (encoding && !closed) places.set(stream, { offset: to, incarnation });
    else places.delete(stream);
    let isWanted = false;
    for (const loop of byName.get(stream) ?? []) {
      const isOwn = loop.among === loops;
      isWanted ||= isOwn;
      // Signals have no offsets, which would show that another response has had them.
      if (!(to ? loop.among : isOwn)) continue;
      const isNews = (closed || encoding) && incarnation === loop.incarnation;
      if (isNews && from === loop.offset && loop.queue.length < WAITING_MAX) {
        loop.offset = to;
        loop.queue.push([from, responseOf(fields, data, to, incarnation)]);
        if (closed) move(loop);
        loop.wake?.();
      } else if (isOwn && !(isNews && to && to <= loop.offset && !closed)) {
        // If the stream exists, the token of the response doesn't cover it.
        if (error?.status === 404 && loop.offset) loop.aloneUntilMs = Date.now() + PAUSE_MS;
        release(loop);
      }
    }
    // Somebody is slow, or has left. A new request has to be cheaper than these events.
    if (!isWanted) shared.wastedBytes += ENTRY_BYTES + data.length;
    if (shared.wastedBytes > ENTRY_BYTES * loops.size && !isWanted) renew(shared);
  }

  return (name, mayStay) => {
    const loop: Loop = { name, mayStay, offset: "", queue: [], aloneUntilMs: 0 };
    let polls = 0;
    return {
      async next(offset, incarnation, onWait) {
        loop.onWait = onWait;
        const namesakes = byName.get(name) ?? new Set();
        if (!namesakes.has(loop)) loopCount++;
        byName.set(name, namesakes.add(loop));
        // The loop may have read by itself meanwhile, or need the same messages again.
        while (loop.queue[0] && loop.queue[0][0] < offset) loop.queue.shift();
        if ((loop.queue[0]?.[0] ?? loop.offset) !== offset || loop.incarnation !== incarnation) {
          Object.assign(loop, { offset, incarnation, queue: [] });
          polls++;
          if (loop.among) assign(loop);
        }
        if (!loop.queue.length && !loop.mustRead) {
          // It goes on with its own requests during the attempt, so a proxy that buffers delays nothing.
          const isAlone = offset && !network.isProven && loopCount <= aloneMax;
          if (!loop.among) {
            const isPaused = Date.now() < Math.max(pausedUntilMs, loop.aloneUntilMs);
            if (isPaused || (isAlone && polls <= BUSY_POLLS) || (offset && !incarnation)) return;
            assign(loop);
          }
          if (isAlone) return;
          await new Promise<void>((resolve) => {
            loop.wake = resolve;
          });
          loop.wake = undefined;
        }
        if (!loop.queue.length) loop.mustRead = false;
        return loop.queue.shift()?.[1];
      },
      release: () => release(loop),
      leave() {
        move(loop);
        const namesakes = byName.get(name);
        if (namesakes?.delete(loop) && !--loopCount) isFlowing = false;
        if (!namesakes?.size) byName.delete(name);
      },
    };
  };
}

/** Returns what a long-poll would have got instead of an event. */
function responseOf(
  { encoding, closed }: LiveEvent["fields"],
  data: string,
  offset: string,
  incarnation = "",
): Response {
  return new Response(encoding === "json" ? data : bytesOf(encoding, data), {
    headers: {
      "content-type": encoding === "json" ? JSON_TYPE : BYTES_TYPE,
      "stream-next-offset": offset,
      "stream-incarnation": incarnation,
      "stream-up-to-date": "true",
      ...(closed && { "stream-closed": "true" }),
    },
  });
}
