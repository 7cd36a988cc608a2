/**
 * Keeps people in an awareness while their tabs are hidden.
 *
 * An `Awareness` renews its own state on a timer, and removes states that are 30 seconds old. Browsers
 * run the timers of a hidden tab as rarely as once a minute, but don't delay its network events. So a
 * page also renews its state in answer to signals, and gives its peers the time to answer.
 *
 * @module
 */

import { type Awareness, outdatedTimeout } from "y-protocols/awareness";

/** The age at which an `Awareness` renews its own state. */
const RENEW_MS = outdatedTimeout / 2;
/** A page answers any signal if its state has this age. Visible pages send one every 18 s at most. */
const ANSWER_AGE_MS = 9_000;
/** How long a peer has to answer. */
const ANSWER_MS = 3_000;

/** Renews the own state of an awareness, and delays the removal of peers that can still answer. */
export class Heartbeat {
  readonly #awareness: Awareness;
  /** The entries of `awareness.meta` whose peers owe an answer. Each update replaces its entry. */
  readonly #probed = new WeakSet<object>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(awareness: Awareness) {
    this.#awareness = awareness;
  }

  /** Advances the own clock. Peers ignore a clock that they know, even after removing its state. */
  renew(): void {
    this.#awareness.setLocalState(this.#awareness.getLocalState());
  }

  /** Call this for each signal that arrives, including the page's own. */
  onSignal(): void {
    this.#renewIfDue();
    // Chromium delays a timer that a network event has set by a second at most.
    this.stop();
    this.#timer = setTimeout(() => this.#renewIfDue(), Math.max(RENEW_MS - this.#ownAgeMs(), 0));
  }

  /** Call this for each update of the own state. An `Awareness` renews it before it removes peers. */
  onOwnUpdate(): void {
    const nowMs = Date.now();
    for (const meta of this.#awareness.meta.values()) {
      if (nowMs - meta.lastUpdated < ANSWER_AGE_MS || this.#probed.has(meta)) continue;
      this.#probed.add(meta);
      meta.lastUpdated = Math.max(meta.lastUpdated, nowMs + ANSWER_MS - outdatedTimeout);
    }
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #renewIfDue(): void {
    if (this.#awareness.getLocalState() !== null && this.#ownAgeMs() >= ANSWER_AGE_MS) this.renew();
  }

  #ownAgeMs(): number {
    const { meta, clientID } = this.#awareness;
    return Date.now() - (meta.get(clientID)?.lastUpdated ?? 0);
  }
}
