/**
 * Lets the loops of a client, or of all tabs of a page, share open responses. That saves a request for
 * each message, and browsers have only six connections to a server without HTTPS.
 *
 * @module
 */

import type { Connection, OnWait } from "../transport/connection.ts";

/** A loop that reads a stream. */
export interface Follower {
  /**
   * Waits for the messages after this offset, which is the end of the stream.
   *
   * @param onWait hears how the request for its shared response gets on
   * @returns what a long-poll would, or undefined if the loop has to send one
   */
  next(
    offset: string,
    incarnation: string | undefined,
    onWait?: OnWait,
  ): Promise<Response | undefined>;
  /** Ends the loop. */
  leave(): void;
}

/** Servers to which a browser opens few connections, for all tabs together. */
const LOCAL = /^http:..(([\w.-]+\.)?localhost|127[\d.]+|\[::1])(:|\/|$)/;

/** Creates a loop over a stream. Sends nothing yet. */
export type CreateFollower = (name: string) => Follower;

const followersOf = new WeakMap<Connection, Promise<CreateFollower>>();

/** Sends and loads nothing yet. Loops with the same connection and user can share responses. */
export function followerOf(connection: Connection, name: string): Follower {
  let follower: Promise<Follower> | undefined;
  return {
    async next(...place) {
      if (!follower) {
        const loading = followersOf.get(connection) ?? load(connection);
        followersOf.set(connection, loading);
        follower = loading.then((create) => create(name));
      }
      return (await follower).next(...place);
    },
    leave() {
      follower?.then(({ leave }) => leave());
    },
  };
}

/** A page can fail to load more code, for example after its next version was deployed. */
async function load(connection: Connection): Promise<CreateFollower> {
  const { urls: [url = ""], options } = connection;
  // In a page, all callers are the same user.
  const isPage = globalThis.location && !Object(globalThis).process?.versions?.node;
  const isForTabs = isPage && !options.fetch && LOCAL.test(url);
  const [own, tabs] = await Promise.all([
    import("./callers.ts").catch(() => {}),
    isForTabs && import("./tabs.ts").catch(() => {}),
  ]);
  if (own && !isPage) return own.byCaller(connection);
  if (own) {
    return tabs
      ? tabs.acrossTabs(connection, own.createFollowers)
      : own.createFollowers(connection);
  }
  followersOf.delete(connection);
  return () => ({ next: () => Promise.resolve(undefined), leave() {} });
}
