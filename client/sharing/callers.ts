/**
 * Keeps the readers of different users apart. On a server, `token()` and `fetch` can depend on who
 * calls them, for example through `AsyncLocalStorage`. So loops only share responses while their
 * tokens are equal, and each is asked for its token before a request names its stream.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { connect, type Connection } from "../transport/connection.ts";
import { createFollowers, type CreateMember, type Member, type Network } from "./multiplexer.ts";
import type { CreateFollower } from "./pools.ts";

export { createFollowers };

/** The loops with one token. */
interface Group {
  readonly token: string;
  readonly create: CreateMember;
  /** For each loop, a function that moves it to this token if that is its own by now. */
  readonly offers: Set<(token: string) => Promise<boolean>>;
}

/** For this time, a loop keeps its token. Some functions return another one for each call. */
const FRESH_MS = 250;
/** If `token()` takes longer, its loop sends a request itself, which reports the problem. */
const TOKEN_MS_MAX = 3_000;

/** Creates loops that share responses with those of the same user. */
export function byCaller(connection: Connection): CreateFollower {
  const { collects, options: { token, fetch, collect } } = connection;
  // What such a `fetch` adds to a request can't be compared.
  const isPrivate = !collects && (fetch || collect === undefined);
  if (isPrivate) return (name) => createFollowers(connection)(name);
  return typeof token === "function" ? byToken(connection, token) : createFollowers(connection);
}

function byToken(
  { urls, options }: Connection,
  tokenOfCaller: () => string | Promise<string>,
): CreateFollower {
  const groups = new Map<string, Group>();
  const network: Network = { isProven: false };
  let newest: Group | undefined;

  function groupOf(token: string): Group {
    const found = groups.get(token);
    if (found) return found;
    if (newest) merge(newest, token);
    const create = createFollowers(connect(urls, { ...options, token }), { network });
    newest = { token, create, offers: new Set() };
    groups.set(token, newest);
    return newest;
  }

  /** A new token is often the successor of the last one. Other groups notice it with their next request. */
  async function merge({ offers: [first, ...others] }: Group, token: string): Promise<void> {
    if (await first?.(token)) { for (const offer of others) offer(token); }
  }

  return (name) => {
    const ask = inThisContext(async () => {
      try {
        return await raceWithTimeout(TOKEN_MS_MAX, [Promise.resolve(tokenOfCaller())], undefined);
      } catch {
        return undefined;
      }
    });
    let latest: string | undefined;
    let askedMs = -Infinity;
    let group: Group | undefined;
    let member: Member | undefined;
    let isOver = false;

    /** Returns undefined if there is no token now. */
    async function current(): Promise<string | undefined> {
      // The clock may have been set back.
      if (Math.abs(Date.now() - askedMs) >= FRESH_MS) keep(await ask());
      return latest;
    }

    function keep(token: string | undefined): void {
      latest = token;
      askedMs = Date.now();
    }

    async function offer(token: string): Promise<boolean> {
      // Any other token is ignored, or loops whose tokens are always new would chase each other.
      if (await ask() !== token) return false;
      keep(token);
      if (group?.token !== token) member?.release();
      return true;
    }

    function leaveGroup(): void {
      member?.leave();
      if (group?.offers.delete(offer) && !group.offers.size) groups.delete(group.token);
      group = member = undefined;
    }

    return {
      async next(...place) {
        for (;;) {
          const response = await member?.next(...place);
          if (response) return response;
          const token = await current();
          if (isOver || token === group?.token) return;
          leaveGroup();
          if (token === undefined) return;
          group = groupOf(token);
          group.offers.add(offer);
          member = group.create(name, async () => await current() === token);
        }
      },
      leave() {
        isOver = true;
        leaveGroup();
      },
    };
  };
}

/** Returns a function that runs `call` in the current async context, even if a timer calls it. */
function inThisContext<T>(call: () => Promise<T>): () => Promise<T> {
  let start = () => {};
  let result: Promise<T>;
  // The callback of a promise has the context in which it was added.
  const prepare = () => {
    result = new Promise<void>((resolve) => start = resolve).then(() => {
      prepare();
      return call();
    });
  };
  prepare();
  return () => {
    start();
    return result;
  };
}
