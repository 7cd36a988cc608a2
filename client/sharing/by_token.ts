/**
 * Keeps the readers of different users apart. On a server, a token function can depend on its caller,
 * for example through `AsyncLocalStorage`. So readers only share responses while their tokens are
 * equal, and each is asked for its token before a request names its stream.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { captureContext } from "../runtime.ts";
import type { Connection } from "../transport/connection.ts";
import type { Member } from "./member.ts";
import { Multiplexer, type Network } from "./multiplexer.ts";
import type { Pool, SharedReader, Update } from "./pools.ts";

/** For this time, a reader keeps its token. Some functions return another one for each call. */
const FRESH_MS = 250;
/** If a token function takes longer, its reader sends a request itself, which reports the problem. */
const TOKEN_MS_MAX = 3_000;

/** The readers with one token. */
interface TokenGroup {
  readonly token: string;
  readonly multiplexer: Multiplexer;
  readonly followers: Set<TokenFollower>;
}

/** Returns the caller's token, an empty one if it needs none, or undefined if it can't get one now. */
export async function tryToken(connection: Connection): Promise<string | undefined> {
  const { token = "" } = connection.options;
  if (typeof token !== "function") return token;
  try {
    return await raceWithTimeout(TOKEN_MS_MAX, [Promise.resolve(token())], undefined) ?? undefined;
  } catch {
    return undefined;
  }
}

/** A pool with one multiplexer for each token. */
export class PoolByToken implements Pool {
  readonly #connection: Connection;
  readonly #groups = new Map<string, TokenGroup>();
  readonly #network: Network = { state: "unknown" };
  #newest: TokenGroup | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  join(name: string): SharedReader {
    const inContext = captureContext();
    return new TokenFollower(this, name, () => inContext(() => tryToken(this.#connection)));
  }

  enter(token: string, follower: TokenFollower): TokenGroup {
    const group = this.#groups.get(token) ?? this.#addGroup(token);
    group.followers.add(follower);
    return group;
  }

  exit({ token, followers }: TokenGroup, follower: TokenFollower): void {
    followers.delete(follower);
    if (followers.size === 0) this.#groups.delete(token);
  }

  #addGroup(token: string): TokenGroup {
    if (this.#newest) offerSuccessor(this.#newest, token);
    const connection = this.#connection.withToken(token);
    const multiplexer = new Multiplexer(connection, { network: this.#network });
    this.#newest = { token, multiplexer, followers: new Set() };
    this.#groups.set(token, this.#newest);
    return this.#newest;
  }
}

/** A new token often succeeds the last one. Other groups notice theirs with their next request. */
async function offerSuccessor({ followers }: TokenGroup, token: string): Promise<void> {
  const [first, ...others] = followers;
  const isSuccessor = await first?.offer(token);
  if (!isSuccessor) return;
  for (const follower of others) follower.offer(token);
}

/** A reader that moves to the group of its current token. */
class TokenFollower implements SharedReader {
  readonly #pool: PoolByToken;
  readonly #name: string;
  readonly #askToken: () => Promise<string | undefined>;
  #token: string | undefined;
  #askedMs = -Infinity;
  #seat: { readonly group: TokenGroup; readonly member: Member } | undefined;
  #hasLeft = false;

  constructor(pool: PoolByToken, name: string, askToken: () => Promise<string | undefined>) {
    this.#pool = pool;
    this.#name = name;
    this.#askToken = askToken;
  }

  async next(...place: Parameters<SharedReader["next"]>): Promise<Update | undefined> {
    for (;;) {
      const update = await this.#seat?.member.next(...place);
      if (update) return update;
      const token = await this.#currentToken();
      if (this.#hasLeft || token === this.#seat?.group.token) return undefined;
      this.#leaveGroup();
      if (token === undefined) return undefined;
      const group = this.#pool.enter(token, this);
      const mayStay = async () => await this.#currentToken() === token;
      this.#seat = { group, member: group.multiplexer.join(this.#name, mayStay) };
    }
  }

  leave(): void {
    this.#hasLeft = true;
    this.#leaveGroup();
  }

  /** Moves to the group of this token if that is its own by now. Returns whether it is. */
  async offer(token: string): Promise<boolean> {
    // Any other token is ignored, or readers whose tokens are always new would chase each other.
    if (await this.#askToken() !== token) return false;
    this.#keep(token);
    if (this.#seat?.group.token !== token) this.#seat?.member.release();
    return true;
  }

  async #currentToken(): Promise<string | undefined> {
    // The clock may have been set back.
    if (Math.abs(Date.now() - this.#askedMs) >= FRESH_MS) this.#keep(await this.#askToken());
    return this.#token;
  }

  #keep(token: string | undefined): void {
    this.#token = token;
    this.#askedMs = Date.now();
  }

  #leaveGroup(): void {
    if (!this.#seat) return;
    this.#seat.member.leave();
    this.#pool.exit(this.#seat.group, this);
    this.#seat = undefined;
  }
}
