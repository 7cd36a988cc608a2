/**
 * The streams that all features of a run share, because faults hide where features meet.
 *
 * One owner changes them, one action after the other, so it always knows what they must contain. Its
 * appends go on meanwhile, and so do readers, workers, and what the nodes do by themselves.
 *
 * @module
 */

import { pause } from "../../../io/mod.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { Caller } from "./caller.ts";
import type { FeatureUsers, FeatureWorld } from "./feature.ts";
import { History, type Limits, type Settings } from "./history.ts";
import { BUILTIN_KINDS, type Kind } from "./kinds.ts";

/** Something that the owner does, usually with this stream. */
export type Action = (history: History) => Promise<unknown>;

/** What a feature adds to a scene. */
export interface Trait {
  /** Called when the bucket exists, before its first stream. */
  begin?(): Promise<unknown>;
  /** Called for each new stream, before the owner appends to it. */
  onStream?(history: History): Promise<unknown> | void;
  /** The owner picks among the actions of all traits. */
  readonly actions?: Readonly<Record<string, Action>>;
  /** Called without faults, when all messages are stored. @throws Violation */
  audit?(): Promise<unknown>;
}

/** Creates a trait. */
export type TraitOf = (scene: Scene) => Trait;

/** The bucket of all streams. */
export const BUCKET = "scene";

const FIRST_STREAMS = 2;
const STREAMS_MAX = 4;
const APPEND_CHANCE = 0.45;
const THINK_MS_MAX = 200;
/** After this number of steps, the owner slows down, so that a long run costs little more. */
const BRISK_STEPS = 150;
const SLOW_THINK_MS_MAX = 60_000;

/** A bucket with its streams and their users. */
export class Scene implements FeatureUsers, Settings {
  readonly world: FeatureWorld;
  readonly random: SimRandom;

  readonly owner: Caller;
  /** For requests of the owner whose late arrival does no harm. */
  readonly clerk: Caller;
  limits: Limits | undefined;
  hasFold = false;
  /** Traits can change it when they are created. */
  kind: Kind;
  /** Whether a read from the beginning may get rows instead of messages. */
  compacts = false;
  /** Whether a fold may publish snapshots. */
  trims = false;
  /** Whether such a fold was ever bound, which drops pending snapshots. */
  hadTrim = false;
  /** Also those that have ended. */
  readonly histories: History[] = [];
  readonly #traits = new Map<TraitOf, Trait>();
  readonly #stop = new AbortController();
  readonly #writers = new Map<History, Caller>();
  #messages = 0;
  #running: Promise<void> | undefined;
  #auditing: Promise<void> | undefined;

  constructor(world: FeatureWorld, random: SimRandom) {
    this.world = world;
    this.random = random;
    this.owner = new Caller(world, "owner");
    this.clerk = new Caller(world, "owner");
    this.kind = oneOf(random, BUILTIN_KINDS);
  }

  /** The streams that exist. */
  get living(): History[] {
    return this.histories.filter(({ isEnded }) => !isEnded);
  }

  get hasRoom(): boolean {
    return this.living.length < STREAMS_MAX;
  }

  /** Aborted after the first audit, to end readers and workers. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /** Adds a trait, unless the scene has it. */
  add(traitOf: TraitOf): void {
    if (!this.#traits.has(traitOf)) this.#traits.set(traitOf, traitOf(this));
  }

  run(): Promise<void> {
    return this.#running ??= this.#run();
  }

  audit(): Promise<void> {
    return this.#auditing ??= this.#audit().finally(() => this.#auditing = undefined);
  }

  /** Returns the model for a stream that is about to be created. Only a replacement reuses a name. */
  draft(name = `${BUCKET}/${this.histories.length}`): History {
    const history = new History(name, new Caller(this.world, "owner"), this, this.kind);
    this.histories.push(history);
    return history;
  }

  /** Call this when the stream of a draft exists. */
  async adopt(history: History): Promise<void> {
    const info = await history.stream.info();
    if (info === undefined) throw history.violation("it was created, but doesn't exist");
    history.owner.incarnation = info.incarnation;
    const writer = new Caller(this.world, "writer");
    writer.incarnation = info.incarnation;
    this.#writers.set(history, writer);
    for (const trait of this.#traits.values()) await trait.onStream?.(history);
    if (this.limits ?? history.limits) history.limit();
  }

  async create(): Promise<void> {
    const history = this.draft();
    await this.clerk.ursula.stream(history.name).create();
    await this.adopt(history);
  }

  /** Returns a message that no stream has yet. */
  nextMessage(): unknown {
    return this.kind.message(this.#messages++);
  }

  /** Begins to append, once the previous append to this stream is stored. */
  async append(history: History, messages: readonly unknown[]): Promise<void> {
    await history.appending;
    history.add(messages);
    const count = history.messages.length;
    const stream = this.#writers.get(history)?.ursula
      .stream(history.name, { contentType: "application/json" });
    history.appending = Promise.all(messages.map((one) => stream?.append(one))).then((results) => {
      const offset = results.at(-1)?.offset;
      if (offset !== history.offsetAfter(count)) {
        throw history.violation(`message ${count} is said to end at ${offset}`);
      }
      history.stored = count;
    }).catch((error) => this.world.fail(error));
  }

  /** Lets a reader or worker run. Its errors end the run, except that of {@linkcode signal}. */
  spawn(work: Promise<unknown>): void {
    work.catch((error) => error === this.signal.reason || this.world.fail(error));
  }

  /** Waits for up to this time. */
  pause(msMax: number): Promise<void> {
    return pause(this.world.clock, this.random.next() * msMax);
  }

  async #run(): Promise<void> {
    const { world, random } = this;
    const traits = [...this.#traits.values()];
    const actions = traits.flatMap(({ actions = {} }) => Object.entries(actions));
    await this.clerk.ursula.bucket(BUCKET).create();
    for (const trait of traits) await trait.begin?.();
    for (let step = 0; !world.draining; step++) {
      while (this.living.length < FIRST_STREAMS) await this.create();
      const history = oneOf(random, this.living);
      if (actions.length === 0 || random.chance(APPEND_CHANCE)) {
        const length = 1 + random.below(4);
        await this.append(
          history,
          Array.from({ length }, () => this.nextMessage()),
        );
      } else {
        const [name, action] = oneOf(random, actions);
        world.trace.line(`the owner of ${history.name}: ${name}`);
        await action(history);
      }
      const slowness = 1 + Math.max(0, step - BRISK_STEPS);
      await this.pause(Math.min(THINK_MS_MAX * slowness, SLOW_THINK_MS_MAX));
    }
    await Promise.all(this.histories.map(({ appending }) => appending));
  }

  async #audit(): Promise<void> {
    for (const trait of this.#traits.values()) await trait.audit?.();
    this.#stop.abort();
  }
}
