/**
 * Subscriptions to all streams of a scene, and their workers.
 *
 * @module
 */

import { isRetryable } from "../../../client/retry.ts";
import {
  type Events,
  GiveUp,
  hasCode,
  RetryLater,
  type SubscribeOptions,
} from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { ADMIN_PORT, CLIENT_PORT } from "../host.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import { DEAD_LETTERS, givenUpEvents, isHopeless } from "./given_up.ts";
import { ARRIVED_MS, LOOK_MS, Progress } from "./progress.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

const WORKERS = 2;
const LEASE_MS = 3_000;
/** Workers are sometimes so slow that their next events are deleted. */
const NAP_CHANCE = 0.2;
const NAP_MS_MAX = 2_000;
const RETRY_CHANCE = 0.2;
const RETRY_MS_MAX = 2_000;
/** A receiver sometimes ends its lease without running a job. */
const STALL_CHANCE = 0.15;
const REPLAY_CHANCE = 0.2;
const LETTERS_CHANCE = 0.7;
/** The client refuses a signature whose time is off by more. */
const SIGNED_MS_MAX = 300_000;

/** One worker at a time gets all streams. */
export function loneWorkers(scene: Scene): Trait {
  return pulled(scene, "lone", undefined);
}

/** Workers get one stream each. */
export function parallelWorkers(scene: Scene): Trait {
  return pulled(scene, "parallel", 3);
}

/** Workers put events off, and give some up. The others must still arrive, in order. */
export function decidingWorkers(scene: Scene): Trait {
  const { random, world } = scene;
  const decide = (handle: Handle): Handle => async (events) => {
    if (!world.draining && random.chance(RETRY_CHANCE)) {
      throw new RetryLater(random.below(RETRY_MS_MAX), { counts: random.chance(0.5) });
    }
    const givesUp = isHopeless(events.offset);
    if (!givesUp || events.messages.length < 2) await handle(events);
    if (givesUp) throw new GiveUp("no use");
  };
  const hasLetters = random.chance(LETTERS_CHANCE);
  if (hasLetters) scene.add(() => givenUpEvents(scene, "deciding"));
  return pulled(scene, "deciding", 3, decide, hasLetters ? DEAD_LETTERS : {});
}

/** The nodes call a worker, which sometimes makes no progress, or gets a webhook again. */
export function webhooks(scene: Scene): Trait {
  const { world, random } = scene;
  const subscriber = new Subscriber(scene, "webhook");
  const caller = new Caller(world, "worker");
  /** Whether the clock of a node is so wrong that its webhooks are refused. */
  let isRefusing = false;
  const refuseReplay = ({ stream }: Events) =>
    world.fail(new Violation("features", `a replayed webhook has run a job of ${stream}`));
  const webhook = world.receive?.(async (request) => {
    const signedMs = 1000 * parseInt(request.headers.get("webhook-signature")?.slice(2) ?? "");
    if (Math.abs(Date.now() - signedMs) > SIGNED_MS_MAX - LEASE_MS) {
      isRefusing = true;
      return new Response(null, { status: 503 });
    }
    const wake = await caller.ursula.webhook(request, { subscription: "webhook" });
    try {
      if (!world.draining && random.chance(STALL_CHANCE)) {
        await unless(/FENCED|TOKEN_/, wake.ack([], true));
        return new Response(null, { status: random.chance(0.5) ? 200 : 500 });
      }
      const run = async () => {
        await wake.process(subscriber.handle, { onError: subscriber.onError });
        if (random.chance(REPLAY_CHANCE)) {
          await wake.process(refuseReplay, { onError: subscriber.onError });
        }
      };
      await unless(/FENCED|TOKEN_/, run());
    } catch (error) {
      // In a long outage, the client gives up extending the lease. The nodes call again.
      if (!isRetryable(error)) throw error;
      return new Response(null, { status: 503 });
    }
    return new Response();
  });
  if (webhook === undefined) return {};
  return {
    begin: () => subscriber.create({ webhook }, random.chance(0.5) ? 2 : undefined),
    actions: { "look at the webhook": () => subscriber.look() },
    audit: () => subscriber.audit(() => isRefusing),
  };
}

type Handle = (events: Events) => Promise<void>;

