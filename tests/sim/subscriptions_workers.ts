/**
 * Workers of subscriptions. Some read wake streams and claim, others receive webhooks. They process
 * all events, only some of them, or die.
 *
 * @module
 */

import { joinSlices } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { WebhookRequest, WebhookResult } from "../../io/egress/mod.ts";
import type { Webhooks } from "../../node/subscriptions/delivery.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import { parseOffset, parseStreamReference } from "../../protocol/mod.ts";
import type { OfferedStream, StreamKey } from "../../stream/mod.ts";
import { show } from "./check/path_model.ts";
import { oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import type { Lost } from "./sim_node.ts";
import type { Offer, SubscriptionChecker, SubscriptionLife } from "./subscriptions_check.ts";
import { byteAt, insist, KEYS } from "./subscriptions_streams.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

const READ_BYTES_MAX = 100_000;
/** Maximum time between two reads of a wake stream. */
const LOOK_MS_MAX = 300;
/** Maximum time for a webhook, and also for its response. */
const WAY_MS_MAX = 50;
/** Maximum age of a webhook. It can be old if its machine was paused. */
const STALE_MS = 20_000;
/** Same timeout as the webhook client. */
const TIMEOUT_MS = 30_000;
const URL_BEGIN = "https://hooks.example/";

/** What workers do with their events. Repeated ones are more likely. */
const MANNERS = ["whole", "whole", "whole", "steps", "steps", "release", "die", "late"] as const;
/** What receivers respond. Repeated ones are more likely. */
const ANSWERS = ["done", "done", "later", "later", "fail", "break", "slow", "forget"] as const;

/** What workers need to know about the run. */
export interface Workplace {
  readonly world: World;
  readonly checker: SubscriptionChecker;
  /** Whether all workers process all events from now on. */
  readonly isCalm: boolean;
  readonly isOver: boolean;
  /** Returns the subscription with this id and version. It may still be being created. */
  lifeOf(id: string, version: number): SubscriptionLife;
  /** Returns the duration of the subscription's leases. */
  leaseMsOf(life: SubscriptionLife): number;
}

type Acks = Map<StreamKey, number>;

/** The common part of all workers. */
class Worker {
  protected readonly place: Workplace;
  protected readonly random: SimRandom;
  protected readonly name: string;

  constructor(
    place: Workplace,
    random: SimRandom,
    name: string,
  ) {
    this.place = place;
    this.random = random;
    this.name = name;
  }

  /** Processes events in the given manner. */
  protected async work(offer: Offer, manner: typeof MANNERS[number]): Promise<void> {
    const { world } = this.place;
    const leaseMs = this.place.leaseMsOf(offer.life);
    switch (manner) {
      case "die":
        return;
      case "release":
        return await this.acknowledge(offer, new Map(), true);
      case "late":
        await pause(world, leaseMs * (0.8 + this.random.next()));
        break;
      case "steps":
        for (const stream of offer.streams) {
          const acks = await this.process([stream]);
          await this.acknowledge(offer, acks, false);
          await pause(world, this.random.next() * leaseMs);
        }
        if (this.random.chance(0.5)) return await this.acknowledge(offer, new Map(), true);
    }
    await this.acknowledge(offer, await this.process(offer.streams), true);
  }

  /** Reads streams, most of them to their ends. Returns the offsets. */
  protected async process(streams: readonly OfferedStream[]): Promise<Acks> {
    const acks: Acks = new Map();
    // Reading many streams one after the other would take longer than a lease.
    await Promise.all(streams.map(async ({ key, acked }) => {
      const next = await this.#read(key, acked);
      if (next === undefined || next <= acked) return;
      // Streams of other clients can have messages that can't be split.
      const isWhole = this.place.isCalm || !KEYS.includes(key) || this.random.chance(0.8);
      acks.set(key, isWhole ? next : acked + 1 + this.random.below(next - acked));
    }));
    return acks;
  }

  /** Sends an acknowledgement until its result is known. */
  protected async acknowledge(offer: Offer, acks: Acks, isDone: boolean): Promise<void> {
    const { world, checker } = this.place;
    const list = Array.from(acks, ([key, offset]) => ({ key, offset }));
    const { life, generation, wakeId } = offer;
    const answer = await insist(world, this.random, async ({ subscriptions }) => {
      const sending = checker.sending(offer, acks, world.clock.monotonicMs());
      const wake = { generation, wakeId };
      return { sending, ...await subscriptions.acknowledge(life.id, wake, list, isDone) };
    });
    const { sending, ...said } = answer;
    this.say(`acknowledges ${generation} ${JSON.stringify([...acks])} ${isDone}`, said);
    if ("hasMore" in said) checker.accepted(offer, sending, acks);
  }

  protected say(what: string, answer: object): void {
    this.place.world.trace.line(`${this.name} ${what} -> ${show(answer)}`);
  }

  /** Reads a stream to its end. Returns that offset, or undefined if the stream doesn't exist. */
  async #read(key: StreamKey, from: number): Promise<number | undefined> {
    const request = { key, from, maxBytes: READ_BYTES_MAX, touch: false };
    const answer = await insist(
      this.place.world,
      this.random,
      async ({ streams }) => await streams.read(request),
    );
    if (!("plan" in answer)) {
      const isTrimmed = answer.refused === "offset_trimmed" && answer.facts !== undefined;
      // A StreamSnapshot has replaced the data.
      return isTrimmed ? await this.#read(key, answer.facts.earliest) : undefined;
    }
    const { next, slices } = answer.plan;
    if (KEYS.includes(key)) {
      const wrong = joinSlices(slices).findIndex((byte, at) => byte !== byteAt(from + at));
      if (wrong >= 0) throw new Violation("subscriptions", `${key} is wrong at ${from + wrong}`);
    }
    return next;
  }
}

