/**
 * Tests folds in a simulated cluster. They are added and removed while clients write streams and
 * request states.
 *
 * All streams have the same bytes at the same offsets, and a state consists of all bytes before its
 * offset. So states can be checked without knowing when they were created, or from which earlier
 * state.
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { Clock } from "../../io/mod.ts";
import type { FoldRequest } from "../../node/folds/folds.ts";
import { withMark } from "../../node/folds/yjs_history.ts";
import type { FoldedState } from "../../shard/mod.ts";
import { type GroupState, sliceOf, type StreamKey } from "../../stream/mod.ts";
import { BAD_LENGTH, SimFoldExecutor } from "./fold_executor.ts";
import { oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import { byteAt, insist } from "./subscriptions_streams.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

const BUCKET = "folded";
const TYPE = "text/plain";
const BODY_BYTES_MAX = 40;
const READERS = 2;
/** After this time without faults, all states must be complete and stored. */
const SETTLE_MS_MAX = 60_000;
const LOOK_MS = 200;

/** One incarnation of a stream. */
interface Life {
  readonly key: StreamKey;
  incarnation: string;
  /** End of the last acknowledged message, and of the last one that was sent. */
  tail: number;
  sent: number;
  /** Offsets of messages that can't be folded. */
  readonly bad: Set<number>;
  /** Offset of a snapshot that a client has published. Earlier data doesn't matter any more. */
  start: number;
  isEnding: boolean;
}

/** All streams with folds, their writers and readers. */
export class Folding {
  readonly #world: World;
  readonly #random: SimRandom;
  readonly #writers: readonly Writer[];
  /** The last fold of the bucket. */
  #ofBucket: FoldRequest | undefined;

