/**
 * Users who append and read with the TypeScript client, through any node.
 *
 * @module
 */

import { Ursula, UrsulaError } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import type { FeatureUsers, FeatureWorld } from "../features/feature.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { Violation } from "../violation.ts";

/** Short, so that a user soon tries another node. */
const RETRY_MS = 4_000;
const THINK_MS_MAX = 3_000;
/** In a long run, pauses grow up to this part of its time so far, which keeps it cheap. */
const THINK_SHARE = 0.03;

/** Appends rising numbers to a stream of its own, and reads them back. */
export class Writer implements FeatureUsers {
  readonly name: string;
  readonly #world: FeatureWorld;
  readonly #random: SimRandom;
  /** By URL. */
  readonly #clients = new Map<string, Ursula>();
  /** By number: when it was acknowledged. */
  readonly #acknowledged = new Map<number, number>();
  #createdMs = Infinity;
  #next = 0;
  /** Requests of these times may have been lost in a recovery. */
  #lost = { fromMs: Infinity, untilMs: Infinity };

  constructor(world: FeatureWorld, random: SimRandom, name: string) {
    this.#world = world;
    this.#random = random;
    this.name = name;
  }

  async run(): Promise<void> {
    const { clock } = this.#world;
    while (!this.#world.draining) {
      const url = oneOf(this.#random, this.#world.urls);
      try {
        await (this.#random.chance(0.8) ? this.#append(url) : this.#read(url));
      } catch (error) {
        if (!(error instanceof UrsulaError)) throw error;
        this.#world.trace.line(`${this.name} gets ${error.code}`);
      }
      const thinkMsMax = Math.max(THINK_MS_MAX, THINK_SHARE * clock.monotonicMs());
      await pause(clock, this.#random.next() * thinkMsMax);
    }
  }

  /** Every node must accept a message, and have all of them. */
  async audit(): Promise<void> {
    for (const url of this.#world.urls) {
      // What a client remembers from before a recovery may fail one more append.
      this.#clients.delete(url);
      await this.#append(url);
      await this.#read(url, true);
    }
  }

  /** The cluster is lost now, and what was acknowledged since `backupMs` may be, too. */
  mayLoseSince(backupMs: number): void {
    this.#lost = { fromMs: backupMs, untilMs: this.#world.clock.monotonicMs() + RETRY_MS };
  }

  /** A copy must have all that was acknowledged before a time, and no hole before its last message. */
  checkCopy(name: string, found: readonly number[], beforeMs: number): void {
    const due = [...this.#acknowledged]
      .filter(([number, atMs]) =>
        this.#mustStay(atMs) && (atMs < beforeMs || number < (found.at(-1) ?? 0))
      )
      .map(([number]) => number);
    if (
      new Set(found).size === found.length &&
      `${found.filter((number) => due.includes(number))}` === `${due}`
    ) return;
    throw new Violation("messages", `${name} has ${found}, but ${due} were acknowledged`);
  }

  #mustStay(atMs: number): boolean {
    return atMs < Infinity && (atMs < this.#lost.fromMs || atMs > this.#lost.untilMs);
  }

  #streamAt(url: string) {
    const client = this.#clients.get(url) ?? new Ursula(url, { retryMs: RETRY_MS });
    this.#clients.set(url, client);
    return client.stream<number>(this.name);
  }

  async #append(url: string): Promise<void> {
    const { clock } = this.#world;
    const stream = this.#streamAt(url);
    if (!this.#mustStay(this.#createdMs)) {
      await stream.create();
      this.#createdMs = clock.monotonicMs();
    }
    const number = this.#next++;
    await stream.append(number);
    this.#acknowledged.set(number, clock.monotonicMs());
  }

  async #read(url: string, isAudit = false): Promise<void> {
    if (!this.#mustStay(this.#createdMs)) return;
    const wrong = (what: string) => new Violation("messages", `${url}/${this.name} ${what}`);
    const found: number[] = [];
    // A reader that was connected would try again for ever.
    const signal = AbortSignal.timeout(4 * RETRY_MS);
    try {
      for await (const number of this.#streamAt(url).open({ live: false, signal })) {
        found.push(number);
      }
    } catch (error) {
      if (signal.aborted && !isAudit) return;
      const isGone = error instanceof UrsulaError && error.status === 404;
      throw isGone && this.#mustStay(this.#createdMs) ? wrong("is gone") : error;
    }
    if (new Set(found).size < found.length) throw wrong(`has a message twice: ${found}`);
    const due = [...this.#acknowledged].filter(([, atMs]) => this.#mustStay(atMs))
      .map(([number]) => number);
    if (`${found.filter((number) => due.includes(number))}` !== `${due}`) {
      throw wrong(`has ${found}, but ${due} were acknowledged`);
    }
  }
}
