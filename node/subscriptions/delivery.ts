/**
 * What workers are sent: webhooks, and events in wake streams.
 *
 * @module
 */

import { type CommandResult, isUnavailable, type Unavailable } from "../../group/mod.ts";
import {
  isDelivered,
  type WebhookClient,
  type WebhookFailure,
  type WebhookResult,
} from "../../io/egress/mod.ts";
import { type Backoff, backoffMs, type Clock, type Random, type Timer } from "../../io/mod.ts";
import { bucketOf, ERRORS, formatOffset } from "../../protocol/mod.ts";
import {
  type OfferedStream,
  SERVER_JSON,
  type StreamKey,
  type SubscriptionView,
} from "../../stream/mod.ts";
import { pathIn, sliceOf } from "../../stream/mod.ts";
import type { Streams } from "../streams/streams.ts";
import type { KeyStore } from "./key_store.ts";
import { leaseOf } from "./leases.ts";
import { describeLoss } from "./losses.ts";
import type { Subscriptions, Work } from "./subscriptions.ts";
import { writeToken } from "./tokens.ts";

/** Pause before the next delivery after a failed one. */
const BACKOFF: Backoff = { minMs: 1_000, maxMs: 60_000 };
const JITTER = 0.2;
/** Upper limit for a receiver's `Retry-After`. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/** Maximum length of a stored error message, in characters. */
export const PROBLEM_LENGTH_MAX = 300;

/** How to reach the URLs of subscriptions. */
export interface Webhooks {
  readonly client: WebhookClient;
  /** Returns why webhooks can't be sent to a URL; undefined if they can. */
  check(url: string): Promise<WebhookFailure | undefined>;
  /** Where clients reach the server; undefined if that is only known from their requests. */
  readonly publicUrl?: string | undefined;
}

/** Matches the path prefix of the protocol's endpoints, such as `/v1/stream`, at a URL's end. */
const ROOT = /\/v1\/stream$|\/[^/]*$/;

/**
 * Returns the base URL for workers' callbacks.
 *
 * @param origin the URL through which a client last confirmed the subscription
 */
export function callbackRoot(origin: string, publicUrl: string | undefined): string {
  if (publicUrl === undefined) return origin;
  return publicUrl.replace(/\/+$/, "") + (ROOT.exec(origin)?.[0] ?? "");
}

/** Options of {@linkcode Delivery}. */
export interface DeliveryOptions {
  readonly subscriptions: Subscriptions;
  readonly streams: Pick<Streams, "append">;
  readonly keys: KeyStore;
  readonly webhooks: WebhookClient;
  readonly publicUrl: string | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

/** Sends webhooks and wake events to workers. */
export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #signal: AbortSignal;

