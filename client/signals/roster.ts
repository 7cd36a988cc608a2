/**
 * The list of people in `presence()`, and the rule for when somebody has gone.
 *
 * Silence alone proves nothing, because browsers run the timers of a hidden tab as rarely as once a
 * minute. Such a tab still gets network events, and answers any heartbeat if its own is due. So a
 * peer has only gone if it has also left a heartbeat unanswered.
 *
 * @module
 */

/** The interval of heartbeats. */
export const HEARTBEAT_MS = 5_000;
/** A peer stays for at least this long after its last heartbeat. */
const TIMEOUT_MS = 12_000;
/** How long a peer has to answer a heartbeat. */
const ANSWER_MS = 2_000;

interface Peer {
  readonly json: string;
  readonly heardMs: number;
  /** When this page sent the first heartbeat that the peer has to answer. */
  probedMs?: number;
}

/** The other people on a channel, with states `T`. */
export class Roster<T> {
  readonly #peers = new Map<string, Peer>();

  get size(): number {
    return this.#peers.size;
  }

  /** Returns a copy of each state. */
  states(): T[] {
    return Array.from(this.#peers.values(), ({ json }) => JSON.parse(json));
  }

  /** Records a peer's heartbeat, which has no state if it leaves. Returns whether the list changed. */
  update(id: string, state: T | undefined, nowMs: number): boolean {
    if (state === undefined) return this.#peers.delete(id);
    const before = this.#peers.get(id);
    const json = JSON.stringify(state);
    this.#peers.set(id, { json, heardMs: nowMs });
    return json !== before?.json;
  }

  /** Records that this page has sent a heartbeat. */
  probe(nowMs: number): void {
    for (const peer of this.#peers.values()) {
      if (nowMs - peer.heardMs >= HEARTBEAT_MS) peer.probedMs ??= nowMs;
    }
  }

  /** Removes the peers that have gone. Returns whether the list changed. */
  expire(nowMs: number): boolean {
    const before = this.size;
    for (const [id, { heardMs, probedMs = nowMs }] of this.#peers) {
      if (nowMs - heardMs > TIMEOUT_MS && nowMs - probedMs >= ANSWER_MS) this.#peers.delete(id);
    }
    return this.size < before;
  }
}
