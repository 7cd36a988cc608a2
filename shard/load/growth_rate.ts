/** Time between two samples, and how many are kept: one hour. */
const SAMPLE_MS = 10_000;
const SAMPLES_MAX = 360;

/** How fast a value has grown in the last hour. */
export class GrowthRate {
  readonly #samples: { readonly atMs: number; readonly value: number }[] = [];

  /** Call this at least every few seconds. */
  observe(nowMs: number, value: number): void {
    if (nowMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_MS) return;
    if (this.#samples.push({ atMs: nowMs, value }) > SAMPLES_MAX) this.#samples.shift();
  }

  /** How long it takes to grow by this much more, in ms; undefined if it doesn't grow. */
  msFor(amount: number): number | undefined {
    const first = this.#samples[0], last = this.#samples.at(-1);
    if (first === undefined || last === undefined || last.value <= first.value) return undefined;
    return Math.round(amount * (last.atMs - first.atMs) / (last.value - first.value));
  }
}
