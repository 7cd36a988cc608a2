/**
 * Keeps one sender from taking the whole server. After its token was checked, a request passes:
 *
 * ```text
 * senders.ts ───► sender.ts ───► fairness.ts ───► reports.ts ───► bucket_sizes.ts ───► its route
 * who is it?      its rates      its turn         live reads      writes
 *                 429            503              429             507
 * ```
 *
 * Without limits, only requests that stay open or store something elsewhere take this way, unless the
 * shard is overloaded or an operator watches it. Begin with {@linkcode Limiter.admit}, which leads a
 * request through these steps.
 *
 * @module
 */

import type { Clock, Random } from "../../io/mod.ts";
import { LIMIT_KINDS } from "../../node/config/limit_options.ts";
import { type Area, BucketSizes } from "../../node/streams/bucket_sizes.ts";
import type { Listings } from "../../node/streams/listing.ts";
import { countSubscriptions, storedCreator } from "../../node/subscriptions/creators.ts";
import {
  type BusySender,
  type LimitName,
  parseDecimal,
  RETRY_AFTER,
  type Route,
} from "../../protocol/mod.ts";
import type { Admission, FanOut, GroupAccess, MaybePromise } from "../../shard/mod.ts";
import { type Limits, ownerOf } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { type Reply, respondError } from "../reply.ts";
import type { BodyReader } from "../transport/body.ts";
import { Addresses } from "./address.ts";
import { BYTES_PER_COST, Fairness, type SenderShare } from "./fairness.ts";
import { Reports } from "./reports.ts";
import type { Sender } from "./sender.ts";
import { type Identity, Senders } from "./senders.ts";
import { canOnlyClose, headerBytesOf, inputBytesOf } from "./stored_headers.ts";
import { type Addition, SubscriptionSizes } from "./subscription_sizes.ts";
import { SubscriptionPlaces } from "./subscriptions.ts";
import { TaskQueue } from "./task_queue.ts";
import { type Counters, Usage } from "./usage.ts";

/** If bodies of this size wait for their response, the shard counts as overloaded. */
const BODIES_BYTES_BUSY = 4 << 20;
/** How long it counts as overloaded afterwards. */
const BUSY_MS = 2_000;
/** The work of a request with a token that is refused. Its signature may have been checked. */
const REFUSED_COST = 16;

/** What a request is for. */
export interface Purpose {
  /** The stream or bucket that gets its body. */
  readonly target?: Pick<Route, "bucket" | "key"> | undefined;
  /** Whether it takes one of its sender's connections. */
  readonly staysOpen?: boolean | undefined;
  /** Whether no limit applies. It still takes turns with others of its kind. */
  readonly isFree?: boolean | undefined;
  /** Whether its token was refused. */
  readonly isRefused?: boolean;
}

/** Options of {@linkcode Limiter}. */
export interface LimiterOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly access: GroupAccess;
  readonly listings: Pick<Listings, "sizeOf">;
  readonly admission: Pick<Admission, "isBusy">;
  readonly bodies: Pick<BodyReader, "bytesInFlight" | "bytesMax" | "count">;
  readonly fanOut: Pick<FanOut, "waiting">;
  /** How many reads of one sender can wait for their turn. */
  readonly waitingReadsMax: number;
  /** The limits of everybody whose token has none. */
  readonly limits?: Limits | undefined;
  readonly trustedProxies?: readonly string[] | undefined;
  readonly onError: (reason: unknown) => void;
}

/** Decides whether, and when, the requests of a shard's clients are handled. */
export class Limiter {
  readonly addresses: Addresses;
  /** How many requests were refused, by the limit. */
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
  readonly #fairness: Fairness;
  readonly #places: SubscriptionPlaces;
  readonly #subscriptionSizes: SubscriptionSizes;
  #busyUntilMs = -Infinity;