  constructor(world: World, random: SimRandom, count: number) {
    this.#world = world;
    this.#random = random;
    this.#writers = Array.from(
      { length: count },
      (_, at) => new Writer(world, random.fork(), `${BUCKET}/${at}`),
    );
  }

  foldExecutor(clock: Clock): SimFoldExecutor {
    return new SimFoldExecutor(clock, this.#random.fork());
  }

  /** Writes streams, changes folds and requests states until the end of the run. */
  async run(): Promise<void> {
    if (this.#writers.length === 0) return;
    for (const writer of this.#writers) await writer.create();
    const readers = Array.from({ length: READERS }, () => this.#read(this.#random.fork()));
    await Promise.all([...this.#writers.map((writer) => writer.run()), this.#bind(), ...readers]);
  }

  /** Without faults, waits until the bucket's groups have its fold and all states are complete. */
  async settle(): Promise<void> {
    if (this.#writers.length === 0) return;
    await this.#bindBucket(undefined);
    for (const writer of this.#writers) await writer.heal();
    await this.#bindBucket(requestOf(this.#random));
    await this.#until("all groups have the bucket's fold", ({ folds, streams, buckets }) => {
      const { settings } = folds.buckets.get(BUCKET) ?? {};
      return buckets.get(BUCKET) === undefined ||
        settings?.storeEvery === this.#ofBucket?.storeEvery &&
          settings?.trims === this.#ofBucket?.trims &&
          // All states that must be stored are stored.
          [...streams.values()].every((stream) => !folds.due.has(stream));
    });
    await this.audit();
  }

  /** Checks that all states are complete, also after a restart of all nodes. */
  async audit(): Promise<void> {
    for (const { life } of this.#writers) {
      if (life === undefined) throw new Violation("folds", "a stream is gone");
      const untilMs = this.#world.clock.monotonicMs() + SETTLE_MS_MAX;
      for (;;) {
        const answer = await this.#ask(this.#random, life);
        const { folded } = answer;
        if (folded?.isWhole && folded.failure === undefined && folded.position === life.tail) break;
        if (this.#world.clock.monotonicMs() > untilMs) throw wrong(life, "has no state", answer);
        await pause(this.#world, LOOK_MS);
      }
    }
    for (const { members } of this.#world.serving) {
      for (const { state } of members) auditStored(state);
    }
  }

  async #until(what: string, holds: (state: GroupState) => boolean): Promise<void> {
    const untilMs = this.#world.clock.monotonicMs() + SETTLE_MS_MAX;
    const all = () => this.#world.serving.flatMap(({ members }) => members);
    while (!all().every(({ state }) => holds(state))) {
      if (this.#world.clock.monotonicMs() > untilMs) throw new Violation("folds", `not ${what}`);
      await pause(this.#world, LOOK_MS);
    }
  }

  async #bind(): Promise<void> {
    while (!this.#world.draining) {
      await this.#bindBucket(this.#random.chance(0.8) ? requestOf(this.#random) : undefined);
      await pause(this.#world, this.#random.next() * 50 * this.#world.plan.thinkMsMax);
    }
  }

  async #bindBucket(request: FoldRequest | undefined): Promise<void> {
    for (const next of this.#ofBucket === undefined ? [request] : [undefined, request]) {
      if (next === undefined && this.#ofBucket === undefined) continue;
      const answer = await insist(
        this.#world,
        this.#random,
        ({ folds }) => folds.changeBucket(BUCKET, next),
      );
      this.#world.trace.line(`the fold of the bucket is ${brief(next)} -> ${brief(answer)}`);
      const isDone = "ok" in answer || answer.refused === "fold_not_found";
      if (!isDone) throw new Violation("folds", `a bucket can't be folded: ${brief(answer)}`);
      this.#ofBucket = next;
    }
  }

  async #read(random: SimRandom): Promise<void> {
    while (!this.#world.draining) {
      await pause(this.#world, random.next() * 3 * this.#world.plan.thinkMsMax);
      const { life } = oneOf(random, this.#writers);
      if (life !== undefined) await this.#ask(random, life);
    }
  }

  /** Requests a state, and checks the response. */
  async #ask(random: SimRandom, life: Life): Promise<FoldedState> {
    const { key, incarnation, tail, start } = life;
    const answer = await insist(
      this.#world,
      random,
      ({ folds }) => folds.state({ key, wantsState: true, touch: false }),
    );
    const { refused, facts, folded } = answer;
    this.#world.trace.line(`${key} has a state -> ${brief({ refused, folded: folded?.position })}`);
    if (life.isEnding || facts?.incarnation !== incarnation) return answer;
    if (refused !== undefined) {
      if (refused !== "fold_not_found") throw wrong(life, "is refused", answer);
      return answer;
    }
    if (folded === undefined) throw wrong(life, "has no answer", answer);
    const { position, isWhole, failure, state } = folded;
    if (position > life.sent) throw wrong(life, "has a state of the future", answer);
    if (failure !== undefined && (!life.bad.has(failure.position) || failure.position < start)) {
      throw wrong(life, "has failed for no reason", answer);
    }
    if (!isWhole) return answer;
    if (position < Math.min(tail, failure?.position ?? tail)) {
      throw wrong(life, "has an old state", answer);
    }
    const isRight = state?.length === position && state.every((byte, at) => byte === byteAt(at));
    if (!isRight) throw wrong(life, "has a wrong state", answer);
    return answer;
  }
}

/** Writes one stream, publishes snapshots of it, and sometimes deletes it. */
class Writer {
  private readonly world: World;
  private readonly random: SimRandom;
  private readonly key: StreamKey;
  life: Life | undefined;
  #seq = 0;

  constructor(
    world: World,
    random: SimRandom,
    key: StreamKey,
  ) {
    this.world = world;
    this.random = random;
    this.key = key;
  }

  async run(): Promise<void> {
    const { world, random } = this;
    while (!world.draining) {
      await pause(world, random.next() * 3 * world.plan.thinkMsMax);
      const drawn = random.below(100);
      if (drawn < 2) await this.#replace();
      else if (drawn < 7) await this.#publish();
      else if (drawn < 12) await this.#bind();
      else await this.#append();
    }
  }

  async create(): Promise<void> {
    const command = { type: "create", key: this.key, contentType: TYPE, closed: false } as const;
    const answer = await insist(
      this.world,
      this.random,
      ({ streams }) => streams.create(command, "make"),
    );
    if (!("facts" in answer) || answer.facts === undefined) {
      throw new Violation("folds", `${this.key} can't be created: ${brief(answer)}`);
    }
    const { incarnation, tail } = answer.facts;
    this.#seq = 0;
    this.life = {
      key: this.key,
      incarnation,
      tail,
      sent: tail,
      bad: new Set(),
      start: 0,
      isEnding: false,
    };
  }

  /** Makes sure that the bucket's fold can fold the stream. */
  async heal(): Promise<void> {
    const { life } = this;
    if (life === undefined || life.bad.size > 0) await this.#replace();
    await this.#bindTo(undefined);
    for (let count = 0; count < 5; count++) await this.#append(BAD_LENGTH + 1);
  }

  async #append(length: number = 1 + this.random.below(BODY_BYTES_MAX)): Promise<void> {
    const { life, key } = this;
    if (life === undefined) return;
    const start = life.tail;
    life.sent = start + length;
    if (length === BAD_LENGTH) life.bad.add(start);
    const { incarnation } = life;
    const producer = { id: "writer", epoch: 0, seq: this.#seq++ };
    const answer = await insist(this.world, this.random, ({ streams }) => {
      const bytes = new Uint8Array(length).map((_, at) => byteAt(start + at));
      const body = { data: sliceOf(bytes) };
      const parts = { key, incarnation, contentType: TYPE, closed: false, producer, body };
      return streams.append({ type: "append", ...parts });
    });
    const facts = "ok" in answer && "facts" in answer ? answer.facts : undefined;
    if (facts?.tail !== life.sent) throw wrong(life, "refuses its writer", answer);
    life.tail = life.sent;
  }

  /** Replaces the stream by another one at the same path. */
  async #replace(): Promise<void> {
    const { life, key } = this;
    if (life !== undefined) {
      life.isEnding = true;
      const { incarnation } = life;
      const command = { type: "delete", key, incarnation } as const;
      await insist(this.world, this.random, ({ streams }) => streams.delete(command));
    }
    await this.create();
  }

  /** Publishes a snapshot at the tail. That isn't possible with a fold that trims. */
  async #publish(): Promise<void> {
    const { life, key } = this;
    if (life === undefined) return;
    const { incarnation, tail } = life;
    const state = prefixOf(tail);
    const answer = await insist(this.world, this.random, ({ snapshots }) =>
      snapshots.publish({
        key,
        incarnation,
        offset: tail,
        contentType: TYPE,
        pieces: [state],
        length: state.length,
        digest: digestOf(state),
      }));
    this.world.trace.line(`${key} has a snapshot at ${tail} -> ${brief(answer)}`);
    if ("ok" in answer) life.start = tail;
  }

  /** Gives the stream its own fold, or removes it. */
  async #bind(): Promise<void> {
    await this.#bindTo(undefined);
    if (this.random.chance(0.5)) await this.#bindTo(requestOf(this.random));
  }

  async #bindTo(request: FoldRequest | undefined): Promise<void> {
    const { life, key } = this;
    if (life === undefined) return;
    const answer = await insist(
      this.world,
      this.random,
      ({ folds }) => folds.change(key, life.incarnation, request),
    );
    this.world.trace.line(`${key} is folded by ${brief(request)} -> ${brief(answer)}`);
    if ("ok" in answer || (request === undefined && answer.refused === "fold_not_found")) return;
    throw wrong(life, "can't be folded", answer);
  }
}

function requestOf(random: SimRandom): FoldRequest {
  const module = { digest: "simulated", bytes: new Uint8Array(2_000) };
  return {
    fold: random.chance(0.5) ? "yjs" : { module, contentType: TYPE },
    storeEvery: 1 + random.below(300),
    trims: random.chance(0.4),
  };
}

/** Checks the stored states. All replicas must have stored the same bytes. */
function auditStored({ streams }: GroupState): void {
  for (const { key, rare } of streams.values()) {
    if (!key.startsWith(`${BUCKET}/`)) continue;
    const { snapshot, folded } = rare ?? {};
    const stored = [
      ...snapshot === undefined ? [] : [{ ...snapshot, position: snapshot.offset }],
      ...folded?.stored === undefined ? [] : [folded.stored],
    ];
    for (const { position, length, digest } of stored) {
      const state = prefixOf(position);
      // The fold `yjs` marks the states that it doesn't publish as snapshots.
      const forms = digest === snapshot?.digest ? [state] : [state, withMark(state)];
      if (forms.some((form) => length === form.length && digest === digestOf(form))) continue;
      throw new Violation("folds", `${key}: the state at ${position} is not that of its messages`);
    }
  }
}

function prefixOf(position: number): Uint8Array<ArrayBuffer> {
  return new Uint8Array(position).map((_, at) => byteAt(at));
}

function digestOf(state: Uint8Array): string {
  return createHash("sha256").update(state).digest("base64");
}

function wrong({ key, tail }: Life, what: string, answer: object): Violation {
  return new Violation("folds", `${key} ${what} at ${tail}: ${brief(answer)}`);
}

/** Returns a value in one line, with only the length of bytes. */
function brief(value: unknown): string {
  return JSON.stringify(
    value,
    (_, part) => part instanceof Uint8Array ? `${part.length} bytes` : part,
  );
}
