/**
 * Rate limits, quotas and fairness between callers. After authentication, a request passes:
 *
 * ```text
 * callers.ts ───► caller.ts ───► fairness.ts ───► reports.ts ───► bucket_sizes.ts ───► its route
 * who is it?      its rates      its turn         live reads      writes
 *                 429            503              429             507
 * ```
 *
 * `bucket_sizes.ts` is in `node/streams/`; the other files are in this folder. A write to a stream
 * skips `fairness.ts`, and takes its turn in `write_queue.ts` once its route has read the body.
 * Under overload, most small writes take that turn before all of this (`lobby.ts`).
 *
 * If no limits are set, only long-lived requests and those that store data elsewhere take this
 * path, unless the shard is overloaded or an operator is monitoring it. Begin with
 * {@linkcode Limiter.admit}, which runs these steps.
 *
 * @module
 */

import type { Clock, Random } from "../../io/mod.ts";
import { LIMIT_KINDS } from "../../node/config/limit_options.ts";
import { type Area, BucketSizes } from "../../node/streams/bucket_sizes.ts";
import type { Listings } from "../../node/streams/listing.ts";
import { countSubscriptions, storedCreator } from "../../node/subscriptions/creators.ts";
import {
  type BusyCaller,
  type LimitName,
  parseDecimal,
  RETRY_AFTER,
  type Route,
} from "../../protocol/mod.ts";
import type { Admission, FanOut, GroupAccess, MaybePromise } from "../../shard/mod.ts";
import { type Credentials, type Limits, ownerOf } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondError } from "../reply.ts";
import type { BodyReader } from "../transport/body.ts";
import { Addresses } from "./address.ts";
import type { Caller } from "./caller.ts";
import { Callers } from "./callers.ts";
import { BYTES_PER_COST, Fairness, type Share } from "./fairness.ts";
import { Reports } from "./reports.ts";
import { canOnlyClose, headerBytesOf, inputBytesOf } from "./stored_headers.ts";
import { type Addition, SubscriptionSizes } from "./subscription_sizes.ts";
import { SubscriptionSlots } from "./subscriptions.ts";
import { type Counters, Usage } from "./usage.ts";
import type { WriteQueue } from "./write_queue.ts";

/** The shard counts as overloaded while its in-flight request bodies exceed this size. */
const BODIES_BYTES_BUSY = 4 << 20;
/** How long the shard still counts as overloaded after the last sign of overload. */
const BUSY_MS = 2_000;
/**
 * The queueing cost of a request with a rejected token, where a small request costs 1.
 * It is higher because rejecting the token may have taken a signature check.
 */
const REFUSED_COST = 16;

/** The properties of a request that decide which limits apply. */
export interface Purpose {
  /** The stream or subscription. Those of a heavy caller take turns. */
  readonly key?: string;
  /** The stream or bucket that stores the request's body. */
  readonly target?: Pick<Route, "bucket" | "key"> | undefined;
  /** Whether the request is long-lived, and counts against the caller's connection limit. */
  readonly staysOpen?: boolean | undefined;
  /** Whether the request takes its turn later, in the queue for writes. */
  readonly usesWriteQueue?: boolean | undefined;
  /** Whether the request is exempt from limits. It can still be queued, in a separate queue. */
  readonly isFree?: boolean | undefined;
  /** Whether the request's token was rejected. */
  readonly isRefused?: boolean;
}

/** Options of {@linkcode Limiter}. */
export interface LimiterOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly access: GroupAccess;
  readonly listings: Pick<Listings, "sizeOf">;
  readonly admission: Pick<Admission, "isBusy">;
  readonly writes: Pick<WriteQueue, "size">;
  /** The limit of queued reads per caller. All readers at one address count as one caller. */
  readonly waitingReadsMax: number;
  readonly bodies: Pick<BodyReader, "budget" | "count">;
  /** No route accepts a longer body. */
  readonly bodyBytesMax: number;
  readonly fanOut: Pick<FanOut, "isBusy" | "startHeavy" | "charge">;
  /** The default limits, for callers whose token sets none. */
  readonly limits?: Limits | undefined;
  readonly trustedProxies?: readonly string[] | undefined;
  readonly onError: (reason: unknown) => void;
}

/** Decides whether, and when, the requests of a shard's clients are handled. */
export class Limiter {
  readonly addresses: Addresses;
  /** The number of rejected requests, by limit. */
  readonly refused: Record<LimitName, number> = {
    connections: 0,
    requests: 0,
    bytes: 0,
    bucket_bytes: 0,
    subscriptions: 0,
    fair_share: 0,
  };
  readonly #options: LimiterOptions;
  readonly #counters: Counters;
  readonly #places: SubscriptionSlots;
  readonly #subscriptionSizes: SubscriptionSizes;
  #busyUntilMs = -Infinity;

