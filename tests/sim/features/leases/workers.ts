/** Workers that process all of their events or only some, outlast their leases, or die. @module */

import { pause } from "../../../../io/mod.ts";
import { oneOf } from "../../plan.ts";
import { Caller } from "../caller.ts";
import type { Scene } from "../scene.ts";
import type { Acks, Lease, OfferedStream, SubscriptionModel } from "./model.ts";
import { request } from "./requests.ts";

/** What a worker does with a lease, and what a receiver responds. Repeated ones are more likely. */
const MANNERS = ["whole", "whole", "whole", "steps", "steps", "release", "die", "late"] as const;
const REPLIES = ["done", "done", "later", "later", "slow", "forget", "fail", "break"] as const;
const DELAY_MS_MAX = 100;
const UNASKED_MS_MAX = 4_000;
/** A webhook can be this old if its machine was paused. */
const STALE_MS = 20_000;

/** The workers of all subscriptions that have had one id. */
export class Workers {
  /** Each subscription has its own `lease_ttl_ms`, which shows whose lease a worker has got. */
  readonly models = new Map<number, SubscriptionModel>();
  readonly #scene: Scene;
  readonly #url: string;

  constructor(scene: Scene, url: string) {
    this.#scene = scene;
    this.#url = url;
  }

  /** Two workers race for each wake. */
  async followWakes(wakeStream: string): Promise<void> {
    const scene = this.#scene, { ursula } = new Caller(scene.world, "worker");
    for await (const _ of ursula.stream(wakeStream).open({ signal: scene.signal, onGap() {} })) {
      for (const name of ["first", "second"]) scene.spawn(this.#claim(name));
    }
  }

  /** Claims without a wake. This ends before the audit, so that it can't hide a missing wake. */
  async claimUnasked(): Promise<void> {
    const scene = this.#scene;
    for (; !scene.world.draining; await scene.pause(UNASKED_MS_MAX)) await this.#claim("unasked");
  }

  /** Receives a webhook. */
  async receive(webhook: Request): Promise<Response> {
    const scene = this.#scene, lease: Lease = await webhook.json();
    const fromMs = performance.now() - STALE_MS, model = this.#granted(lease, fromMs);
    const reply = scene.world.draining ? "done" : oneOf(scene.random, REPLIES);
    if (reply === "later" || reply === "break") {
      scene.spawn(scene.pause(lease.lease_ttl_ms).then(() => this.#work(model, lease, fromMs)));
    }
    if (reply === "break") return Response.error();
    if (reply === "fail") return new Response(null, { status: 500 });
    if (reply === "later" || reply === "forget") return Response.json({});
    if (reply === "slow") await scene.pause(2 * lease.lease_ttl_ms);
    model.acknowledging(lease, fromMs, new Map(lease.streams.map((one) => [one, one.tail_offset])));
    return Response.json({ done: true });
  }

  async #claim(worker: string): Promise<void> {
    await this.#scene.pause(DELAY_MS_MAX);
    const fromMs = performance.now();
    const { status, text } = await request(this.#scene, "POST", `${this.#url}/claim`, {
      body: { worker },
    });
    if (status !== 200) return;
    const lease: Lease = JSON.parse(text);
    await this.#work(this.#granted(lease, fromMs), lease, fromMs);
  }

  #granted(lease: Lease, fromMs: number): SubscriptionModel {
    const model = this.models.get(lease.lease_ttl_ms);
    if (model === undefined) throw new Error(`nobody has created this ${this.#url}`);
    this.#scene.world.trace.line(
      `${this.#url} grants ${lease.generation} ${JSON.stringify(lease.streams)}`,
    );
    model.granted(lease, fromMs);
    return model;
  }

  async #work(model: SubscriptionModel, lease: Lease, fromMs: number): Promise<void> {
    const scene = this.#scene, { random, world } = scene;
    const acknowledge = (streams: readonly OfferedStream[], done: boolean): Promise<void> => {
      const acks = new Map(streams.map((stream) => [stream, this.#process(model, stream)]));
      return this.#acknowledge(model, lease, fromMs, acks, done);
    };
    const manner = world.draining ? "whole" : oneOf(random, MANNERS);
    if (manner === "die") return;
    if (manner === "late") await pause(world.clock, lease.lease_ttl_ms * (0.8 + random.next()));
    for (const stream of manner === "steps" ? lease.streams : []) {
      await acknowledge([stream], false);
      await scene.pause(lease.lease_ttl_ms);
    }
    await scene.pause(DELAY_MS_MAX);
    await acknowledge(manner === "release" ? [] : lease.streams, true);
  }

  /** Returns how far a worker gets: usually to the tail. */
  #process(model: SubscriptionModel, stream: OfferedStream): string {
    const { random, world } = this.#scene, history = model.historyOf(stream);
    if (history === undefined || world.draining || random.chance(0.8)) return stream.tail_offset;
    const from = history.countBefore(stream.acked_offset),
      to = history.countBefore(stream.tail_offset);
    return history.offsetAfter(from + random.below(to - from + 1));
  }

  async #acknowledge(
    model: SubscriptionModel,
    lease: Lease,
    fromMs: number,
    acks: Acks,
    done: boolean,
  ): Promise<void> {
    const { wake_id, generation, token, callback_token } = lease, sentMs = performance.now();
    const isPulled = callback_token === undefined,
      next = done && isPulled && model.settings.isParallel;
    const list = Array.from(acks, ([{ path }, offset]) => ({ stream: path, offset }));
    let onAccepted = (): void => {};
    const { status, text } = await request(
      this.#scene,
      "POST",
      `${this.#url}/${isPulled ? "ack" : "callback"}`,
      {
        token: callback_token ?? token,
        body: { wake_id, generation, acks: list, done, next },
        onAttempt: () => onAccepted = model.acknowledging(lease, fromMs, acks),
      },
    );
    this.#scene.world.trace.line(
      `${this.#url} ${generation} acks ${JSON.stringify(list)}: ${status}`,
    );
    if (status !== 200) return;
    onAccepted();
    const following: Lease | undefined = JSON.parse(text).next;
    if (following) await this.#work(this.#granted(following, sentMs), following, sentMs);
  }
}
