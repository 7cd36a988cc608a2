/**
 * Streams that are linked to subscriptions. Each has a single writer.
 *
 * @module
 */

import type { CommandResult } from "../../group/mod.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import { type AppendStream, type CreateStream, sliceOf, type StreamKey } from "../../stream/mod.ts";
import { show } from "./check/path_model.ts";
import { oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import type { Lost } from "./sim_node.ts";
import { StreamLife, type SubscriptionChecker } from "./subscriptions_check.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

/** All these streams. They are in different groups. */
export const KEYS: readonly StreamKey[] = [
  "subs/a",
  "subs/b",
  "subs/deep/c",
  "subs/deep/down/d",
  "subs/deep/down/e",
  "_default/f",
  "others/a",
];

const TYPE = "text/plain";
const RETRY_MS = 20;
const PATIENCE_MS_MAX = 7_000;
const BODY_BYTES_MAX = 40;

/** Returns the byte at an offset. All streams have the same, so that forks do too. */
export function byteAt(offset: number): number {
  return 97 + (offset * 7 + (offset >> 5)) % 26;
}

/**
 * Repeats a request until its result is known. When this resolves, no process works on the request
 * any more. Otherwise, it could still undo later ones.
 */
export async function insist<T extends object>(
  world: World,
  random: SimRandom,
  work: (runtime: ShardRuntime) => Promise<T>,
): Promise<Exclude<T, { unavailable: unknown }>> {
  let { patienceMs } = world.plan;
  for (;;) {
    const up = world.serving.filter(({ runtime }) => runtime !== undefined);
    if (up.length > 0) {
      const answer: T | Lost = await oneOf(random, up).call(work, patienceMs);
      if (!("lost" in answer) && !("unavailable" in answer)) {
        return answer as Exclude<T, { unavailable: unknown }>; // just checked
      }
      if ("lost" in answer) {
        await answer.over;
        // On a slow network, a request with many steps takes longer than the shortest timeout.
        patienceMs &&= Math.min(2 * patienceMs, PATIENCE_MS_MAX);
      }
    }
    await pause(world, RETRY_MS);
  }
}

/** Repeatedly creates, writes and deletes one stream. */
export class StreamWriter {
  readonly #world: World;
  readonly #random: SimRandom;
  readonly #checker: SubscriptionChecker;
  readonly #key: StreamKey;
  #life: StreamLife | undefined;
  #incarnation = "";
  #isClosed = false;
  #seq = 0;
  /** When the last incarnation ended. */
  #endedMs = 0;

  constructor(world: World, random: SimRandom, checker: SubscriptionChecker, key: StreamKey) {
    this.#world = world;
    this.#random = random;
    this.#checker = checker;
    this.#key = key;
  }

  async run(): Promise<void> {
    while (!this.#world.draining) {
      await pause(this.#world, this.#random.next() * 5 * this.#world.plan.thinkMsMax);
      await this.#act();
    }
  }

  /** Appends something, unless the path still has a deleted stream with forks. */
  async wake(): Promise<void> {
    if (this.#isClosed) await this.#delete();
    if (this.#life === undefined) await this.#create();
    if (!this.#isClosed) await this.#append();
  }

  async #act(): Promise<void> {
    const random = this.#random;
    if (this.#life === undefined) return await this.#create();
    if (random.chance(this.#isClosed ? 0.3 : 0.05)) return await this.#delete();
    if (this.#isClosed) return;
    if (random.chance(0.03)) return await this.#close();
    await this.#append();
  }

  async #create(): Promise<void> {
    const random = this.#random;
    const key = this.#key;
    const source = random.chance(0.3) ? oneOf(random, KEYS) : key;
    const length = source === key && random.chance(0.3) ? 1 + random.below(BODY_BYTES_MAX) : 0;
    const data = bytesAt(0, length);
    const command: CreateStream = {
      type: "create",
      key,
      contentType: TYPE,
      closed: length > 0 && random.chance(0.1),
      ...(length > 0 && { body: { data: sliceOf(data) } }),
      ...(source !== key && { fork: { source, subOffset: 0 } }),
      ...(random.chance(0.2) && { ttlSeconds: 1 + random.below(4) }),
    };
    const beganMs = this.#world.clock.monotonicMs();
    // Workers may see the stream before its writer receives the response.
    const life = new StreamLife(key, this.#endedMs, 0);
    life.tailMax = Infinity;
    this.#checker.begin(life);
    const answer = await insist(
      this.#world,
      random,
      ({ streams }) => streams.create(command, "make"),
    );
    this.#say("is created", answer);
    const facts = "facts" in answer ? answer.facts : undefined;
    if (facts === undefined) return this.#end(life);
    life.tail = life.tailMax = facts.tail;
    life.mayExpire = facts.ttlSeconds !== undefined;
    if ("ok" in answer && answer.ok === "created" && length > 0) {
      life.appends.push({ start: 0, end: length, beganMs, endedMs: this.#nowMs });
    }
    this.#life = life;
    this.#incarnation = facts.incarnation;
    this.#isClosed = facts.closed;
    this.#seq = 0;
  }

  /** Returns the number of appended bytes. */
  async #append(): Promise<number> {
    const life = this.#life;
    if (life === undefined) return 0;
    const length = 1 + this.#random.below(BODY_BYTES_MAX);
    const sent = life.appending(length, this.#nowMs);
    const answer = await this.#send({
      contentType: TYPE,
      producer: { id: "writer", epoch: 0, seq: this.#seq },
    }, () => bytesAt(sent.start, length));
    if (!("ok" in answer) || !("facts" in answer)) return this.#refused(answer);
    this.#seq++;
    life.appended(sent, this.#nowMs);
    if (answer.facts.tail !== life.tail) throw this.#wrong(answer);
    return length;
  }

  async #close(): Promise<void> {
    const answer = await this.#send({ closed: true });
    if ("ok" in answer) this.#isClosed = true;
    else this.#refused(answer);
  }

  #send(
    more: Partial<AppendStream>,
    draft?: () => Uint8Array<ArrayBuffer>,
  ): Promise<CommandResult> {
    const incarnation = this.#incarnation;
    const key = this.#key;
    return insist(this.#world, this.#random, ({ streams }) => {
      const body = draft && { data: sliceOf(draft()) };
      return streams.append({ type: "append", key, incarnation, closed: false, ...more, body });
    });
  }

  async #delete(): Promise<void> {
    const life = this.#life;
    const command = { type: "delete", key: this.#key, incarnation: this.#incarnation } as const;
    const answer = await insist(
      this.#world,
      this.#random,
      ({ streams }) => streams.delete(command),
    );
    this.#say("is deleted", answer);
    if (life !== undefined) this.#end(life);
  }

  /** The writer may only get errors if the stream has ended. */
  #refused(answer: CommandResult): 0 {
    this.#say("refuses", answer);
    const isOver = "refused" in answer &&
      ["stream_not_found", "stream_gone", "incarnation_mismatch"].includes(answer.refused);
    if (!isOver || this.#life === undefined) throw this.#wrong(answer);
    this.#end(this.#life);
    return 0;
  }

  #end(life: StreamLife): void {
    this.#endedMs = life.untilMs = this.#nowMs;
    this.#life = undefined;
    this.#isClosed = false;
  }

  get #nowMs(): number {
    return this.#world.clock.monotonicMs();
  }

  #say(what: string, answer: object): void {
    this.#world.trace.line(`${this.#key} ${what} -> ${show(answer)}`);
  }

  #wrong(answer: object): Violation {
    return new Violation("subscriptions", `${this.#key}: its writer got ${show(answer)}`);
  }
}

function bytesAt(offset: number, length: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(length).map((_, at) => byteAt(offset + at));
}