  /** @param signal aborts webhooks */
  constructor(options: DeliveryOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  /**
   * Appends a wake event, which tells workers that there is work. An idempotent producer ensures
   * that it is stored only once.
   */
  async announce(subscription: SubscriptionView, stream: StreamKey = "/"): Promise<CommandResult> {
    const { streams, clock } = this.#options;
    const { id, version, generation, settings: { wakeStream = "" } } = subscription;
    const bucket = bucketOf(id);
    const event = {
      type: "wake",
      subscription_id: id.slice(bucket.length + 1),
      stream: pathIn(bucket, stream),
      generation,
      ts: Math.floor(clock.wallMs()),
    };
    const bytes = new TextEncoder().encode(`${JSON.stringify(event)},`);
    return await streams.append({
      type: "append",
      key: wakeStream,
      contentType: SERVER_JSON,
      closed: false,
      body: { data: sliceOf(bytes) },
      producer: { id: `${id}#${version}`, epoch: generation, seq: 0 },
    });
  }

  /** Sends a webhook, and keeps extending the subscription's lease until the receiver responds. */
  async send({ subscription, streams, more }: Work): Promise<WebhookResult | Unavailable> {
    const { keys, webhooks, clock, publicUrl } = this.#options;
    const { id, version, generation, wakeId, settings } = subscription;
    const ring = await keys.get();
    if (isUnavailable(ring)) return ring;
    const bucket = bucketOf(id);
    const name = id.slice(bucket.length + 1);
    const root = callbackRoot(settings.origin, publicUrl);
    const body = new TextEncoder().encode(JSON.stringify({
      subscription_id: name,
      wake_id: wakeId,
      generation,
      lease_ttl_ms: settings.leaseMs,
      streams: streams.map((stream) => describeStream(bucket, stream)),
      ...(more && { more_streams: true }),
      ...(subscription.loss !== undefined && describeLoss(subscription)),
      callback_url: `${root}/__ds/subscriptions/${encodeURIComponent(name)}/callback`,
      callback_token: writeToken(ring, {
        purpose: "callback",
        subscription: id,
        incarnation: String(version),
        generation,
        lease: leaseOf(subscription),
      }),
    }));
    const keepAlive = this.#keepLeaseAlive(subscription);
    const result = await webhooks.send({
      url: settings.url ?? "",
      body,
      stream: streams[0]?.key,
      headers: () => ({
        "content-type": "application/json",
        "webhook-signature": ring.webhookSignature(body, clock.wallMs()),
      }),
      signal: this.#signal,
    });
    keepAlive.cancel();
    return result;
  }

  /** Returns the retry delay: exponential backoff with jitter, and at least `Retry-After`. */
  retryMs(failures: number, result?: WebhookResult | Unavailable): number {
    const { clock, random } = this.#options;
    const ms = backoffMs(BACKOFF, failures + 1);
    const ownMs = Math.round(ms * (1 + JITTER * (2 * random.next() - 1)));
    const header = result !== undefined && "status" in result ? result.retryAfter : undefined;
    return Math.max(ownMs, retryAfterMs(header, clock.wallMs()));
  }

  /** Extends the lease of a webhook. */
  async extend(subscription: SubscriptionView): Promise<void> {
    const { subscriptions } = this.#options, { id } = subscription, lease = leaseOf(subscription);
    if (lease === undefined) await subscriptions.acknowledge(id, subscription, [], false);
    else await subscriptions.leases.heartbeat(id, lease, []);
  }

  #keepLeaseAlive(subscription: SubscriptionView): { cancel(): void } {
    const { clock } = this.#options, { leaseMs } = subscription.settings;
    let timer: Timer;
    const extend = () => {
      void this.extend(subscription);
      timer = clock.setTimer(leaseMs / 2, extend);
    };
    timer = clock.setTimer(leaseMs / 2, extend);
    return { cancel: () => timer.cancel() };
  }
}

/** A stream of a subscription, as clients see it (protocol §7.1). */
export function describeStream(bucket: string, stream: OfferedStream) {
  const { key, explicit, acked, tail, incarnation, attempt, lost, retry, error } = stream;
  return {
    path: pathIn(bucket, key) ?? key,
    link_type: explicit ? "explicit" : "glob",
    acked_offset: formatOffset(acked),
    tail_offset: formatOffset(tail),
    has_pending: acked < tail,
    lost_bytes: lost,
    ...(stream.lacksBeginning && { lacks_beginning: true }),
    ...(incarnation !== undefined && { incarnation, attempt }),
    ...(stream.lostLeases && { lost_leases: stream.lostLeases }),
    ...(retry && { retry }),
    ...(stream.replay && { replay: true }),
    ...(error && { last_error: error }),
    ...(stream.recovery && { recovery: stream.recovery }),
    ...(stream.lineage && {
      lineage: stream.lineage.map(({ incarnation, shift, minOffset, endOffset }) => (
        {
          incarnation,
          shift,
          min_offset: formatOffset(minOffset),
          end_offset: formatOffset(endOffset),
        }
      )),
    }),
  };
}

/** Whether a response says that all events of the webhook are processed. */
export function saysDone(result: WebhookResult): boolean {
  if (!isDelivered(result)) return false;
  try {
    return JSON.parse(new TextDecoder().decode(result.body))?.done === true;
  } catch {
    return false;
  }
}

/** Why a delivery has failed, in one line. */
export function problemOf(result: WebhookResult | Unavailable): string {
  if (isUnavailable(result)) return "the keys that sign webhooks can't be read";
  return "status" in result ? `the receiver responded with status ${result.status}` : result.detail;
}

/** Why a wake event can't be appended, in one line. */
export function wakeProblemOf(result: Exclude<CommandResult, { readonly ok: unknown }>): string {
  return "refused" in result
    ? `the wake stream can't take events: ${ERRORS[result.refused].message}`
    : "the wake stream's group has no leader";
}

/** Parses `Retry-After`, which has seconds or a date (RFC 9110, 10.2.3), into a delay in ms. */
export function retryAfterMs(header: string | undefined, wallMs: number): number {
  const text = header?.trim() ?? "";
  const ms = /^[0-9]+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - wallMs;
  return ms > 0 ? Math.min(Math.round(ms), RETRY_AFTER_MS_MAX) : 0;
}
