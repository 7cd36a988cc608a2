import {
  type CommandResult,
  type MaybePromise,
  type ReadResult,
  type Unavailable,
  unknownAsNoLeader,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import type { Outcome, StreamKey } from "../../stream/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";

/** What a path's home group returns if the stream is, or will be, in another group. */
export type Moved = Extract<Outcome, { ok: "moved" }>;

const NOT_FOUND = { refused: "stream_not_found" } as const;

/** Sends a request to a group. */
type Send<Result> = (group: number) => MaybePromise<Result>;
/** The result of a read after any link was followed. */
export type Followed<Result> = Exclude<Result, Moved> | typeof NOT_FOUND | Unavailable;

/**
 * Takes requests from a path's home group to the group of the fork at that path. Only this class
 * follows such links. `forks.ts` creates and removes them.
 */
export class ForkLinks {
  readonly #access: GroupAccess;
  readonly #clock: Clock;

  constructor(access: GroupAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
  }

  /** Sends a read to the path's home group, and then to the fork's group, if there is a link. */
  async read<Result extends object>(key: StreamKey, send: Send<Result>): Promise<Followed<Result>> {
    const result = await send(this.#home(key));
    return isMoved(result) ? await this.forwardRead(key, result, send) : notMoved(result);
  }

  /** Sends a read to the group that the path's home group has named in `moved`. */
  async forwardRead<Result extends object>(
    key: StreamKey,
    moved: Moved,
    send: Send<Result>,
  ): Promise<Followed<Result>> {
    const link = await this.complete(key, moved);
    if ("unavailable" in link) return link;
    return link.linked ? notMoved(await send(link.target)) : NOT_FOUND;
  }

  /** Sends a write to the fork's group if there is a link. Otherwise, returns `homeResult`. */
  async forwardWrite(
    key: StreamKey,
    homeResult: CommandResult,
    send: Send<CommandResult>,
  ): Promise<CommandResult> {
    const result = isStreamMissing(homeResult) ? await this.find(key) ?? homeResult : homeResult;
    return isMoved(result) ? await send(result.target) : result;
  }

  /** The group that has a stream; undefined if the stream doesn't exist. */
  async findGroup(key: StreamKey): Promise<number | undefined | Unavailable> {
    const result = await this.#readHome(key);
    if ("unavailable" in result) return result;
    if (!isMoved(result)) return "plan" in result ? this.#home(key) : undefined;
    const link = await this.complete(key, result);
    if ("unavailable" in link) return link;
    return link.linked ? link.target : undefined;
  }

  /** Returns a path's link, after completing it; undefined if there is no fork in another group. */
  async find(key: StreamKey): Promise<Moved | Unavailable | undefined> {
    const result = await this.#readHome(key);
    if ("unavailable" in result) return result;
    if (!isMoved(result)) return undefined;
    const link = await this.complete(key, result);
    return "unavailable" in link || link.linked ? link : undefined;
  }

  /**
   * Links a fork that exists, if it isn't linked yet. The node that created it may have stopped just
   * before that, and the sweep would only link it seconds later. Without this, the path could look
   * free first, and then have a stream that is older than that result.
   */
  async complete(key: StreamKey, moved: Moved): Promise<Moved | Unavailable> {
    const { linked, target, token } = moved;
    if (linked) return moved;
    const found = await this.#access.ask(target, "link", { key });
    if ("unavailable" in found) return found;
    if (found.link?.token !== token) return moved;
    const command = { type: "link", key, token } as const;
    const result = await submitUntilKnown(this.#access, this.#clock, this.#home(key), command);
    return "unavailable" in result ? unknownAsNoLeader(result) : { ...moved, linked: true };
  }

  #readHome(key: StreamKey): MaybePromise<ReadResult> {
    return this.#access.read(this.#home(key), { key, from: "now", maxBytes: 0, touch: false });
  }

  #home(key: StreamKey): number {
    return groupOf(key, this.#access.groupCount);
  }
}

/** Whether the request has to be sent to another group. */
export function isMoved(result: object): result is Moved {
  return "ok" in result && result.ok === "moved";
}

/** Whether a request found no stream. After a write, there can still be a fork without a link. */
export function isStreamMissing(result: CommandResult | ReadResult): boolean {
  return "refused" in result && result.refused === "stream_not_found";
}

/** Treats a link in a fork's own group as a missing stream, so that only one link is followed. */
export function notMoved<Result extends object>(
  result: Result,
): Exclude<Result, Moved> | typeof NOT_FOUND {
  return isMoved(result) ? NOT_FOUND : result as Exclude<Result, Moved>;
}
