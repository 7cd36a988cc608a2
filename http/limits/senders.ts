import type { Clock } from "../../io/mod.ts";
import type { BusySender, LimitName } from "../../protocol/mod.ts";
import { largestKeysOf, Rates } from "../../shard/mod.ts";
import { SUBSCRIPTIONS_MAX } from "../../stream/subscriptions/subscriptions.ts";
import { type Credentials, effectiveLimits, type Limits } from "../auth/mod.ts";
import { Sender } from "./sender.ts";

/** Most senders without live reads. Above this, debts are forgotten, too. */
const SENDERS_MAX = 100_000;
/** Senders to check for each new one, whether they can be forgotten. */
const EVICTION_CHECKS = 4;
const IDLE_MS = 60_000;
/** How long operators see that a sender was refused, after its last request. */
const REFUSED_MS = 15 * 60_000;
/** Subjects can have any length, and others choose them. */
const SUBJECT_LENGTH_MAX = 256;

/** What all requests with the same token have in common. */
export interface Identity {
  readonly id: string;
  readonly name: string;
  readonly limits: Limits;
  /** Whether each address is a sender of its own. */
  readonly isPerAddress: boolean;
  /** Whether the token belongs to one user. Others may be used by many. */
  readonly isUser: boolean;
  readonly isLimited: boolean;
  /** How many subscriptions it can have; can be `Infinity`. */
  readonly subscriptionsMax: number;
  /** How the keys of its own streams begin. In these, `bucket_bytes` only measures its own. */
  readonly folders: readonly string[];
}

/** The senders of a shard's requests, and who of them uses the most. */
export class Senders {
  readonly #clock: Clock;
  readonly #options: Limits | undefined;
  readonly #anonymous: Identity;
  readonly #identities = new WeakMap<Credentials, Identity>();
  /** By their id; without a token, by their address, which is found faster than a new text. */
  readonly #senders = new Map<string, Sender>();
  #evictionCursor = this.#senders.entries();
  readonly requests: Rates;
  readonly bytes: Rates;

  /** @param options the limits of everybody whose token has none */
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

  /** @param address only needed if the identity is per address */
  of(identity: Identity, address: string, nowMs: number): Sender {
    const { id, name, limits, isPerAddress } = identity;
    const isAnonymous = identity === this.#anonymous;
    const key = isAnonymous ? address : isPerAddress ? `${id} ${address}` : id;
    let sender = this.#senders.get(key);
    if (sender === undefined) {
      this.#forget(nowMs);
      const where = `${isAnonymous ? " " : " at "}${address || "unknown"}`;
      sender = isPerAddress
        ? new Sender(`${id} ${address}`, name + where, limits)
        : new Sender(id, name, limits);
      this.#senders.set(key, sender);
    }
    sender.usedMs = nowMs;
    return sender;
  }

  all(): Iterable<Sender> {
    return this.#senders.values();
  }

  /** Returns undefined until requests have been counted for a second. */
  report(): BusySender[] | undefined {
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
    return Array.from(largestKeysOf(requests, bytes, connections, refusals), (sender) => ({
      sender,
      connections: connections.get(sender) ?? 0,
      requests_per_second: requests.get(sender) ?? 0,
      bytes_per_second: bytes.get(sender) ?? 0,
      refused: reasons.get(sender) ?? {},
    }));
  }

  /** Checks the next few senders, and forgets those that have been idle. */
  #forget(nowMs: number): void {
    for (let checks = 0; checks < EVICTION_CHECKS; checks++) {
      const { done, value } = this.#evictionCursor.next();
      if (done) return void (this.#evictionCursor = this.#senders.entries());
      const [key, sender] = value;
      const isIdle = nowMs - sender.usedMs > (sender.refused ? REFUSED_MS : IDLE_MS);
      const hasToGo = this.#senders.size > SENDERS_MAX && sender.connections === 0;
      if (hasToGo || (isIdle && !sender.isInUse(nowMs))) this.#senders.delete(key);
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
  // A token of the auth file can be that of a user, too.
  const user = source?.type === "token" ? source.name : subject;
  return {
    id: [name, source?.id, connections, ...rates].join(),
    name,
    limits,
    // Without a subject, nothing but the address tells the users of an issuer apart.
    isPerAddress: own.isPerAddress ?? (source?.type !== "token" && !isUser),
    isUser,
    isLimited: Object.values(limits).some((limit) => limit !== undefined),
    subscriptionsMax: own.subscriptions ?? options.subscriptions ??
      (isUser ? SUBSCRIPTIONS_MAX : Infinity),
    folders: user === undefined ? [] : streams?.foldersNamed(user) ?? [],
  };
}