/** Waits for events in a wake stream, and claims. */
export class PullWorker extends Worker {
  private readonly id: string;
  private readonly wakeStream: StreamKey;
  #at = 0;

  /** @param id the subscription's id */
  constructor(
    place: Workplace,
    random: SimRandom,
    name: string,
    id: string,
    wakeStream: StreamKey,
  ) {
    super(place, random, name);
    this.id = id;
    this.wakeStream = wakeStream;
  }

  async run(): Promise<void> {
    const { place, random } = this;
    while (!place.isOver) {
      await pause(place.world, random.next() * LOOK_MS_MAX);
      const isWoken = await this.#look();
      // Some workers claim without waiting.
      if (isWoken || (!place.isCalm && random.chance(0.05))) await this.#claim();
    }
  }

  /** Reads the wake stream. Returns whether it has an event for this subscription. */
  async #look(): Promise<boolean> {
    const request = {
      key: this.wakeStream,
      from: this.#at,
      maxBytes: READ_BYTES_MAX,
      touch: false,
    };
    const answer = await this.#ask(async ({ streams }) => await streams.read(request));
    if (answer === undefined || !("plan" in answer)) return false;
    const { next, slices } = answer.plan;
    const text = new TextDecoder().decode(joinSlices(slices));
    this.#at = next;
    const events: { subscription_id: string }[] = JSON.parse(`[${text.slice(0, -1)}]`);
    const name = this.id.slice(this.id.indexOf("/") + 1);
    return events.some((event) => event.subscription_id === name);
  }

  async #claim(): Promise<void> {
    const { world, checker, isCalm } = this.place;
    const fromMs = world.clock.monotonicMs();
    const work = await this.#ask(({ subscriptions }) => subscriptions.claim(this.id, this.name));
    this.say("claims", work ?? {});
    if (work === undefined || !("streams" in work)) return;
    const { subscription: { generation, wakeId, version }, streams } = work;
    const life = this.place.lifeOf(this.id, version);
    const offer = checker.offered(life, { generation, wakeId }, streams, fromMs);
    await this.work(offer, isCalm ? "whole" : oneOf(this.random, MANNERS));
  }

  /** Sends a request to any node, once. */
  async #ask<T extends object>(
    work: (runtime: ShardRuntime) => Promise<T>,
  ): Promise<T | undefined> {
    const { serving, plan } = this.place.world;
    const up = serving.filter(({ runtime }) => runtime !== undefined);
    if (up.length === 0) return undefined;
    const answer: T | Lost = await oneOf(this.random, up).call(work, plan.patienceMs);
    return "lost" in answer ? undefined : answer as T; // just checked
  }
}

/** The body of a webhook. */
interface Delivery {
  readonly wake_id: string;
  readonly generation: number;
  readonly callback_token: string;
  readonly streams: readonly {
    readonly path: string;
    readonly acked_offset: string;
    readonly tail_offset: string;
  }[];
}

/** Receives the webhooks of all subscriptions. */
export class Receiver extends Worker {
  readonly #later = new Set<Promise<void>>();