  constructor(options: LimiterOptions) {
    const { access, clock, onError } = this.#options = options;
    const queue = new TaskQueue(clock);
    const senders = new Senders(clock, options.limits);
    const reports = new Reports(options, () => senders.all(), onError);
    const sizes = new BucketSizes(clock, options.listings);
    this.#counters = { clock, senders, reports, sizes, queue };
    this.addresses = new Addresses(options.trustedProxies);
    this.#fairness = new Fairness(queue, options.waitingReadsMax);
    this.#subscriptionSizes = new SubscriptionSizes(access, clock);
    this.#places = new SubscriptionPlaces((...asked) =>
      countSubscriptions(access, clock, ...asked)
    );
  }

  /** Whether several senders compete, so that it matters whose writes are refused. */
  get isContested(): boolean {
    return this.#fairness.isContested(this.#options.clock.monotonicMs());
  }

  /** Whether a brief request has to pass {@linkcode Limiter.admit}. This costs next to nothing. */
  concerns(exchange: Exchange): boolean {
    const { senders } = this.#counters;
    return senders.identityOf(exchange.credentials).isLimited || this.#isBusy(exchange.startMs) ||
      senders.requests.isCounting;
  }

  /** Calls `goOn` when the request can be handled, or refuses it. */
  admit(exchange: Exchange, purpose: Purpose, goOn: () => void): void {
    const { request, arrival, startMs: nowMs } = exchange;
    const { senders } = this.#counters;
    const identity = senders.identityOf(exchange.credentials);
    const isBusy = this.#isBusy(nowMs);
    const hasShare = isBusy || purpose.staysOpen;
    const address = identity.isPerAddress || (hasShare && !identity.isUser)
      ? this.addresses.networkOf(request.headers, arrival)
      : "";
    const sender = senders.of(identity, address, nowMs);
    const share = hasShare
      ? this.#shareOf(identity, sender, address, purpose, exchange)
      : undefined;
    const usage = exchange.usage = new Usage(this.#counters, identity, sender, share);
    const needsLength = isBusy || sender.bytes !== undefined || senders.bytes.isCounting ||
      (purpose.target !== undefined && identity.limits.bucketBytes !== undefined);
    const bytes = needsLength ? this.#lengthOf(exchange, usage, purpose) : 0;
    const refusal = purpose.isFree ? undefined : this.#checkRates(usage, bytes ?? 0, nowMs);
    let cost = purpose.isRefused ? REFUSED_COST : 1;
    if (refusal === undefined) cost += (bytes ?? 0) / BYTES_PER_COST;
    const isLight = !isBusy || share === undefined || share.use(cost, nowMs);
    if (isLight || !this.#fairness.isContested(nowMs)) {
      if (refusal !== undefined) return exchange.reply(refusal);
      return this.#reserve(exchange, usage, purpose, bytes, goOn);
    }
    // Refusals wait, too. Otherwise, a client that tries again at once would keep the shard busy.
    this.#fairness.wait(share, cost, (isInTime) => {
      if (refusal !== undefined) return exchange.reply(refusal);
      if (!isInTime) return exchange.reply(this.#refuse(usage, "fair_share"));
      usage.begin(purpose.staysOpen ? 0 : cost);
      try {
        this.#reserve(exchange, usage, purpose, bytes, goOn);
      } catch (reason) {
        exchange.fail(reason);
      }
    });
  }

  /** For bytes that only a route knows of: keeps room for them in an area, or returns the refusal. */
  async refuseBytes(
    usage: Usage,
    area: Area,
    bytes: number,
    overhead: number = 0,
  ): Promise<Reply | undefined> {
    const hasRoom = await usage.reserve(area, bytes, overhead);
    return hasRoom ? undefined : this.#refuse(usage, "bucket_bytes", 0, area);
  }

  /** Returns the response for a sender that has more than its share of places that are all taken. */
  refusePlace(usage: Usage): Reply {
    return this.#refuse(usage, "fair_share");
  }

  /**
   * Calls `create` unless a subscription is new, and its sender has too many.
   *
   * @param name of the sender's token, for people
   * @param create gets the creator to store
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
    this.#count(usage.sender, result);
    const message = `there are too many subscriptions, and ${whoOf(usage)} has more than others`;
    return respondError("subscription_limit", {}, { message });
  }

  /** Calls `change` unless the subscriptions of its sender would get too large. */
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
    this.#count(usage.sender, "bucket_bytes");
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

  /** Who uses the most; undefined until requests have been counted for a second. */
  report(): BusySender[] | undefined {
    return this.#counters.senders.report();
  }

  close(): void {
    this.#counters.reports.close();
  }

  #isBusy(nowMs: number): boolean {
    const { admission, bodies, fanOut } = this.#options;
    const hasQueue = this.#counters.queue.size > 0 || fanOut.waiting > 0;
    if (admission.isBusy || bodies.bytesInFlight > BODIES_BYTES_BUSY || hasQueue) {
      this.#busyUntilMs = nowMs + BUSY_MS;
    }
    return nowMs < this.#busyUntilMs;
  }

  /** Many pages can have the same token, so each address has its own share of it. */
  #shareOf(
    { isUser, isPerAddress }: Identity,
    { name }: Sender,
    address: string,
    { isFree, staysOpen }: Purpose,
    { method, startMs }: Exchange,
  ): SenderShare {
    const own = isUser || isPerAddress ? name : `${name} at ${address}`;
    const kind = staysOpen || method === "GET" ? "reads" : "writes";
    return this.#fairness.shareOf(isFree ? `free ${own}` : own, kind, startMs);
  }

  /**
   * The announced length of a body. Without one, its bytes are counted while they arrive, and have to
   * fit into the bucket in the end.
   */
  #lengthOf({ method, request }: Exchange, usage: Usage, { target }: Purpose): number | undefined {
    if (method === "GET" || method === "HEAD") return 0;
    const { bodies } = this.#options;
    const length = parseDecimal(request.headers.get("content-length") ?? "");
    // The route refuses a longer one without reading it.
    if (length !== undefined) return length > bodies.bytesMax ? 0 : length;
    if (request.body === null) return 0;
    bodies.count(request, {
      onBytes: (bytes) => usage.addUnannounced(bytes, true),
      onEnd: async (length) => {
        const refusal = target && await this.refuseBytes(usage, usage.areaOf(target), length);
        return refusal ? "bucket_full" : undefined;
      },
    });
  }

  /** Counts a request, or returns its refusal. */
  #checkRates(usage: Usage, bytes: number, nowMs: number): Reply | undefined {
    const { sender } = usage;
    const requestsMs = sender.requests?.waitMs(1, nowMs) ?? 0;
    const bytesMs = sender.bytes?.waitMs(bytes, nowMs) ?? 0;
    if (requestsMs > bytesMs) return this.#refuse(usage, "requests", requestsMs);
    if (bytesMs > 0) return this.#refuse(usage, "bytes", bytesMs);
    usage.addRequest(bytes, nowMs);
  }

  /** Goes on if the sender has room for a live read, or the bucket for a write. */
  #reserve(
    exchange: Exchange,
    usage: Usage,
    { target, staysOpen: isConnection }: Purpose,
    bytes: number | undefined,
    goOn: () => void,
  ): void {
    const { sender } = usage;
    const { bucketBytes } = usage.identity.limits;
    const { reports } = this.#counters;
    let hasRoom: MaybePromise<boolean>, area: Area | undefined;
    if (isConnection) {
      hasRoom = reports.open(sender, exchange.startMs);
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
      if (hasRoom && isConnection) usage.hold();
      if (hasRoom) goOn();
      else {exchange.reply(
          this.#refuse(usage, isConnection ? "connections" : "bucket_bytes", 0, area),
        );}
    };
    if (hasRoom instanceof Promise) hasRoom.then(decide).catch((reason) => exchange.fail(reason));
    else decide(hasRoom);
  }

  #count(sender: Sender, limit: LimitName): void {
    const refused = sender.refused ??= {};
    refused[limit] = (refused[limit] ?? 0) + 1;
    this.refused[limit]++;
  }

  /** @param area the one that is full */
  #refuse(usage: Usage, limit: LimitName, waitMs = 0, area: Area = ""): Reply {
    this.#count(usage.sender, limit);
    const reply = refusalOf(usage, limit, area);
    if (waitMs > 0) reply.headers[RETRY_AFTER] = String(Math.ceil(waitMs / 1_000));
    return reply;
  }
}

/** Others choose the rest of a sender's name, and messages end up in logs. */
function whoOf({ sender }: Usage): string {
  return `this ${sender.name.split(" ", 1)[0]}`.replace("issuer", "token");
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