  constructor(options: LimiterOptions) {
    const { access, clock, onError } = this.#options = options;
    const fairness = new Fairness(clock, options.fanOut, options.waitingReadsMax);
    const callers = new Callers(clock, options.limits);
    const reports = new Reports(options, () => callers.all(), onError);
    const sizes = new BucketSizes(clock, options.listings);
    this.#counters = { clock, callers, reports, sizes, fairness };
    this.addresses = new Addresses(options.trustedProxies);
    this.#subscriptionSizes = new SubscriptionSizes(access, clock);
    this.#places = new SubscriptionSlots((...asked) => countSubscriptions(access, clock, ...asked));
  }

  /**
   * Names the caller that takes turns with others. Many clients can use one token, so each address
   * is a caller, unless the token belongs to one user. Rate limits differ: by default, all clients
   * of a static token are one {@linkcode Caller}.
   */
  callerOf(
    { credentials, request, arrival }: Pick<Exchange, "credentials" | "request" | "arrival">,
  ): string {
    const { name, isUser, isPerAddress } = this.#counters.callers.identityOf(credentials);
    if (isUser && !isPerAddress) return name;
    const address = this.addresses.networkOf(request.headers, arrival);
    return credentials === undefined ? address : `${name} at ${address}`;
  }

  /** Whether a caller's writes count against a rate limit or a quota. */
  limitsWritesOf(credentials: Credentials | undefined): boolean {
    const { requests, bytes, bucketBytes } = this.#counters.callers.identityOf(credentials).limits;
    return (requests ?? bytes ?? bucketBytes) !== undefined;
  }

  /** Whether a short-lived request must pass {@linkcode Limiter.admit}. This check is cheap. */
  appliesTo(exchange: Exchange): boolean {
    const { callers } = this.#counters;
    return callers.identityOf(exchange.credentials).isLimited || this.#isBusy(exchange.startMs) ||
      callers.requests.isCounting;
  }

