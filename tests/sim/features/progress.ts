import { isDeepStrictEqual } from "node:util";
import type { Batch } from "../../../client/mod.ts";
import { pause } from "../../../io/mod.ts";
import type { History } from "./history.ts";
import { ROWS } from "./kinds.ts";
import type { Scene } from "./scene.ts";

/** Without faults, everything arrives within this time. Webhooks can pause for over a minute. */
export const ARRIVED_MS = 100_000;
/** How often an audit looks. */
export const LOOK_MS = 250;

/** Checks that a reader, or the workers of a subscription, get all messages in order. */
export class Progress {
  readonly #scene: Scene;
  readonly #who: string;
  readonly #isWorker: boolean;
  /** How many messages of each stream have arrived or were left out. */
  readonly #counts = new Map<History, number>();
  /** The end of the last messages that were left out. They must have been deleted. */
  readonly #skipped = new Map<History, number>();
  /** The streams for which a gap was reported since their last messages. */
  readonly #reportedGaps = new Set<History>();

  /** @param isWorker workers can get messages again, and don't get what a fork has inherited */
  constructor(scene: Scene, who: string, isWorker = false) {
    this.#scene = scene;
    this.#who = who;
    this.#isWorker = isWorker;
  }

  /** @param buildsState whether the reader must also be told of a gap before its first message */
  got(name: string, batch: Omit<Batch, "upToDate">, buildsState = false): void {
    const { messages, snapshot, offset, incarnation, skipped = false } = batch;
    const history = this.#historyOf(name, incarnation);
    if (history === undefined || offset === "-1") return;
    const wrong = (detail: string) => history.violation(`${this.#who} ${detail}`);
    const [before, to] = [this.#countOf(history), history.countBefore(offset)];
    const from = to - messages.length;
    // After a gap, `follow()` reads from the beginning again.
    const mayBeRows = this.#scene.compacts && !this.#isWorker && (before === 0 || skipped);
    if (skipped) this.#reportedGaps.add(history);
    if (messages.length === 0 && snapshot === undefined) {
      const hasNoRows = mayBeRows && history.mayHaveState(ROWS.stateOf([]), to);
      if (hasNoRows) this.#counts.set(history, Math.max(before, to));
      return;
    }
    this.#counts.set(history, Math.max(before, to));
    const isGapReported = this.#reportedGaps.delete(history);
    if (!isDeepStrictEqual(messages, history.messages.slice(from, to))) {
      if (mayBeRows) return history.checkState(ROWS.stateOf(messages), to);
      throw wrong(`gets ${JSON.stringify(messages)} as the messages before number ${to}`);
    }
    if (snapshot !== undefined) history.checkState(snapshot.state, from);
    if (from < before && !this.#isWorker) throw wrong(`gets message ${from} again`);
    if (from <= before) return;
    // The rows can happen to be the last messages.
    if (mayBeRows && isDeepStrictEqual(ROWS.stateOf(messages), history.stateAfter(to))) return;
    if (snapshot === undefined && !history.wasLimited) {
      throw wrong(`misses the messages from ${before} to ${from}`);
    }
    const mustBeTold = (before > 0 || buildsState) && !this.#isWorker;
    if (snapshot === undefined && mustBeTold && !isGapReported) {
      throw wrong(`isn't told that it misses the messages from ${before} to ${from}`);
    }
    // Snapshots, and folds with `trim`, wait for workers.
    if (this.#isWorker && !history.wasLimited && from > history.forced) {
      throw wrong(`gets a snapshot instead of the messages from ${before} to ${from}`);
    }
    this.#skipped.set(history, from);
  }

  /** Waits until everything has arrived that isn't deleted, or until it can't arrive any more. */
  async audit(isCutOff = () => false): Promise<void> {
    const { world: { clock }, living } = this.#scene;
    const untilMs = clock.monotonicMs() + ARRIVED_MS;
    for (const history of living) {
      const [skipped = 0, { stored }] = [this.#skipped.get(history), history];
      if (skipped > 0 && skipped > await history.countDeleted()) {
        throw history.violation(`${this.#who} misses messages before ${skipped} that still exist`);
      }
      while (this.#countOf(history) < stored && await history.countDeleted() < stored) {
        if (isCutOff()) return;
        if (clock.monotonicMs() > untilMs) {
          throw history.violation(`${this.#who} only gets ${this.#countOf(history)} of ${stored}`);
        }
        await pause(clock, LOOK_MS);
      }
    }
  }

  #countOf(history: History): number {
    return this.#counts.get(history) ?? (this.#isWorker ? history.inherited : 0);
  }

  /** Returns undefined for a stream that a late request has created again. */
  #historyOf(name: string, incarnation: string | undefined): History | undefined {
    const named = this.#scene.histories.filter((history) => history.name === name);
    return named.find(({ owner }) => owner.incarnation === incarnation) ??
      named.find(({ owner }) => owner.incarnation === undefined);
  }
}
