/**
 * State about work that outlives its request, and that a serverless platform can cut off.
 *
 * @module
 */

import { platform } from "@ursula/client";

const SWEEP_MS = 10_000;

interface Entry<V> {
  readonly value: V;
  readonly heartbeat: platform.Heartbeat;
  /** Whether the last sweep found the heartbeat silent. */
  wasSilent?: boolean;
}

/** A map whose entries belong to the invocations that have set them. */
export class Running<K, V> {
  readonly #entries = new Map<K, Entry<V>>();
  #sweptMs = Date.now();

  /** Returns a value, even if its invocation was cut off. */
  get(key: K): V | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Whether there is an entry, and its invocation still runs. */
  isAlive(key: K): boolean {
    return this.#entries.get(key)?.heartbeat.isAlive ?? false;
  }

  values(): V[] {
    return [...this.#entries.values()].map(({ value }) => value);
  }

  /** Adds an entry. Returns a function that deletes it, which only the same invocation may call. */
  set(key: K, value: V): () => void {
    this.#sweep();
    const entry = { value, heartbeat: new platform.Heartbeat() };
    this.#entries.set(key, entry);
    return () => {
      entry.heartbeat.stop();
      if (this.#entries.get(key) === entry) this.#entries.delete(key);
    };
  }

  /** Waits until the work of each entry has settled or was cut off, and deletes the latter. */
  async drain(workOf: (value: V) => Promise<unknown>): Promise<void> {
    await Promise.all([...this.#entries].map(async ([key, { value, heartbeat }]) => {
      if (!await heartbeat.waitFor(workOf(value))) this.#entries.delete(key);
    }));
  }

  get size(): number {
    return this.#entries.size;
  }

  /** An entry must be silent at two sweeps, because after a jump of the clock all seem to be. */
  #sweep(): void {
    if (Math.abs(Date.now() - this.#sweptMs) < SWEEP_MS) return;
    this.#sweptMs = Date.now();
    for (const [key, entry] of this.#entries) {
      const isSilent = entry.heartbeat.hasEnded;
      if (isSilent && entry.wasSilent) this.#entries.delete(key);
      entry.wasSilent = isSilent;
    }
  }
}
