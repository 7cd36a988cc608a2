/**
 * Workers with side effects: they charge orders, and send mails about them.
 *
 * @module
 */

import { type Events, RetryLater, type StreamEvent } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import { Violation } from "../violation.ts";
import { BAD_JOBS, noteLostLeases, type Order, textOf } from "./bad_jobs.ts";
import { Caller } from "./caller.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import type { Scene, Trait } from "./scene.ts";
import { Mailer, PaymentService } from "./services.ts";

const BUCKET = "orders";
const USERS = 3;
const STREAMS_MAX = 12;
const ORDERS_MAX = 8;
const LEASE_MS = 3_000;
const CALL_MS_MAX = 80;
const FAILURE_CHANCE = 0.1;
/** How long a worker runs until a deploy replaces it. */
const LIFE_MS_MAX = 6_000;
const DEPLOYS_MAX = 20;

/**
 * Every order is charged exactly once, whichever kind of worker gets it. Its mail is sent once, unless
 * a worker has lost the lease of its stream.
 */
export function orders(scene: Scene): Trait {
  const { clerk, random, world } = scene;
  const payments = new PaymentService();
  const mailer = new Mailer(world.clock);
  /** The stream of each order. */
  const placed = new Map<string, string>();
  const withLostLease = new Set<string>();
  let streams = 0;

  async function flakyCall(): Promise<void> {
    await scene.pause(CALL_MS_MAX);
    if (!world.draining && random.chance(FAILURE_CHANCE)) throw new Error("the service is down");
  }

  async function charge(
    { id, message }: Pick<StreamEvent<Order>, "id" | "message">,
  ): Promise<void> {
    payments.charge(id, textOf(message));
    await flakyCall();
  }

  async function chargeAll({ ids, messages }: Events<Order>): Promise<void> {
    for (const [at, message] of messages.entries()) await charge({ id: ids[at] ?? "", message });
  }

  async function mail({ message }: StreamEvent<Order>): Promise<void> {
    await flakyCall();
    const retryAfterMs = mailer.send(textOf(message));
    if (retryAfterMs !== undefined) throw new RetryLater(retryAfterMs, { counts: false });
    await scene.pause(CALL_MS_MAX);
  }

  /** Runs one worker after another, each until a graceful shutdown. */
  async function redeploy(
    run: (options: { signal: AbortSignal; onError(): void }) => Promise<void>,
  ): Promise<void> {
    for (let count = 0; count < DEPLOYS_MAX && !world.draining; count++) {
      const stop = new AbortController();
      const stopped = scene.pause(LIFE_MS_MAX).then(() => stop.abort());
      await Promise.all([run({ signal: stop.signal, onError() {} }), stopped]);
    }
    await run({ signal: scene.signal, onError() {} });
  }

  async function placeOrders(): Promise<void> {
    if (streams === STREAMS_MAX) return;
    const stream = clerk.ursula.stream(`${BUCKET}/${random.below(USERS)}/${streams++}`);
    await stream.create({ contentType: random.chance(0.3) ? "text/plain" : "application/json" });
    for (let left = 1 + random.below(ORDERS_MAX); left > 0; left--) {
      const order = `café ${placed.size}`;
      placed.set(order, stream.name);
      await stream.append(order);
    }
  }

  const subscribe = (id: string) =>
    clerk.ursula.subscription(id).createOrUpdate({ pattern: `${BUCKET}/**`, leaseMs: LEASE_MS });
  const badJobs = (BAD_JOBS[random.below(BAD_JOBS.length)] ?? BAD_JOBS[0])(scene, {
    placed,
    subscribe,
    redeploy,
  });

  return {
    async begin() {
      for (const id of ["cashier", "mailer"]) await subscribe(id);
      await badJobs.begin?.();
      const cashier = new Caller(world, "worker").ursula.subscription("cashier");
      const batchSize = random.chance(0.5) ? 3 : undefined;
      scene.spawn(redeploy((options) => cashier.consume(charge, options)));
      scene.spawn(redeploy((options) => cashier.work(chargeAll, { ...options, batchSize })));
      const sender = new Caller(world, "worker");
      noteLostLeases(sender, withLostLease);
      const mails = sender.ursula.subscription("mailer");
      for (const concurrency of [1, 2]) {
        scene.spawn(redeploy((options) => mails.consume(mail, { ...options, concurrency })));
      }
    },
    actions: { "place orders": placeOrders, ...badJobs.actions },
    async audit() {
      await badJobs.audit?.();
      const untilMs = world.clock.monotonicMs() + ARRIVED_MS;
      for (const [order, stream] of placed) {
        const isOpen = () => payments.countOf(order) === 0 || mailer.countOf(order) === 0;
        while (isOpen() && world.clock.monotonicMs() < untilMs) await pause(world.clock, LOOK_MS);
        const [charges, mails] = [payments.countOf(order), mailer.countOf(order)];
        if (charges === 1 && (mails === 1 || (mails > 1 && withLostLease.has(stream)))) continue;
        throw new Violation(
          "features",
          `${order} of ${stream} has ${charges} charges and ${mails} mails`,
        );
      }
    },
  };
}
