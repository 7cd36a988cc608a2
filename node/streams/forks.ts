import {
  type CommandResult,
  isUnknown,
  type MaybePromise,
  type ReadResult,
  UNKNOWN,
  unknownAsNoLeader,
} from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import type {
  Command,
  CreateStream,
  DeleteStream,
  PathEntry,
  PendingUnlink,
  Reservation,
  StreamKey,
} from "../../stream/mod.ts";
import { retryWhile, submitUntilKnown } from "../routing/retry.ts";
import { SubscriptionChanges } from "../subscriptions/changes.ts";
import { ForkLinks, isMoved, isStreamMissing, type Moved } from "./fork_links.ts";

/** Longest time between reserving a fork's path and creating the fork, in group time. */
const RESERVATION_MS = 10_000;

const RESERVED: CommandResult = { refused: "path_reserved" };
const BUSY: CommandResult = { refused: "subscription_busy" };

/** The key of a fork source that can never exist, because its bucket name is empty. */
const MISSING_SOURCE: StreamKey = "/";

/**
 * Forks whose path hashes to another group than their source's.
 *
 * A fork lives in the group of its source, whose bytes it shares. The home group of its path has a
 * link to that group. To create a fork: reserve the path in the home group, create the fork in the
 * source's group, then link the path. To delete it: end it in the source's group, then unlink the
 * path. If a crash interrupts this, the sweep finishes it.
 *
 * Linking, unlinking and forgetting are protected by the reservation's token: they can be repeated,
 * by several at once, and can arrive late. Reserving and creating are sent only once. A second copy
 * of a create could bring back a fork that was deleted in the meantime, with no path that leads to
 * it. If a create gets no result, its outcome is looked up.
 */
export class Forks {
  readonly links: ForkLinks;
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #subscriptions: SubscriptionChanges;
  /** Removals of links to deleted forks that are in progress, by reservation token and key. */
  readonly #unlinking = new Map<string, Promise<void>>();

  constructor(access: GroupAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
    this.links = new ForkLinks(access, clock);
    this.#subscriptions = new SubscriptionChanges(access, clock);
  }

  /** Creates a fork: PUT with `Stream-Forked-From`. */
  async create(command: CreateStream): Promise<CommandResult> {
    const source = command.fork?.source;
    if (source === undefined) throw new Error("invariant: a fork has a source");
    return await retryWhile(this.#clock, () => this.#attempt(command, source), isReserved);
  }

  /**
   * Handles a PUT on a path whose home group has a link to a fork in another group. The existing
   * fork decides the result, unless it has ended.
   */
  async createAtLink(moved: Moved, command: CreateStream): Promise<CommandResult> {
    // With an expired deadline, this command can't create a stream, so it is safe to resend.
    const result = await this.#submit(moved.target, {
      ...command,
      reservation: { home: this.#home(command.key), token: moved.token, deadlineMs: 0 },
    });
    // The deadline of this reservation is long over, so this result means that the fork has ended
    // and only its link is left.
    if (!("refused" in result) || result.refused !== "fork_too_late") {
      return unknownAsNoLeader(result);
    }
    await this.#unlink(command.key, moved.token, moved.target);
    return RESERVED;
  }

