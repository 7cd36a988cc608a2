/**
 * A user whose scheduled messages wait while the operator works, and through recoveries.
 *
 * @module
 */

import { Ursula, UrsulaError } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import type { FeatureUsers, FeatureWorld } from "../features/feature.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { Violation } from "../violation.ts";

const RETRY_MS = 4_000;
const DELAY_MS_MAX = 40_000;
const THINK_MS_MAX = 8_000;
/** In a long run, pauses grow up to this part of its time so far, which keeps it cheap. */
const THINK_SHARE = 0.1;
/** How far the clocks of leaders can differ, and how late a message can be without faults. */
const SLACK_MS = 2_000;

/** An acknowledged message, with times of the simulation's clock. */
interface Reminder {
  readonly acceptedMs: number;
  /** It is due at this time at the earliest. */
  readonly dueMs: number;
}

/** Each message must appear once. One that a backup has must wait until the operator lets it go. */
export class Reminders implements FeatureUsers {
  readonly name: string = "writers/reminders";
  readonly #world: FeatureWorld;
  readonly #random: SimRandom;
  readonly #resume: () => Promise<void>;
  readonly #accepted = new Map<number, Reminder>();
  #next = 0;
  /** Requests of these times may have been lost in a recovery. */
  #lost = { fromMs: Infinity, untilMs: Infinity };

  /** @param resume has the operator run `subscriptions resume` */
  constructor(world: FeatureWorld, random: SimRandom, resume: () => Promise<void>) {
    this.#world = world;
    this.#random = random;
    this.#resume = resume;
  }

  async run(): Promise<void> {
    const { clock } = this.#world;
    while (!this.#world.draining) {
      const stream = this.#stream(), number = this.#next++;
      const delayMs = this.#random.below(DELAY_MS_MAX), dueMs = clock.monotonicMs() + delayMs;
      try {
        await stream.create();
        await stream.append(number, { delayMs });
        this.#accepted.set(number, { acceptedMs: clock.monotonicMs(), dueMs });
      } catch (error) {
        if (!(error instanceof UrsulaError)) throw error;
        this.#world.trace.line(`${this.name} gets ${error.code}`);
      }
      const thinkMsMax = Math.max(THINK_MS_MAX, THINK_SHARE * clock.monotonicMs());
      await pause(clock, this.#random.next() * thinkMsMax);
    }
  }

  /** The cluster is lost now, and what was acknowledged since `backupMs` may be, too. */
  mayLoseSince(backupMs: number): void {
    this.#lost = { fromMs: backupMs, untilMs: this.#world.clock.monotonicMs() + RETRY_MS };
  }

  async audit(): Promise<void> {
    const { fromMs, untilMs } = this.#lost;
    const kept = [...this.#accepted]
      .filter(([, { acceptedMs }]) => acceptedMs < fromMs || acceptedMs > untilMs);
    const stream = this.#stream();
    await stream.create();
    const waiting = await Array.fromAsync(stream.waiting());
    for (const [number, { acceptedMs, dueMs }] of kept) {
      const isHeld = waiting.some(({ messages, held }) => held && messages[0] === number);
      const mayBeHeld = acceptedMs < fromMs && fromMs < Infinity;
      if (isHeld ? mayBeHeld : !(mayBeHeld && dueMs > untilMs + SLACK_MS)) continue;
      throw new Violation("later", `message ${number} is ${isHeld ? "" : "not "}held`);
    }
    if (waiting.some(({ held }) => held)) await this.#resume();
    const lastMs = Math.max(0, ...kept.map(([, { acceptedMs }]) => acceptedMs + DELAY_MS_MAX));
    const { clock } = this.#world;
    await pause(clock, Math.max(0, lastMs - clock.monotonicMs()) + SLACK_MS);
    const found = await Array.fromAsync(stream.open({ live: false }));
    const missing = kept.map(([number]) => number).filter((number) => !found.includes(number));
    if (missing.length > 0) throw new Violation("later", `messages ${missing} haven't appeared`);
    if (new Set(found).size < found.length) throw new Violation("later", `one is twice: ${found}`);
  }

  #stream() {
    const url = oneOf(this.#random, this.#world.urls);
    return new Ursula(url, { retryMs: RETRY_MS }).stream<number>(this.name);
  }
}
