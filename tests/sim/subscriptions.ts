/**
 * Subscriptions in a run. They are created, changed and deleted while their workers are running.
 *
 * @module
 */

import type { Clock } from "../../io/mod.ts";
import type { Webhooks } from "../../node/subscriptions/delivery.ts";
import type { Work } from "../../node/subscriptions/subscriptions.ts";
import type { Command, StreamKey } from "../../stream/mod.ts";
import { show } from "./check/path_model.ts";
import { oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import { SubscriptionChecker, SubscriptionLife } from "./subscriptions_check.ts";
import { insist, KEYS, StreamWriter } from "./subscriptions_streams.ts";
import { PullWorker, Receiver, urlOf, type Workplace } from "./subscriptions_workers.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

/** Patterns with equivalent regular expressions. */
const PATTERNS: readonly (readonly [string, RegExp])[] = [
  ["subs/*", /^subs\/[^/]+$/],
  ["subs/**", /^subs\//],
  ["subs/deep/**/d", /^subs\/deep\/(.*\/)?d$/],
  ["subs/*/down/*", /^subs\/[^/]+\/down\/[^/]+$/],
  ["*/a", /^[^/]+\/a$/],
  ["subs/b", /^subs\/b$/],
  ["*", /^_default\/[^/]+$/],
  ["**", /^/],
];
/** Patterns of subscriptions in the bucket `subs`, and the keys that they match. */
const PATTERNS_IN_BUCKET: readonly (readonly [string, RegExp])[] = [
  ["*", /^subs\/[^/]+$/],
  ["**", /^subs\//],
  ["deep/**", /^subs\/deep\//],
  ["**/d", /^subs\/(.*\/)?d$/],
];
const WAKE_STREAMS: readonly StreamKey[] = ["subs/wake", "subs/deep/wake"];
const WORKERS = 2;
const LEASE_MS = [1_000, 1_000, 2_000, 5_000];
const STREAMS_MAX = 1_000;
/**
 * A webhook that has failed several times is repeated after 72 s, and may then have to wait until a
 * lease ends.
 */
const REST_MS_MAX = 100_000;
const LOOK_MS = 200;
/** Deleted subscriptions, and those without events, must send nothing for this time. */
const QUIET_MS = 2_000;

type Change = Extract<Command, { type: "subscribe" | "relink" | "unsubscribe" }>;
type Subscribe = Extract<Change, { type: "subscribe" }>;

/** Repeatedly creates, changes and deletes one subscription. */
class Keeper {
  private readonly world: World;
  private readonly random: SimRandom;
  readonly id: string;
  readonly wakeStream: StreamKey;
  life: SubscriptionLife | undefined;
  leaseMs = 0;
  #command: Subscribe | undefined;
  readonly #lives: SubscriptionLife[] = [];

  constructor(
    world: World,
    random: SimRandom,
    id: string,
    wakeStream: StreamKey,
  ) {
    this.world = world;
    this.random = random;
    this.id = id;
    this.wakeStream = wakeStream;
  }

  /** Runs until the end of the run, and leaves a subscription. */
  async run(): Promise<void> {
    const { world, random } = this;
    while (!world.draining) {
      await pause(world, random.next() * 20 * world.plan.thinkMsMax);
      if (this.life === undefined) await this.create();
      else if (random.chance(0.15)) await this.remove();
      else if (random.chance(0.3)) await this.#confirm();
      else await this.#relink();
    }
    if (this.life === undefined) await this.create();
  }

  async create(): Promise<void> {
    const { random, id, wakeStream } = this;
    const [pattern, has] = this.#pattern();
    const isPulled = random.chance(0.5);
    const links = KEYS.filter((key) => this.#mayLink(key) && random.chance(0.2)).sort();
    const command = this.#command = {
      type: "subscribe",
      id,
      digest: `${id} ${this.#lives.length}`,
      delivery: isPulled ? "pull-wake" : "webhook",
      ...(pattern !== undefined && { pattern }),
      ...(isPulled ? { wakeStream } : { url: urlOf(id) }),
      leaseMs: oneOf(random, LEASE_MS),
      origin: "https://server.example",
      links,
    };
    const beganMs = this.#nowMs;
    const matches = (key: StreamKey) => has.test(key) && !WAKE_STREAMS.includes(key);
    const life = this.life = new SubscriptionLife(id, matches, beganMs);
    this.#lives.push(life);
    this.leaseMs = command.leaseMs;
    const answer = await this.#change(command);
    if (!("created" in answer)) throw this.#wrong("can't be created", answer);
    const { version } = answer.subscription;
    if (life.version !== undefined && life.version !== version) throw this.#wrong("is two", answer);
    life.version = version;
    life.sinceMs = this.#nowMs;
    for (const key of links) life.links.set(key, { beganMs, sinceMs: this.#nowMs });
  }

  /** Returns the subscription with this version. Workers may know it before the response. */
  lifeAt(version: number): SubscriptionLife | undefined {
    const known = this.#lives.find((life) => life.version === version);
    const latest = this.#lives.at(-1);
    if (known !== undefined || latest?.version !== undefined) return known;
    if (latest !== undefined) latest.version = version;
    return latest;
  }

  async remove(): Promise<void> {
    const { life, id } = this;
    if (life === undefined) return;
    // From now on, wakes aren't guaranteed any more.
    life.links.clear();
    life.isEnding = true;
    const answer = await this.#change({ type: "unsubscribe", id });
    const isGone = "refused" in answer && answer.refused === "subscription_not_found";
    if (!("created" in answer) && !isGone) throw this.#wrong("can't be deleted", answer);
    life.endedMs = this.#nowMs;
    this.life = undefined;
  }

  /** Checks that repeating the request changes nothing. */
  async #confirm(): Promise<void> {
    if (this.#command === undefined) return;
    const answer = await this.#change(this.#command);
    const isSame = "created" in answer && !answer.created &&
      answer.subscription.version === this.life?.version;
    if (!isSame) throw this.#wrong("is not what it was", answer);
  }

  async #relink(): Promise<void> {
    const { life, random } = this;
    const keys = KEYS.filter((key) => this.#mayLink(key) && random.chance(0.3));
    if (life === undefined || keys.length === 0) return;
    const linked = random.chance(0.6);
    const links = keys.map((key) => ({ key, linked }));
    if (!linked) keys.forEach((key) => life.links.delete(key));
    const beganMs = this.#nowMs;
    const answer = await this.#change({ type: "relink", id: this.id, links });
    if (!("created" in answer)) throw this.#wrong("can't be linked", answer);
    if (!linked) return;
    const link = { beganMs, sinceMs: this.#nowMs };
    for (const key of keys) if (!life.links.has(key)) life.links.set(key, link);
  }

  async #change(command: Change) {
    for (;;) {
      const answer = await insist(
        this.world,
        this.random,
        ({ subscriptions }) => subscriptions.change(command),
      );
      this.world.trace.line(`${show(command)} -> ${show(answer)}`);
      // Another change is still being sent to all groups, or not all nodes were running yet.
      const isEarly = "refused" in answer &&
        (answer.refused === "subscription_busy" || answer.refused === "upgrade_unfinished");
      if (!isEarly) return answer;
    }
  }

  #pattern(): readonly [string | undefined, RegExp] {
    if (this.random.chance(0.2)) return [undefined, /^$/];
    return oneOf(this.random, this.#isInBucket ? PATTERNS_IN_BUCKET : PATTERNS);
  }

  #mayLink(key: StreamKey): boolean {
    return !this.#isInBucket || key.startsWith("subs/");
  }

  get #isInBucket(): boolean {
    return !this.id.startsWith("/");
  }

  get #nowMs(): number {
    return this.world.clock.monotonicMs();
  }

  #wrong(what: string, answer: object): Violation {
    return new Violation("subscriptions", `${this.id} ${what}: ${show(answer)}`);
  }
}

/** All subscriptions of a run with their streams and workers. */
export class Subscribers implements Workplace {
  readonly world: World;
  readonly checker: SubscriptionChecker = new SubscriptionChecker();
  isCalm = false;
  isOver = false;
  readonly #random: SimRandom;
  readonly #receiver: Receiver;
  readonly #keepers: readonly Keeper[];
  readonly #writers: readonly StreamWriter[];
  #workers: Promise<void>[] = [];

  /** @param count number of simultaneous subscriptions. With 0, there are no streams either. */
  constructor(world: World, random: SimRandom, count: number) {
    this.world = world;
    this.#random = random;
    this.#receiver = new Receiver(this, random.fork(), "receiver");
    this.#keepers = Array.from({ length: count }, (_, at) => {
      const id = `${random.chance(0.3) ? "subs" : ""}/sub-${at}`;
      return new Keeper(world, random.fork(), id, oneOf(random, WAKE_STREAMS));
    });
    const keys = count === 0 ? [] : KEYS;
    this.#writers = keys.map((key) => new StreamWriter(world, random.fork(), this.checker, key));
  }

  /** Returns the receiver of a node's webhooks. */
  webhooks(clock: Clock): Webhooks {
    return this.#receiver.webhooks(clock);
  }

  /** Writes streams and changes subscriptions until the end of the run. Workers continue. */
  async run(): Promise<void> {
    if (this.#keepers.length === 0) return;
    for (const key of WAKE_STREAMS) {
      const contentType = "application/json";
      const command = { type: "create", key, contentType, closed: false } as const;
      await insist(this.world, this.#random, ({ streams }) => streams.create(command, "make"));
    }
    this.#workers = this.#keepers.flatMap((keeper) =>
      Array.from({ length: WORKERS }, (_, at) => this.#hire(keeper, at))
    );
    await Promise.all([...this.#writers, ...this.#keepers].map((one) => one.run()));
  }

  /** Without faults, work must be completed soon. Deleted subscriptions must send nothing. */
  async settle(): Promise<void> {
    if (this.#keepers.length === 0) return;
    this.isCalm = true;
    await Promise.all(this.#writers.map((writer) => writer.wake()));
    for (const keeper of this.#keepers) await this.#rest(keeper);
    const generations = await this.#generations();
    await pause(this.world, QUIET_MS);
    const later = await this.#generations();
    if (later !== generations) {
      throw new Violation("subscriptions", `without events: ${generations}, then ${later}`);
    }
    const [gone] = this.#keepers;
    await gone?.remove();
    await Promise.all(this.#writers.map((writer) => writer.wake()));
    await pause(this.world, QUIET_MS);
    for (const keeper of this.#keepers) if (keeper !== gone) await this.#rest(keeper);
    this.isOver = true;
    await Promise.all([...this.#workers, this.#receiver.end()]);
    for (const keeper of this.#keepers) await keeper.remove();
  }

  lifeOf(id: string, version: number): SubscriptionLife {
    const life = this.#keepers.find((keeper) => keeper.id === id)?.lifeAt(version);
    if (life !== undefined) return life;
    throw new Violation("subscriptions", `nobody has made ${id} at ${version}`);
  }

  leaseMsOf({ id }: SubscriptionLife): number {
    return this.#keepers.find((keeper) => keeper.id === id)?.leaseMs ?? 0;
  }

  #hire({ id, wakeStream }: Keeper, at: number): Promise<void> {
    const name = `worker ${at} of ${id}`;
    const worker = new PullWorker(this, this.#random.fork(), name, id, wakeStream).run();
    worker.catch((error) => this.world.fail(error));
    return worker;
  }

  /** Waits until nothing is pending, and compares the cursors with the written data. */
  async #rest({ id, life }: Keeper): Promise<void> {
    if (life === undefined) return;
    const untilMs = this.world.clock.monotonicMs() + REST_MS_MAX;
    for (;;) {
      const fromMs = this.world.clock.monotonicMs();
      const found = await this.#get(id);
      const { subscription: { phase, work }, streams } = found;
      const isPending = streams.some(({ acked, tail }) => acked < tail);
      if (!isPending && phase === "idle" && work.length === 0) {
        return this.checker.atRest(life, streams, fromMs);
      }
      if (fromMs >= untilMs) {
        throw new Violation("subscriptions", `${id} doesn't come to rest: ${show(found)}`);
      }
      await pause(this.world, LOOK_MS);
    }
  }

  async #generations(): Promise<string> {
    const all = await Promise.all(this.#keepers.map(({ id }) => this.#get(id)));
    return all.map(({ subscription: { id, generation } }) => `${id} ${generation}`).join();
  }

  async #get(id: string): Promise<Work> {
    const work = await insist(
      this.world,
      this.#random,
      ({ subscriptions }) => subscriptions.get(id, STREAMS_MAX),
    );
    if ("streams" in work) return work;
    throw new Violation("subscriptions", `${id} is gone: ${show(work)}`);
  }
}
