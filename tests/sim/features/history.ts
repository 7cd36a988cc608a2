import { isDeepStrictEqual } from "node:util";
import { toOffset } from "../../../client/encoding/offsets.ts";
import type { State, Stream, StreamInfo } from "../../../client/mod.ts";
import { Violation } from "../violation.ts";
import type { Caller } from "./caller.ts";
import { type Kind, plainState, POISON } from "./kinds.ts";

/** Retention limits, as numbers. */
export type Limits = Pick<StreamInfo, "maxAgeSeconds" | "maxBytes">;

/** What a stream and a bucket can both have. */
export interface Settings {
  /** Changes these settings. */
  readonly owner: Caller;
  limits: Limits | undefined;
  hasFold: boolean;
}

/** One incarnation of a stream, with all messages that were ever appended to it. */
export class History implements Settings {
  readonly name: string;
  readonly owner: Caller;
  readonly #bucket: Settings;
  readonly #kind: Kind;
  limits: Limits | undefined;
  hasFold = false;
  /** They are added before they are sent, and are all stored in the end. */
  readonly messages: unknown[] = [];
  /** The position of each message, and the end. */
  readonly #positions = [0];
  /** Number of messages that are known to be stored. */
  stored = 0;
  /** Resolves when all messages are stored. */
  appending: Promise<unknown> = Promise.resolve();
  /** Number of messages that a fork has begun with. */
  inherited = 0;
  /** Whether it is a fork, or has one. */
  isForked = false;
  /** Number of messages in the latest snapshot that a user has sent. */
  published = 0;
  /** The same for the snapshots that the nodes have accepted, pending or not. */
  accepted = 0;
  /** Whether a user has sent an empty snapshot, which drops even a later checkpoint. */
  hadEmptySnapshot = false;
  /** The same for those that may not wait for workers, such as the repair of a fold. */
  forced = 0;
  /** Whether a limit may have deleted messages. */
  wasLimited = false;
  /** Whether a limit may have deleted messages that no fold has seen. */
  hasLost = false;
  /** Whether it is known which settings it has begun with. */
  hasKnownStart = true;
  /** Whether a user has begun to delete or replace it. */
  isEnded = false;

  constructor(name: string, owner: Caller, bucket: Settings, kind: Kind) {
    this.name = name;
    this.owner = owner;
    this.#bucket = bucket;
    this.#kind = kind;
  }

  /** The stream, for its owner. */
  get stream(): Stream {
    return this.owner.ursula.stream(this.name);
  }

  get isFolded(): boolean {
    return this.hasFold || this.#bucket.hasFold;
  }

  /** Whether its settings are known to be those that were sent last. */
  get isSettled(): boolean {
    return this.hasKnownStart && this.owner.isSettled && this.#bucket.owner.isSettled;
  }

  /** Whether its states must have all messages. A late request can leave a limit without a fold. */
  get isWhole(): boolean {
    return !this.hasLost && (this.isSettled || !this.wasLimited);
  }

  add(messages: readonly unknown[]): void {
    for (const message of messages) {
      this.messages.push(message);
      this.#positions.push((this.#positions.at(-1) ?? 0) + JSON.stringify(message).length + 1);
    }
  }

  /** Call this before a limit begins to apply. */
  limit(): void {
    this.wasLimited = true;
    this.hasLost ||= !this.isFolded;
  }

  /** Returns the offset after this number of messages. */
  offsetAfter(count: number): string {
    return toOffset(this.#positions[count] ?? NaN);
  }

  /** Returns the number of messages before an offset. */
  countBefore(offset: string): number {
    const count = this.#positions.indexOf(Number(offset));
    if (count < 0) throw this.violation(`no message ends at ${offset}`);
    return count;
  }

  /** Asks the nodes how many messages are deleted. */
  async countDeleted(): Promise<number> {
    const { headers } = await this.owner.connect().send(`/${this.name}`, { method: "HEAD" });
    const offsets = ["earliest", "snapshot"].map((name) => headers.get(`stream-${name}-offset`));
    return this.countBefore(`${Math.max(...offsets.map(Number))}`);
  }

  stateAfter(count: number): unknown {
    return this.#kind.stateOf(this.messages.slice(0, count));
  }

  /** The number of the first message that a fold can't process, and that no snapshot skips. */
  get poisoned(): number {
    const at = this.messages.indexOf(POISON, this.published);
    return at < 0 ? Infinity : at;
  }

  /** Whether a fold can have this state after this number of messages. */
  mayHaveState(state: unknown, count: number): boolean {
    return !this.isWhole || isDeepStrictEqual(plainState(state), this.stateAfter(count));
  }

  /** Checks a state or a snapshot. */
  checkState(state: unknown, count: number): void {
    if (this.mayHaveState(state, count)) return;
    const [found, wanted] = [state, this.stateAfter(count)].map((one) => JSON.stringify(one));
    throw this.violation(`the state after ${count} messages is ${found} instead of ${wanted}`);
  }

  /** Checks the response of a fold. @param stored how many messages were stored before the request */
  checkFolded({ state, offset, error }: State, stored: number): void {
    const count = this.countBefore(offset);
    this.checkState(state, count);
    if (error === undefined ? count < stored : this.messages[count] !== POISON) {
      throw this.violation(`the fold ends after ${count} of ${stored} messages: ${error}`);
    }
    if (this.isWhole && count > this.poisoned) {
      throw this.violation(`the fold has gone past message ${this.poisoned}, at which it fails`);
    }
  }

  violation(detail: string): Violation {
    return new Violation("features", `${this.name}: ${detail}`);
  }
}