  /** Returns the client that a node uses to send webhooks. */
  webhooks(clock: Clock): Webhooks {
    const send = (request: WebhookRequest) =>
      new Promise<WebhookResult>((resolve) => {
        // With the node's clock, a dead process receives no response.
        const end = (result: WebhookResult) => void clock.setTimer(0, () => resolve(result));
        const fail = (failure: "aborted" | "timeout") => end({ failure, detail: "" });
        request.signal?.addEventListener("abort", () => fail("aborted"));
        clock.setTimer(TIMEOUT_MS, () => fail("timeout"));
        this.#receive(request).then(end, (error) => this.place.world.fail(error));
      });
    return { client: { send }, check: () => Promise.resolve(undefined) };
  }

  /** Resolves when all callbacks have completed. */
  async end(): Promise<void> {
    await Promise.all(this.#later);
  }

  async #receive({ url, body }: WebhookRequest): Promise<WebhookResult> {
    const { place, random } = this;
    const { world } = place;
    await pause(world, random.next() * WAY_MS_MAX);
    const result = await this.#answer(url.slice(URL_BEGIN.length), body);
    await pause(world, random.next() * WAY_MS_MAX);
    return result;
  }

  async #answer(id: string, body: Uint8Array): Promise<WebhookResult> {
    const { place, random } = this;
    const { world, checker } = place;
    const delivery: Delivery = JSON.parse(new TextDecoder().decode(body));
    const { generation, wake_id: wakeId } = delivery;
    this.say(`gets ${id} ${generation}`, delivery.streams);
    const life = place.lifeOf(id, versionIn(delivery.callback_token));
    const streams = offeredIn(id, delivery);
    const fromMs = Math.max(life.beganMs, world.clock.monotonicMs() - STALE_MS);
    const offer = checker.offered(life, { generation, wakeId }, streams, fromMs);
    const manner = place.isCalm ? "done" : oneOf(random, ANSWERS);
    this.say(`answers ${id} ${generation}`, { manner });
    switch (manner) {
      case "fail":
        return { status: 500, body: undefined };
      case "break":
        void this.#callBack(offer);
        return { failure: "broken", detail: "the connection ended" };
      case "later":
        void this.#callBack(offer);
        return { status: 202, body: undefined };
      case "forget":
        return { status: 200, body: new TextEncoder().encode("{}") };
      case "slow":
        await pause(world, random.next() * 2 * place.leaseMsOf(life));
    }
    const acks = await this.process(streams);
    const isWhole = streams.every(({ key, acked, tail }) => (acks.get(key) ?? acked) >= tail);
    // Some streams don't exist any more, or were created again.
    if (!isWhole) {
      await this.acknowledge(offer, acks, true);
      return { status: 200, body: undefined };
    }
    checker.sending(
      offer,
      new Map(streams.map(({ key, tail }) => [key, tail])),
      world.clock.monotonicMs(),
    );
    return { status: 200, body: new TextEncoder().encode(`{"done":true}`) };
  }

  async #callBack(offer: Offer): Promise<void> {
    const { place, random } = this;
    const manner = place.isCalm ? "whole" : oneOf(random, MANNERS);
    const working: Promise<void> = pause(place.world, random.next() * place.leaseMsOf(offer.life))
      .then(() => this.work(offer, manner))
      .catch((error) => place.world.fail(error))
      .finally(() => this.#later.delete(working));
    this.#later.add(working);
    await working;
  }
}

/** Returns the URL that receives the webhooks of a subscription. */
export function urlOf(id: string): string {
  return URL_BEGIN + id;
}

/** Returns the subscription's version from a token. */
function versionIn(token: string): number {
  const [, payload = ""] = token.split(".");
  const [, , version]: unknown[] = JSON.parse(atob(payload.replace(/-/g, "+").replace(/_/g, "/")));
  return Number(version);
}

/** Returns the streams of a webhook as groups name them. */
function offeredIn(id: string, { streams }: Delivery): OfferedStream[] {
  const bucket = id.slice(0, id.indexOf("/"));
  const root = bucket === "" ? "/v1/stream" : `/v1/stream/${bucket}`;
  return streams.map(({ path, acked_offset, tail_offset }) => ({
    key: parseStreamReference(`${root}/${path}`) ?? path,
    explicit: false,
    acked: offsetIn(acked_offset),
    tail: offsetIn(tail_offset),
  }));
}

function offsetIn(text: string): number {
  const offset = parseOffset(text);
  return typeof offset === "number" ? offset : 0;
}
