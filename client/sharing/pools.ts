/**
 * Lets the readers of a client, or of all tabs of a page, share open responses. That saves a request
 * for each message, and browsers have only six connections to a server without HTTPS.
 *
 * Sharing is only a shortcut. Whenever a shared response can't serve a reader, that reader sends a
 * request of its own, which finds the messages or the error.
 *
 * @module
 */

import type { Payload } from "../encoding/content.ts";
import { isCloudflare, isContentScript, isPage } from "../runtime.ts";
import type { Connection } from "../transport/connection.ts";
import type { OnWait } from "../transport/request.ts";
import { PoolByToken } from "./by_token.ts";
import { Multiplexer } from "./multiplexer.ts";
import { hasWebLocks } from "./tab_group.ts";
import { PoolAcrossTabs } from "./tabs.ts";

/** New messages of a stream, or its end. */
export interface Update {
  readonly payload: Payload;
  /** The position after the messages. */
  readonly offset: string;
  readonly closed: boolean;
}

/** A reader's place in shared responses. */
export interface SharedReader {
  /**
   * Waits for what follows this offset, which is the end of the stream. Signals have an empty one.
   *
   * @param onWait hears why the shared response doesn't begin, and when it has
   * @returns undefined if the reader has to send a request of its own
   */
  next(
    offset: string,
    incarnation: string | undefined,
    onWait?: OnWait,
  ): Promise<Update | undefined>;
  /** Ends reading. May be called more than once. */
  leave(): void;
}

/** Readers that can share responses. */
export interface Pool {
  /** Adds a reader of a stream, without sending a request. */
  join(name: string): SharedReader;
}

/** Servers to which a browser opens few connections, for all tabs together. */
const LOCAL = /^http:..(([\w.-]+\.)?localhost|127[\d.]+|\[::1])(:|\/|$)/;

const pools = new WeakMap<Connection, Pool>();

/** Returns a follower that joins the connection's pool when it first waits. Many readers never do. */
export function sharedReaderOf(connection: Connection, name: string): SharedReader {
  let follower: SharedReader | undefined;
  return {
    next(offset, incarnation, onWait) {
      follower ??= poolOf(connection).join(name);
      return follower.next(offset, incarnation, onWait);
    },
    leave: () => follower?.leave(),
  };
}

function poolOf(connection: Connection): Pool {
  const pool = pools.get(connection) ?? createPool(connection);
  pools.set(connection, pool);
  return pool;
}

function createPool(connection: Connection): Pool {
  const { nodes, collector, options: { token, fetch } } = connection;
  if (isPage()) {
    const isForTabs = !fetch && LOCAL.test(nodes.current) && hasWebLocks() && !isContentScript();
    return isForTabs ? new PoolAcrossTabs(connection) : new Multiplexer(connection);
  }
  // A program's `fetch` can depend on its caller, and on Cloudflare, a response belongs to one.
  const isPrivate = !collector && (fetch || isCloudflare());
  if (isPrivate) return { join: (name) => new Multiplexer(connection).join(name) };
  return typeof token === "function" ? new PoolByToken(connection) : new Multiplexer(connection);
}