  /** Deletes a fork in its group, and then the links to the forks that this has ended. */
  async delete(target: number, command: DeleteStream): Promise<CommandResult> {
    const result = await this.#access.submit(target, command);
    if (!("ok" in result) || result.ok !== "deleted") return result;
    const errands = await this.#access.ask(target, "errands", { onlyUnlinks: true });
    if ("unavailable" in errands) return result;
    await Promise.all(errands.unlinks.map((errand) => this.#unlinkOnce(errand, target)));
    return result;
  }

  /**
   * Finishes an abandoned reservation: links the path if the fork exists, and frees it otherwise.
   */
  async finishReservation(reservation: PathEntry): Promise<void> {
    const { key, target, token } = reservation;
    const home = this.#home(key);
    const exists = await this.#existsFinally(reservation, home);
    if (exists === undefined) return;
    if (!exists) return void await this.#submit(home, { type: "unlink", key, token });
    const found = await this.#access.ask(target, "link", { key });
    if ("unavailable" in found) return;
    const type = found.link?.token === token ? "link" : "unlink";
    await this.#submit(home, { type, key, token });
  }

  /**
   * Removes the links that still point from their paths' home groups to deleted forks in `group`.
   * One delete can end several forks.
   */
  async removeLinks(group: number, errands: readonly PendingUnlink[]): Promise<void> {
    for (const { key, token } of errands) {
      // Not `#unlinkOnce()`: the sweep is the fallback for an unlink that hangs.
      // mark: the sweep removes the link to a fork
      await this.#unlink(key, token, group);
    }
  }

  /**
   * Whether the reserved fork exists, once it can no longer be created; undefined while it can.
   *
   * Leaders' clocks differ, so only an entry of the target's log can tell that the deadline has
   * passed. To get one, this sends a create with the same reservation and a missing source. After
   * the deadline, it fails because it is too late; before that, because it has no source.
   */
  async #existsFinally(
    { key, target, token, deadlineMs }: PathEntry,
    home: number,
  ): Promise<boolean | undefined> {
    const result = await this.#access.submit(target, {
      type: "create",
      key,
      closed: false,
      fork: { source: MISSING_SOURCE, subOffset: 0 },
      reservation: { home, token, deadlineMs },
    });
    if ("ok" in result) return true;
    if (!("refused" in result)) return undefined;
    if (result.refused === "stream_exists") return true;
    return result.refused === "fork_too_late" ? false : undefined;
  }

  /** Removes a link, unless that is in progress. Concurrent deletes can find the same links. */
  #unlinkOnce({ key, token }: PendingUnlink, target: number): Promise<void> {
    const id = `${token} ${key}`;
    const running = this.#unlinking.get(id) ??
      this.#unlink(key, token, target).finally(() => this.#unlinking.delete(id));
    this.#unlinking.set(id, running);
    return running;
  }

  /** Removes the link from a path's home group to a deleted fork, which was in group `target`. */
  async #unlink(key: StreamKey, token: number, target: number): Promise<void> {
    const cleared = await this.#submit(this.#home(key), { type: "unlink", key, token });
    if ("ok" in cleared) await this.#submit(target, { type: "forget_unlink", key, token });
  }

  async #attempt(command: CreateStream, source: StreamKey): Promise<CommandResult> {
    const home = this.#home(command.key);
    const there = await this.#readFacts(home, command.key);
    if ("unavailable" in there) return there;
    if ("ok" in there) {
      const moved = await this.links.complete(command.key, there);
      if ("unavailable" in moved) return moved;
      return moved.linked ? await this.createAtLink(moved, command) : RESERVED;
    }
    const found = await this.links.findGroup(source);
    if (typeof found === "object") return found;
    const target = found ?? groupOf(source, this.#access.groupCount);
    if (target !== home && isStreamMissing(there)) {
      return await this.#reserve(command, home, target);
    }
    const result = await this.#access.submit(home, command);
    // Another fork has taken the path in the meantime.
    if (isMoved(result)) return RESERVED;
    // If the source is in another group, the home group can't find it. It only looks for the source
    // if the stream at the path has ended in the meantime, so that isn't a final result.
    return target !== home && isSourceMissing(result) ? RESERVED : result;
  }

  async #reserve(command: CreateStream, home: number, target: number): Promise<CommandResult> {
    const { key } = command;
    const time = await this.#access.ask(target, "time", {});
    if ("unavailable" in time) return time;
    const deadlineMs = time.nowMs + RESERVATION_MS;
    const reserved = await this.#access.submit(home, { type: "reserve", key, target, deadlineMs });
    if ("ok" in reserved) {
      if (reserved.ok !== "reserved") return RESERVED;
      const { token, isNamed } = reserved;
      // Tell the groups which subscriptions are linked to this path. Before command version 6,
      // `isNamed` is undefined and this isn't needed, because all groups know all links.
      const failure = isNamed === undefined
        ? undefined
        : await this.#relinkSubscriptions(key, isNamed ? [home, target] : [target]);
      if (failure === undefined) {
        return await this.#createReserved(command, target, { home, token, deadlineMs });
      }
      if ("refused" in failure) await this.#submit(home, { type: "unlink", key, token });
      return failure;
    }
    // Even if the reservation's outcome is unknown, no fork was created, so the client can retry.
    // If the path did get reserved, the reservation expires.
    return isUnknown(reserved) ? RESERVED : reserved;
  }

  /**
   * Relinks the subscriptions that name a fork's path, so that the fork's group knows of them.
   * From here on, the path resolves to that group.
   *
   * @param groups the groups to ask for such subscriptions; their answers may be stale
   * @returns a failure if a subscription would miss the fork's messages
   */
  async #relinkSubscriptions(
    key: StreamKey,
    groups: readonly number[],
  ): Promise<CommandResult | undefined> {
    const results = await Promise.all(
      groups.map((group) => this.#access.ask(group, "naming", { key })),
    );
    const ids = new Set<string>();
    for (const result of results) {
      if ("unavailable" in result) return result;
      result.ids.forEach((id) => ids.add(id));
    }
    for (const id of ids) {
      const links = [{ key, linked: false }];
      const relinked = await this.#subscriptions.change({ type: "relink", id, links, again: true });
      if ("unavailable" in relinked) return unknownAsNoLeader(relinked);
      if ("refused" in relinked && relinked.refused !== "subscription_not_found") return BUSY;
    }
    return undefined;
  }

  async #createReserved(
    command: CreateStream,
    target: number,
    reservation: Reservation,
  ): Promise<CommandResult> {
    const { key } = command;
    const { home, token } = reservation;
    const created = await this.#create({ ...command, reservation }, target, token);
    if (isUnknown(created)) return created;
    const type = "ok" in created ? "link" : "unlink";
    const settled = await this.#submit(home, { type, key, token });
    // The fork exists, but its path may not point to it yet. The next request for the fork
    // completes this link, or else the background `Sweep` does.
    if (type === "link" && "unavailable" in settled) return UNKNOWN;
    return created;
  }

  /**
   * Creates the fork in its source's group. If there is no result, the token tells whether the fork
   * exists.
   */
  async #create(command: CreateStream, target: number, token: number): Promise<CommandResult> {
    const created = await this.#access.submit(target, command);
    if (!isUnknown(created)) return created;
    const found = await this.#access.ask(target, "link", { key: command.key });
    if ("unavailable" in found || found.link?.token !== token) return created;
    const there = await this.#readFacts(target, command.key);
    return "plan" in there ? { ok: "created", facts: there.plan.facts } : created;
  }

  #submit(group: number, command: Command): Promise<CommandResult> {
    return submitUntilKnown(this.#access, this.#clock, group, command);
  }

  #readFacts(group: number, key: StreamKey): MaybePromise<ReadResult> {
    return this.#access.read(group, { key, from: "now", maxBytes: 0, touch: false });
  }

  #home(key: StreamKey): number {
    return groupOf(key, this.#access.groupCount);
  }
}

function isReserved(result: CommandResult): boolean {
  return "refused" in result && result.refused === "path_reserved";
}

function isSourceMissing(result: CommandResult): boolean {
  return "refused" in result && result.refused === "fork_source_not_found";
}
