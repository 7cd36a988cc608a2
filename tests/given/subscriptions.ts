/**
 * A shard whose streams have subscriptions. Nothing happens by itself until the test starts a driver.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Group, joinSlices } from "../../group/mod.ts";
import type { WebhookRequest, WebhookResult } from "../../io/webhooks/mod.ts";
import { Buckets } from "../../node/buckets.ts";
import { Forks } from "../../node/forks.ts";
import { Streams } from "../../node/streams.ts";
import type { SubscriptionChange } from "../../node/subscriptions/changes.ts";
import {
  SubscriptionDriver,
  type SubscriptionDriverOptions,
} from "../../node/subscriptions/driver.ts";
import { KeyStore } from "../../node/subscriptions/key_store.ts";
import { Subscriptions, type Work } from "../../node/subscriptions/subscriptions.ts";
import type { SimClock } from "../sim/clock.ts";
import { SimRandom } from "../sim/random.ts";
import { LossyAccess } from "./access.ts";
import { appendOf, createOf, textOf } from "./commands.ts";
import { givenShard } from "./shard.ts";

const GROUPS = 4;

/** How long a lease lasts. */
export const LEASE_MS = 30_000;
/** The response of a receiver that has processed a webhook. */
export const DONE: WebhookResult = {
  status: 200,
  body: new TextEncoder().encode('{"done":true}'),
};

/** The part of a webhook's body that tests look at. */
export interface GivenWebhook {
  readonly generation: number;
  readonly streams: readonly { readonly path: string; readonly attempt?: number }[];
}

/** Settings that differ from those of a pull-wake subscription for its whole bucket. */
type Settings = Partial<Omit<SubscriptionChange & { readonly type: "subscribe" }, "type" | "id">>;

/** Result of {@linkcode givenSubscriptions}. */
export interface GivenSubscriptions {
  readonly clock: SimClock;
  readonly access: LossyAccess;
  readonly streams: Streams;
  readonly subscriptions: Subscriptions;
  /** Webhooks that were sent, in order. */
  readonly sent: GivenWebhook[];
  /** Answers webhooks. */
  receive: (webhook: GivenWebhook) => WebhookResult | Promise<WebhookResult>;
  /** Creates a subscription. Its wake stream is `wakes/all`. */
  subscribe(id: string, settings?: Settings): Promise<void>;
  /** Appends a text to each stream. Creates those that don't exist. */
  write(...keys: string[]): Promise<void>;
  /** Lets a worker ask for streams. Returns why it gets none. */
  claim(id: string, worker?: string): Promise<Work | string>;
  /** All wake events, as JSON with a comma after each. */
  wakes(): Promise<string>;
  /**
   * Does what the leaders of groups do for subscriptions, until the test stops it.
   *
   * @param otherLife by default, no other cluster has the same data
   */
  drive(otherLife?: SubscriptionDriverOptions["otherLife"]): SubscriptionDriver;
}

export async function givenSubscriptions(): Promise<GivenSubscriptions> {
  const groups: Group[] = [];
  const { clock, shard } = await givenShard({
    groupCount: GROUPS,
    onGroup: (group) => groups.push(group),
  });
  const access = new LossyAccess(shard, clock);
  const random = new SimRandom(5);
  const buckets = new Buckets(access, clock);
  const streams = new Streams(access, clock, buckets, new Forks(access, clock));
  const subscriptions = new Subscriptions(access, clock, random, streams);
  const wakeStream = "wakes/all";
  await clock.until(
    streams.create(createOf(wakeStream, { contentType: "application/json" }), "make"),
  );
  const given: GivenSubscriptions = {
    clock,
    access,
    streams,
    subscriptions,
    sent: [],
    receive: () => DONE,
    async subscribe(id, settings = {}) {
      const result = await clock.until(subscriptions.change({
        type: "subscribe",
        id,
        digest: id,
        delivery: "pull-wake",
        wakeStream,
        pattern: "*",
        leaseMs: LEASE_MS,
        origin: "http://127.0.0.1:4437/demo",
        links: [],
        ...settings,
      }));
      assert.ok("created" in result, JSON.stringify(result));
    },
    async write(...keys) {
      for (const key of keys) {
        await clock.until(streams.create(createOf(key), "make"));
        const result = await clock.until(streams.append(appendOf(key, "event")));
        assert.ok("ok" in result, JSON.stringify(result));
      }
    },
    async claim(id, worker = "worker") {
      const result = await clock.until(subscriptions.claim(id, worker));
      return "refused" in result ? result.refused : "streams" in result ? result : assert.fail();
    },
    async wakes() {
      const request = { key: wakeStream, from: "start", maxBytes: 1 << 20, touch: false } as const;
      const result = await clock.until(Promise.resolve(streams.read(request)));
      assert.ok("plan" in result, JSON.stringify(result));
      return textOf(joinSlices(result.plan.slices));
    },
    drive: (otherLife = { id: undefined, isKnown: true }) =>
      new SubscriptionDriver({
        groups,
        access,
        streams,
        subscriptions,
        clock,
        random,
        keys: new KeyStore(access, clock, random),
        webhooks: {
          async send({ body }: WebhookRequest) {
            const webhook: GivenWebhook = JSON.parse(new TextDecoder().decode(body));
            given.sent.push(webhook);
            return await given.receive(webhook);
          },
        },
        publicUrl: undefined,
        otherLife,
        log: () => {},
      }),
  };
  return given;
}

/** The work that a claim returned. */
export function workOf(result: Work | string): Work {
  assert.ok(typeof result !== "string", `${result}`);
  return result;
}

/** Paths of the streams that a worker got. */
export function keysOf(result: Work | string): string[] | string {
  return typeof result === "string" ? result : result.streams.map(({ key }) => key).sort();
}

/** Acknowledgements for everything that a worker got. */
export function allOf({ streams }: Work): { key: string; offset: number }[] {
  return streams.map(({ key, tail }) => ({ key, offset: tail }));
}