function pulled(
  scene: Scene,
  id: string,
  concurrency: number | undefined,
  wrap = (handle: Handle): Handle => handle,
  settings: object = {},
): Trait {
  const subscriber = new Subscriber(scene, id);
  return {
    async begin() {
      const wakeStream = `wakes/${id}`;
      await scene.clerk.ursula.stream(wakeStream).create();
      await subscriber.create({ wakeStream }, concurrency, settings);
      for (let count = 0; count < WORKERS; count++) {
        const { ursula } = new Caller(scene.world, "worker");
        const options = { signal: scene.signal, concurrency, onError: subscriber.onError };
        scene.spawn(ursula.subscription(id).work(wrap(subscriber.handle), options));
      }
    },
    actions: { [`look at the subscription ${id}`]: () => subscriber.look() },
    async audit() {
      await subscriber.audit();
      // In later audits, the workers have stopped.
      if (!scene.signal.aborted) await subscriber.finish();
    },
  };
}

/** What all kinds of subscriptions have in common. */
class Subscriber {
  readonly #scene: Scene;
  readonly #id: string;
  readonly #progress: Progress;
  readonly #operator: Caller;
  #lost = 0;

  constructor(scene: Scene, id: string) {
    this.#scene = scene;
    this.#id = id;
    this.#progress = new Progress(scene, `the subscription ${id}`, true);
    this.#operator = new Caller(scene.world, "operator");
  }

  /** The client's own method always sets a concurrency. */
  async create(
    { webhook, wakeStream }: SubscribeOptions,
    concurrency?: number,
    settings: object = {},
  ): Promise<void> {
    const { clerk } = this.#scene;
    const body = JSON.stringify({
      type: webhook === undefined ? "pull-wake" : "webhook",
      pattern: `${BUCKET}/*`,
      webhook: webhook && { url: webhook },
      wake_stream: wakeStream,
      lease_ttl_ms: LEASE_MS,
      concurrency,
      ...settings,
    });
    await clerk.connect().put(`/v1/stream/__ds/subscriptions/${this.#id}`, { body });
  }

  readonly handle = async (events: Events): Promise<void> => {
    const scene = this.#scene;
    this.#progress.got(events.stream, events);
    if (!scene.world.draining && scene.random.chance(NAP_CHANCE)) await scene.pause(NAP_MS_MAX);
  };

  /** A clock that jumps ahead ends the time for which a fold keeps dead letters. */
  get #mayLose(): boolean {
    const { world, histories } = this.#scene;
    return world.hadWrongClock || (world.mayLoseLetters && this.#id === "deciding") ||
      histories.some(({ wasLimited, forced }) => wasLimited || forced > 0);
  }

  readonly onError = (error: unknown): void => {
    const { world } = this.#scene;
    if (error instanceof Violation) world.fail(error);
    if (hasCode(error, "events_lost") && !this.#mayLose) {
      world.fail(new Violation("features", `${this.#id} has no retention, but: ${error.message}`));
    }
  };

  /** Reads the subscription as its owner does, and lists it as an operator does. */
  async look(): Promise<void> {
    const { clerk, world } = this.#scene;
    const lostBefore = this.#lost, info = await clerk.ursula.subscription(this.#id).info();
    if (info === undefined) {
      throw new Violation("features", `the subscription ${this.#id} is gone`);
    }
    if (info.lost < lostBefore || (info.lost > 0 && !this.#mayLose)) {
      throw new Violation(
        "features",
        `${this.#id} has lost ${lostBefore}, then ${info.lost} events`,
      );
    }
    this.#lost = info.lost;
    const urls = world.urls.map((url) => url.replace(`:${CLIENT_PORT}`, `:${ADMIN_PORT}`));
    const list = (await this.#operator.connect(urls).send(ADMIN_PATHS.subscriptions)).text();
    if (list.includes(`"${this.#id}"`)) return;
    throw new Violation("features", `the subscription ${this.#id} isn't in the list: ${list}`);
  }

  async audit(isCutOff?: () => boolean): Promise<void> {
    await this.#progress.audit(isCutOff);
    await this.look();
  }

  /** Waits until the workers are done, also with snapshots and with events that they get again. */
  async finish(): Promise<void> {
    const { clerk, world: { clock } } = this.#scene;
    for (const untilMs = clock.monotonicMs() + ARRIVED_MS;; await pause(clock, LOOK_MS)) {
      const info = await clerk.ursula.subscription(this.#id).info();
      if (info !== undefined && info.waiting + info.running + info.failing === 0) return;
      if (clock.monotonicMs() < untilMs) continue;
      const detail = `the subscription ${this.#id} never finishes: ${JSON.stringify(info)}`;
      throw new Violation("features", detail);
    }
  }
}