  /** Calls `goOn` once the request may be handled, or replies with a rejection. */
  admit(exchange: Exchange, purpose: Purpose, goOn: () => void): void {
    const { request, arrival, startMs: nowMs } = exchange;
    const { fairness, callers } = this.#counters;
    const identity = callers.identityOf(exchange.credentials);
    const isBusy = this.#isBusy(nowMs);
    const address = identity.isPerAddress ? this.addresses.networkOf(request.headers, arrival) : "";
    const caller = callers.of(identity, address, nowMs);
    const share = isBusy || purpose.staysOpen ? this.#shareOf(exchange, purpose) : undefined;
    const usage = exchange.usage = new Usage(this.#counters, identity, caller, share);
    const needsLength = isBusy || caller.bytes !== undefined || callers.bytes.isCounting ||
      (purpose.target !== undefined && identity.limits.bucketBytes !== undefined);
    const bytes = needsLength ? this.#lengthOf(exchange, usage, purpose) : 0;
    const refusal = purpose.isFree ? undefined : this.#checkRates(usage, bytes ?? 0, nowMs);
    let cost = purpose.isRefused ? REFUSED_COST : 1;
    if (refusal === undefined) cost += (bytes ?? 0) / BYTES_PER_COST;
    const waitsLater = purpose.usesWriteQueue && refusal === undefined;
    const isLight = !isBusy || share === undefined || waitsLater || share.use(cost, nowMs);
    if (isLight || !fairness.isContested(nowMs)) {
      if (refusal !== undefined) return exchange.reply(refusal);
      return this.#reserve(exchange, usage, purpose, bytes, goOn);
    }
    // Even a request that will be rejected waits in the queue first. Otherwise, a client that
    // retries immediately would keep the shard busy.
    fairness.wait(share, purpose.key ?? "", cost, (isInTime) => {
      if (refusal !== undefined) return exchange.reply(refusal);
      if (!isInTime) return exchange.reply(this.#refuse(usage, "fair_share"));
      usage.hasHadTurn = true;
      try {
        this.#reserve(exchange, usage, purpose, bytes, goOn);
      } catch (reason) {
        exchange.fail(reason);
      }
    });
  }

  /**
   * Reserves quota in a bucket or folder, for data whose size only the route's handler knows.
   * Returns a rejection if the quota is used up.
   */
  async refuseBytes(
    usage: Usage,
    area: Area,
    bytes: number,
    overhead: number = 0,
  ): Promise<Reply | undefined> {
    const hasRoom = await usage.reserve(area, bytes, overhead);
    return hasRoom ? undefined : this.#refuse(usage, "bucket_bytes", 0, area);
  }

  /** Returns the rejection for a caller that exceeds its fair share of a full pool of slots. */
  rejectOverFairShare(usage: Usage): Reply {
    return this.#refuse(usage, "fair_share");
  }

  /**
   * Calls `create`, unless the subscription is new and the caller already has too many.
   *
   * @param name the name of the caller's token, for display
   * @param create receives the creator string to store
   */
  async subscribe(
    exchange: Exchange,
    usage: Usage,
    id: string,
    name: string,
    create: (creator: string) => Promise<Reply>,
  ): Promise<Reply> {
    const { subscriptionsMax } = usage.identity, creator = this.#creatorOf(exchange, usage, name);
    const result = await this.#places.take(id, creator, subscriptionsMax, () => create(creator));
    if (typeof result !== "string") return result;
    if (result === "subscriptions") return this.#refuse(usage, result);
    this.#count(usage.caller, result);
    const message = `there are too many subscriptions, and ${whoOf(usage)} has more than others`;
    return respondError("subscription_limit", {}, { message });
  }

  /** Calls `change`, unless the caller's subscriptions would exceed their size quota. */
  async addToSubscription(
    exchange: Exchange,
    name: string,
    addition: Addition,
    change: () => Promise<Reply>,
  ): Promise<Reply> {
    const { usage } = exchange;
    if (usage === undefined) return await change();
    const creator = this.#creatorOf(exchange, usage, name);
    const reply = await this.#subscriptionSizes.add(usage.identity, creator, addition, change);
    if (reply !== undefined) return reply;
    this.#count(usage.caller, "bucket_bytes");
    const message = `the subscriptions of ${
      whoOf(usage)
    } have filled its quota: delete one, or remove streams from one`;
    return respondError("bucket_full", {}, { message });
  }

  #creatorOf({ credentials, request, arrival }: Exchange, usage: Usage, name: string): string {
    const { isPerAddress, isUser } = usage.identity;
    const address = isPerAddress ? this.addresses.networkOf(request.headers, arrival) : "";
    return storedCreator(name, isPerAddress || isUser ? ownerOf(credentials, address) : undefined);
  }

  /** Returns the busiest callers, or undefined until requests have been counted for a second. */
  report(): BusyCaller[] | undefined {
    return this.#counters.callers.report();
  }

  close(): void {
    this.#counters.reports.close();
  }

  #isBusy(nowMs: number): boolean {
    const { admission, bodies, fanOut, writes } = this.#options;
    const hasQueue = fanOut.isBusy || writes.size > 0;
    if (admission.isBusy || bodies.budget.bytes > BODIES_BYTES_BUSY || hasQueue) {
      this.#busyUntilMs = nowMs + BUSY_MS;
    }
    return nowMs < this.#busyUntilMs;
  }

