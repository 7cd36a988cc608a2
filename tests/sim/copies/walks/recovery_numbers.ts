import { Recoveries } from "../../../../stream/export/recoveries.ts";

/** The random step of a recovery, by the level that a walk names. */
const CHANCES: Record<string, number> = { low: 0, middle: 0.5, high: 0.9 };

/** Records the number of each recovery, which decides its offsets, and lets a walk choose it. */
export class RecoveryNumbers implements Disposable {
  /** That of the last recovery. */
  last = 0;
  /** If set, recoveries don't find each other, and take this step instead of a random one. */
  level: string | undefined;
  readonly #begin = Recoveries.prototype.begin;

  constructor() {
    const begin = (recoveries: Recoveries, ...args: Parameters<Recoveries["begin"]>) => {
      const [formation, index, others] = args;
      const chance = CHANCES[this.level ?? ""];
      const chosen = chance === undefined ? others : { numbers: new Map(), chance };
      this.#begin.call(recoveries, formation, index, chosen);
      this.last = recoveries.number;
    };
    Recoveries.prototype.begin = function (...args) {
      begin(this, ...args);
    };
  }

  [Symbol.dispose](): void {
    Recoveries.prototype.begin = this.#begin;
  }
}
