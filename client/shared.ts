/**
 * One response for the new messages of many streams. Browsers have only six connections to a server without
 * HTTPS.
 *
 * @module
 */

import { raceWithTimeout } from "./abort.ts";
import type { Connection, RequestFields } from "./connection.ts";
import { BYTES_TYPE, JSON_TYPE } from "./content.ts";
import { bytesOf, eventsOf, type LiveEvent } from "./events.ts";

/** A loop that reads a stream. */
export interface Follower {
  /**
   * Waits for the messages after this offset, which is the end of the stream.
   *
   * @returns what a long-poll would, or undefined if the loop has to send one
   */
  next(offset: string, incarnation: string | undefined): Promise<Response | undefined>;
  /** Ends the loop. */
  leave(): void;
}

/** What is known about a loop. */
interface Loop {
  readonly name: string;
  /** The end of what has arrived for it. */
  offset: string;
  incarnation: string | undefined;
  /** Whether the response is to have its stream. */
  isShared: boolean;
  /** What it hasn't taken yet. */
  readonly responses: Response[];
  /** Called when there is something to do for it. */
  wake: () => void;
}

/** So many loops send their own requests. */
const ALONE_MAX = 2;
/** Streams that are added within this time share a new response. */
const GATHER_MS = 20;
/** A loop for which more events wait is slow. It reads by itself until it has caught up. */
const WAITING_MAX = 100;
/** How long to wait for the first response. Some proxies hold it back until it is complete. */
const TRY_MS = 5_000;
/** How long to do without a shared response after one had no events. Older servers have none. */
const PAUSE_MS = 60_000;
/** Timers can't wait for ever. */
const LONG_MS = 1 << 30;

/** Servers to which a browser opens few connections, for all tabs together. */
const LOCAL = /^http:..(([\w.-]+\.)?localhost|127[\d.]+|\[::1])(:|\/|$)/;

/** Creates a loop over a stream. Sends nothing yet. */
export type CreateFollower = (name: string) => Follower;

const followersOf = new WeakMap<Connection, CreateFollower>();

/** Sends nothing yet. All loops with the same connection can share a response. */
export function followerOf(connection: Connection, name: string): Follower {
  let create = followersOf.get(connection);
  if (!create) {
    const { urls: [url = ""], options } = connection;
    const isPage = globalThis.location && !options.fetch;
    create = (isPage && LOCAL.test(url) ? createAcrossTabs : createFollowers)(connection);
    followersOf.set(connection, create);
  }
  return create(name);
}

/** Loads the code for several tabs when the first loop waits for new messages. */
function createAcrossTabs(connection: Connection): CreateFollower {
  let loading: Promise<CreateFollower> | undefined;
  return (name) => {
    let follower: Promise<Follower> | undefined;
    return {
      async next(...place) {
        loading ??= import("./tabs.ts").then(
          ({ acrossTabs }) => acrossTabs(connection, createFollowers),
          () => createFollowers(connection),
        );
        follower ??= loading.then((create) => create(name));
        return (await follower).next(...place);
      },
      leave() {
        follower?.then(({ leave }) => leave());
      },
    };
  };
}

/** What is known about a response. */
interface Shared {
  /** Where it is in each stream. */
  readonly places: Map<string, string>;
  hasEvents: boolean;
}