  /** Returns the share (a caller's queue and accounting) that a request belongs to. */
  #shareOf(exchange: Exchange, { isFree, staysOpen }: Purpose): Share {
    const caller = this.callerOf(exchange);
    const kind = staysOpen || exchange.method === "GET" ? "reads" : "others";
    const name = isFree ? `free ${caller}` : caller;
    return this.#counters.fairness.shareOf(name, kind, exchange.startMs);
  }

  /**
   * Returns the body's `Content-Length`. Without one, returns undefined, counts the bytes as they
   * arrive, and checks the bucket's quota when the body ends.
   */
  #lengthOf({ method, request }: Exchange, usage: Usage, { target }: Purpose): number | undefined {
    if (method === "GET" || method === "HEAD") return 0;
    const { bodies, bodyBytesMax } = this.#options;
    const length = parseDecimal(request.headers.get("content-length") ?? "");
    // An oversized body costs nothing, because the route rejects it without reading it.
    if (length !== undefined) return length > bodyBytesMax ? 0 : length;
    if (request.body === null) return 0;
    bodies.count(request, {
      onBytes: (bytes) => usage.addUnannounced(bytes, true),
      onEnd: async (length) => {
        const refusal = target && await this.refuseBytes(usage, usage.areaOf(target), length);
        return refusal ? "bucket_full" : undefined;
      },
    });
  }

  /** Charges a request to the caller's rate limits. Returns a rejection if it exceeds them. */
  #checkRates(usage: Usage, bytes: number, nowMs: number): Reply | undefined {
    const { caller } = usage;
    const requestsMs = caller.requests?.waitMs(1, nowMs) ?? 0;
    const bytesMs = caller.bytes?.waitMs(bytes, nowMs) ?? 0;
    if (requestsMs > bytesMs) return this.#refuse(usage, "requests", requestsMs);
    if (bytesMs > 0) return this.#refuse(usage, "bytes", bytesMs);
    usage.addRequest(bytes, nowMs);
  }

  /** Reserves a connection for a live read, or quota for a write. Then calls `goOn` or rejects. */
  #reserve(
    exchange: Exchange,
    usage: Usage,
    { target, staysOpen: isConnection }: Purpose,
    bytes: number | undefined,
    goOn: () => void,
  ): void {
    const { caller } = usage;
    const { bucketBytes } = usage.identity.limits;
    const { reports } = this.#counters;
    let hasRoom: MaybePromise<boolean>, area: Area | undefined;
    if (isConnection) {
      hasRoom = reports.open(caller, exchange.startMs);
    } else if (target === undefined || bucketBytes === undefined) {
      return goOn();
    } else {
      if (bytes === 0 && canOnlyClose(exchange)) return goOn();
      area = usage.areaOf(target);
      hasRoom = usage.reserve(
        area,
        (bytes ?? 0) + inputBytesOf(exchange),
        headerBytesOf(exchange, target.key),
      );
    }
    const decide = (hasRoom: boolean) => {
      if (hasRoom && isConnection) usage.retain();
      if (hasRoom) goOn();
      else {
        exchange.reply(
          this.#refuse(usage, isConnection ? "connections" : "bucket_bytes", 0, area),
        );
      }
    };
    if (hasRoom instanceof Promise) hasRoom.then(decide).catch((reason) => exchange.fail(reason));
    else decide(hasRoom);
  }

  #count(caller: Caller, limit: LimitName): void {
    const refused = caller.refused ??= {};
    refused[limit] = (refused[limit] ?? 0) + 1;
    this.refused[limit]++;
  }

  /**
   * Counts and returns the rejection of a request that exceeds `limit`.
   *
   * @param area the bucket or folder that is full, if `limit` is `bucket_bytes`
   */
  #refuse(usage: Usage, limit: LimitName, waitMs = 0, area: Area = ""): Reply {
    this.#count(usage.caller, limit);
    const reply = refusalOf(usage, limit, area);
    if (waitMs > 0) reply.headers[RETRY_AFTER] = String(Math.ceil(waitMs / 1_000));
    return reply;
  }
}

/**
 * Describes the caller for an error message, as "this user" or similar. Omits the caller's
 * name, which is untrusted and would end up in logs.
 */
function whoOf({ caller }: Usage): string {
  return `this ${caller.name.split(" ", 1)[0]}`.replace("issuer", "token");
}

function refusalOf(usage: Usage, limit: LimitName, area: Area): Reply {
  const { limits, subscriptionsMax, folders } = usage.identity;
  const { connections, requests, bytes, bucketBytes = 0 } = limits;
  const who = whoOf(usage);
  const refuse = (code: Parameters<typeof respondError>[0], message: string) =>
    respondError(code, {}, { message });
  if (limit === "connections") {
    const most = `${who} can have ${connections} live ${connections === 1 ? "read" : "reads"}`;
    return refuse("connection_limit", `${most} at a time: end one, or read many streams with one`);
  }
  if (limit === "requests" && requests !== undefined) {
    const most = LIMIT_KINDS.requests.write(requests);
    return refuse("request_limit", `${who} has reached its rate limit for requests, ${most}`);
  }
  if (limit === "bytes" && bytes !== undefined) {
    const most = LIMIT_KINDS.bytes.write(bytes);
    return refuse("byte_limit", `${who} has reached its rate limit for bytes, ${most}`);
  }
  if (limit === "fair_share") {
    return refuse("overloaded", `the server is overloaded, and ${who} sends more than others`);
  }
  if (limit === "subscriptions") {
    const most = `${who} has reached its quota of subscriptions, ${subscriptionsMax}`;
    return refuse("subscription_limit", `${most}: delete one`);
  }
  const most = LIMIT_KINDS.bucket_bytes.write(bucketBytes);
  if (area.indexOf("/") < area.length - 1) {
    const what = folders.includes(area) ? "its folder" : "answers of the proxy";
    return refuse(
      "bucket_full",
      `${who} can store up to ${most} in ${what}: delete something there`,
    );
  }
  return refuse("bucket_full", `the bucket is full: ${who} can fill it up to ${most}`);
}
