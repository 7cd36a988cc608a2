import type { Clock } from "../../io/mod.ts";
import type { BusyCaller, LimitName } from "../../protocol/mod.ts";
import { largestKeysOf, Rates } from "../../shard/mod.ts";
import { SUBSCRIPTIONS_MAX } from "../../stream/subscriptions/subscriptions.ts";
import { type Credentials, effectiveLimits, type Limits } from "../auth/mod.ts";
import { Caller } from "./caller.ts";

/**
 * Above this many callers, those without live reads are evicted, even if that forgets usage
 * that still counts against their rate limits.
 */
const CALLERS_MAX = 100_000;
/** How many callers are checked for eviction each time a new one is added. */
const EVICTION_CHECKS = 4;
const IDLE_MS = 60_000;
/** How long after a caller's last request its rejections stay visible to operators. */
const REFUSED_MS = 15 * 60_000;
/** Subjects are truncated to this length, because they are untrusted and unbounded. */
const SUBJECT_LENGTH_MAX = 256;

/** The name and the limits that all requests with the same token share. */
export interface Identity {
  readonly id: string;
  readonly name: string;
  readonly limits: Limits;
  /** Whether each client address counts as a separate caller. */
  readonly isPerAddress: boolean;
  /** Whether the token belongs to a single user. Other tokens may be shared by many clients. */
  readonly isUser: boolean;
  readonly isLimited: boolean;
  /** The maximum number of subscriptions; can be `Infinity`. */
  readonly subscriptionsMax: number;
  /**
   * The key prefixes of the caller's own folders. For a write into one of them, the quota
   * `bucket_bytes` applies to the size of that folder instead of the whole bucket.
   */
  readonly folders: readonly string[];
}

/** Tracks the callers of a shard, and reports the busiest ones. */
export class Callers {
  readonly #clock: Clock;
  readonly #options: Limits | undefined;
  readonly #anonymous: Identity;
  readonly #identities = new WeakMap<Credentials, Identity>();
  /** Callers by id. Anonymous callers are keyed by address, which avoids building a string. */
  readonly #callers = new Map<string, Caller>();
  #evictionCursor = this.#callers.entries();
  readonly requests: Rates;
  readonly bytes: Rates;

  /** @param options the default limits, for callers whose token sets none */
  constructor(clock: Clock, options: Limits | undefined) {
    this.#clock = clock;
    this.#options = options;
    this.#anonymous = identityOf(undefined, options);
    this.requests = new Rates(clock);
    this.bytes = new Rates(clock);
  }

  identityOf(credentials: Credentials | undefined): Identity {
    if (credentials === undefined) return this.#anonymous;
    let identity = this.#identities.get(credentials);
    if (identity === undefined) {
      identity = identityOf(credentials, this.#options);
      this.#identities.set(credentials, identity);
    }
    return identity;
  }

  /** Finds or creates a caller. @param address only used if `identity.isPerAddress` */
  of(identity: Identity, address: string, nowMs: number): Caller {
    const { id, name, limits, isPerAddress } = identity;
    const isAnonymous = identity === this.#anonymous;
    const key = isAnonymous ? address : isPerAddress ? `${id} ${address}` : id;
    let caller = this.#callers.get(key);
    if (caller === undefined) {
      this.#evictIdle(nowMs);
      const where = `${isAnonymous ? " " : " at "}${address || "unknown"}`;
      caller = isPerAddress
        ? new Caller(`${id} ${address}`, name + where, limits)
        : new Caller(id, name, limits);
      this.#callers.set(key, caller);
    }
    caller.usedMs = nowMs;
    return caller;
  }

  all(): Iterable<Caller> {
    return this.#callers.values();
  }

  /** Returns the busiest callers, or undefined until requests have been counted for a second. */
  report(): BusyCaller[] | undefined {
    const requests = this.requests.report(), bytes = this.bytes.report();
    if (requests === undefined || bytes === undefined) return undefined;
    const sinceMs = this.#clock.monotonicMs() - REFUSED_MS;
    const connections = new Map<string, number>(), refusals = new Map<string, number>();
    const reasons = new Map<string, Partial<Record<LimitName, number>>>();
    for (const { name, connections: open, refused, usedMs } of this.all()) {
      if (open > 0) connections.set(name, (connections.get(name) ?? 0) + open);
      if (refused === undefined || usedMs < sinceMs) continue;
      const sums = reasons.get(name) ?? {};
      for (const [limit, count] of Object.entries(refused) as [LimitName, number][]) {
        sums[limit] = (sums[limit] ?? 0) + count;
        refusals.set(name, (refusals.get(name) ?? 0) + count);
      }
      reasons.set(name, sums);
    }
    return Array.from(largestKeysOf(requests, bytes, connections, refusals), (name) => ({
      sender: name,
      connections: connections.get(name) ?? 0,
      requests_per_second: requests.get(name) ?? 0,
      bytes_per_second: bytes.get(name) ?? 0,
      refused: reasons.get(name) ?? {},
    }));
  }

  /** Checks the next few callers, and evicts the idle ones. */
  #evictIdle(nowMs: number): void {
    for (let checks = 0; checks < EVICTION_CHECKS; checks++) {
      const { done, value } = this.#evictionCursor.next();
      if (done) {
        this.#evictionCursor = this.#callers.entries();
        return;
      }
      const [key, caller] = value;
      const isIdle = nowMs - caller.usedMs > (caller.refused ? REFUSED_MS : IDLE_MS);
      const hasToGo = this.#callers.size > CALLERS_MAX && caller.connections === 0;
      if (hasToGo || (isIdle && !caller.isInUse(nowMs))) this.#callers.delete(key);
    }
  }
}

function identityOf(credentials: Credentials | undefined, options: Limits = {}): Identity {
  const { source, subject, streams, limits: own = {} } = credentials ?? {};
  const isUser = subject !== undefined;
  const name = source === undefined
    ? "address"
    : isUser
    ? `user ${subject.slice(0, SUBJECT_LENGTH_MAX)} (${source.name})`
    : `${source.type} ${source.name}`;
  const limits = effectiveLimits(own, options);
  const { connections, requests, bytes } = limits;
  const rates = [requests, bytes].map((rate) => rate && `${rate.amount}/${rate.periodMs}`);
  // A static token can belong to a user, too. Its name then serves as the user's name.
  const user = source?.type === "token" ? source.name : subject;
  return {
    id: [name, source?.id, connections, ...rates].join(),
    name,
    limits,
    // By default, treat each address as a caller if the token has no `sub` claim, because
    // nothing else tells an issuer's users apart.
    isPerAddress: own.isPerAddress ?? (source?.type !== "token" && !isUser),
    isUser,
    isLimited: Object.values(limits).some((limit) => limit !== undefined),
    subscriptionsMax: own.subscriptions ?? options.subscriptions ??
      (isUser ? SUBSCRIPTIONS_MAX : Infinity),
    folders: user === undefined ? [] : streams?.foldersNamed(user) ?? [],
  };
}