function createFollowers(
  { send }: Connection,
  headers?: RequestFields,
  aloneMax = ALONE_MAX,
): CreateFollower {
  const loops = new Set<Loop>();
  let present: Shared | undefined;
  /** Ends the present response. */
  let end = () => {};
  /** Ends the next one, which is starting. */
  let starting: AbortController | undefined;
  /** Whether the response that is starting lacks something. */
  let isStale = false;
  let pausedUntilMs = 0;

  const isNeeded = () => [...loops].some(({ isShared }) => isShared);

  /** Starts a new response, which replaces the present one as soon as it is there. */
  async function renew(): Promise<void> {
    isStale = true;
    if (starting) return;
    const control = starting = new AbortController();
    const { signal } = control;
    const places = new Map<string, string>();
    const next: Shared = { places, hasEvents: false };
    let response: Response | undefined;
    try {
      await raceWithTimeout(GATHER_MS, [], signal);
      isStale = false;
      const ids = new Map<string, string>();
      for (const { name, offset, incarnation, isShared } of loops) {
        if (!isShared || offset >= (places.get(name) ?? "~")) continue;
        places.set(name, offset);
        ids.set(name, `${offset}~${incarnation}`);
      }
      response = await send("/__ursula/live", {
        method: "POST",
        body: `${new URLSearchParams(
          [...ids].flatMap(([name, id]) => [["stream", name], ["from", id]]),
        )}`,
        streams: true,
        headers,
        signal,
        retryMs: present?.hasEvents ? Infinity : TRY_MS,
      });
    } catch {
      // See below.
    }
    starting = undefined;
    if (signal.aborted) return isNeeded() ? renew() : undefined;
    end();
    end = () => control.abort();
    present = next;
    if (isStale) renew();
    if (response) {
      // A connection may be dead after a sleep. Otherwise, it breaks, or the response is old.
      const reading = read(response, next).catch(() => true);
      while (!await raceWithTimeout(LONG_MS, [reading], undefined, renew));
      if (present !== next || signal.aborted) return;
      if (next.hasEvents) return renew();
    }
    // The loops find out by themselves what is wrong.
    pausedUntilMs = Date.now() + PAUSE_MS;
    for (const loop of loops) release(loop);
  }

  /** Passes all events of a response on. */
  async function read(response: Response, shared: Shared): Promise<true> {
    for await (const events of eventsOf(response)) {
      for (const event of events) {
        shared.hasEvents = true;
        pass(event, shared.places);
      }
    }
    return true;
  }

  function pass({ fields, data }: LiveEvent, places: Map<string, string>): void {
    const { stream, offset = "", closed, encoding } = fields;
    if (!stream) return;
    const [to, incarnation] = offset.split("~") as [string, string];
    const from = places.get(stream);
    places.set(stream, to);
    let isWanted = false;
    for (const loop of loops) {
      if (loop.name !== stream || !loop.isShared) continue;
      isWanted = true;
      const isNews = closed || encoding;
      // The response before this one was faster. Signals have no offsets.
      if (isNews && to && to <= loop.offset && !closed) continue;
      const isNext = from === loop.offset && incarnation === loop.incarnation;
      if (!isNews || !isNext || loop.responses.length === WAITING_MAX) {
        release(loop);
        continue;
      }
      loop.offset = to;
      const response = new Response(encoding === "json" ? data : bytesOf(encoding, data), {
        headers: {
          "content-type": encoding === "json" ? JSON_TYPE : BYTES_TYPE,
          "stream-next-offset": to,
          "stream-incarnation": incarnation,
          "stream-up-to-date": "true",
          ...(closed && { "stream-closed": "true" }),
        },
      });
      loop.responses.push(response);
      loop.wake();
    }
    // Somebody is slow, or has left.
    if (!isWanted && isNeeded()) renew();
  }

  function endUnneeded(): void {
    if (isNeeded()) return;
    end();
    starting?.abort();
    present = undefined;
  }

  /** Lets a loop read by itself, once it has taken what waits for it. */
  function release(loop: Loop): void {
    loop.isShared = false;
    loop.wake();
    endUnneeded();
  }

  return (name) => {
    const loop: Loop = {
      name,
      offset: "",
      incarnation: "",
      isShared: false,
      responses: [],
      wake: () => {},
    };
    return {
      async next(offset, incarnation) {
        loops.add(loop);
        if (!loop.responses.length && !loop.isShared) {
          const isAlone = offset && !present && loops.size <= aloneMax;
          if (isAlone || Date.now() < pausedUntilMs) return;
          Object.assign(loop, { offset, incarnation, isShared: true });
          if (present?.places.get(name) !== offset) renew();
        }
        if (!loop.responses.length) {
          await new Promise<void>((resolve) => {
            loop.wake = resolve;
          });
        }
        return loop.responses.shift();
      },
      leave() {
        loops.delete(loop);
        endUnneeded();
      },
    };
  };
}
