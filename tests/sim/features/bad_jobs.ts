/**
 * Further subscriptions to the orders of `orders.ts`, whose jobs go wrong: they crash their worker, or
 * have an output that refuses results or belongs to another subscription.
 *
 * @module
 */

import type { StreamEvent } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import { Violation } from "../violation.ts";
import { Caller } from "./caller.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import type { Scene, Trait } from "./scene.ts";

const CALL_MS_MAX = 80;
const LONG_CALL_MS_MAX = 4_000;
const POISON_CHANCE = 0.15;
/** How often a poisoned order crashes its worker. */
const CRASHES = 4;
/** An event with this attempt has lost two leases, because these handlers never fail. */
const SUSPECT_ATTEMPT = 3;
const RECEIPTS = "receipts";

/** An order: JSON or bytes. */
export type Order = string | Uint8Array;

/** What these subscriptions have in common with those of `orders.ts`. */
export interface Orders {
  /** The stream of each order. */
  readonly placed: ReadonlyMap<string, string>;
  subscribe(id: string): Promise<unknown>;
  /** Runs one worker after another, each until a graceful shutdown. */
  redeploy(
    run: (options: { signal: AbortSignal; onError(): void }) => Promise<void>,
  ): Promise<void>;
}

export function textOf(order: Order): string {
  return typeof order === "string" ? order : new TextDecoder().decode(order);
}

/** Adds the streams whose lease a caller's workers have lost to a set. */
export function noteLostLeases(caller: Caller, streams: Set<string>): void {
  caller.onPosted = (body) =>
    void streams.add(/"path":"([^"]+)"[^{}]*lease has ended/.exec(body)?.[1] ?? "");
}

/** Every order is packed, and one that has lost its lease repeatedly runs alone. */
function crashingJobs(scene: Scene, { placed, subscribe }: Orders): Trait {
  const { random, world } = scene;
  const crashesLeft = new Map<string, number>(), packed = new Set<string>();

  /** Resolves after the process has crashed, or at the end of the scene. */
  async function runProcess(): Promise<void> {
    const caller = new Caller(world, "worker"), crashed = Promise.withResolvers<void>();
    const killed = new AbortController(), running = new Set<StreamEvent<Order>>();
    async function pack(event: StreamEvent<Order>): Promise<void> {
      const order = textOf(event.message);
      if (caller.isDead) return;
      running.add(event);
      // A handler whose lease is lost no longer counts, though it hasn't returned yet.
      const live = [...running].filter(({ signal }) => !signal.aborted);
      if (live.length > 1 && live.some(({ attempt }) => attempt >= SUSPECT_ATTEMPT)) {
        const orders = live.map(({ message, attempt }) =>
          `${textOf(message)} (attempt ${attempt})`
        );
        world.fail(new Violation("features", `a suspect has neighbors: ${orders.join(", ")}`));
      }
      const left = crashesLeft.get(order) ?? (random.chance(POISON_CHANCE) ? CRASHES : 0);
      crashesLeft.set(order, Math.max(0, left - 1));
      await scene.pause(left === 0 && random.chance(0.2) ? LONG_CALL_MS_MAX : CALL_MS_MAX);
      running.delete(event);
      if (left > 0 && !world.draining) {
        caller.isDead = true;
        killed.abort();
        crashed.resolve();
      }
      if (!caller.isDead) packed.add(order);
    }
    const signal = AbortSignal.any([killed.signal, scene.signal]);
    const options = { signal, concurrency: 4, onError() {} };
    await Promise.race([
      caller.ursula.subscription("packer").consume(pack, options),
      crashed.promise,
    ]);
  }

  return {
    async begin() {
      await subscribe("packer");
      scene.spawn((async () => {
        while (!scene.signal.aborted) await runProcess();
      })());
    },
    audit: () => expectAll(scene, placed.keys(), (order) => packed.has(order), "packed"),
  };
}

/** While a quota comes and goes, each receipt is printed once unless a lease is lost, and stored once. */
function refusingOutputs(scene: Scene, { placed, subscribe, redeploy }: Orders): Trait {
  const { clerk, random, world } = scene, bucket = clerk.ursula.bucket(RECEIPTS);
  const prints = new Map<string, number>(), withLostLease = new Set<string>();
  const output = (stream: string) => `${RECEIPTS}/${stream}`;

  async function print({ message }: StreamEvent<Order>): Promise<string> {
    const order = textOf(message);
    prints.set(order, (prints.get(order) ?? 0) + 1);
    await scene.pause(CALL_MS_MAX);
    return order;
  }

  async function receiptsOf(stream: string): Promise<unknown[]> {
    const receipts = clerk.ursula.stream(output(stream));
    return await receipts.info() ? await Array.fromAsync(receipts.open({ live: false })) : [];
  }

  return {
    async begin() {
      await bucket.create();
      await subscribe("printer");
      const caller = new Caller(world, "worker"), printer = caller.ursula.subscription("printer");
      noteLostLeases(caller, withLostLease);
      scene.spawn(
        redeploy((options) => printer.consume(print, { ...options, output, concurrency: 2 })),
      );
    },
    actions: { "change the quota of receipts": () => bucket.setQuota("orders", random.below(2)) },
    async audit() {
      await bucket.setQuota("orders", 0);
      const ordersIn = Map.groupBy(placed.keys(), (order) => placed.get(order) ?? "");
      const isStored = async (stream: string) =>
        `${await receiptsOf(stream)}` === `${ordersIn.get(stream)}`;
      await expectAll(scene, ordersIn.keys(), isStored, "answered with one receipt for each order");
      for (const [order, stream] of placed) {
        if (prints.get(order) === 1 || withLostLease.has(stream)) continue;
        throw new Violation("features", `${order} was printed ${prints.get(order)} times`);
      }
    },
  };
}

/** Two subscriptions write to one log. Once they have separate ones, each has run every job. */
function sharedOutputs(scene: Scene, { placed, subscribe, redeploy }: Orders): Trait {
  const audited = new Map(["tax", "legal"].map((id) => [id, new Set<string>()]));
  let isShared = true;

  return {
    async begin() {
      for (const [id, orders] of audited) {
        await subscribe(id);
        const auditor = new Caller(scene.world, "worker").ursula.subscription(id);
        const output = () => `${RECEIPTS}/${isShared ? "all" : id}`;
        const audit = async ({ message }: StreamEvent<Order>) => {
          await scene.pause(CALL_MS_MAX);
          orders.add(textOf(message));
          return id;
        };
        scene.spawn(redeploy((options) => auditor.consume(audit, { ...options, output })));
      }
    },
    async audit() {
      isShared = false;
      for (const [id, orders] of audited) {
        await expectAll(scene, placed.keys(), (order) => orders.has(order), `audited by ${id}`);
      }
    },
  };
}

async function expectAll(
  { world: { clock } }: Scene,
  names: Iterable<string>,
  isDone: (name: string) => boolean | Promise<boolean>,
  what: string,
): Promise<void> {
  const untilMs = clock.monotonicMs() + ARRIVED_MS;
  for (const name of names) {
    while (!await isDone(name)) {
      if (clock.monotonicMs() > untilMs) throw new Violation("features", `${name} isn't ${what}`);
      await pause(clock, LOOK_MS);
    }
  }
}

/** A seed with orders has one of these. */
export const BAD_JOBS = [crashingJobs, refusingOutputs, sharedOutputs] as const;
