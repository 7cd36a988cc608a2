import { Fifo } from "./fifo.ts";

/** Does one short step of a job, and returns whether more steps remain. Must not throw. */
export type Step = () => boolean;

/** A queued job. Its step is cleared when the job ends, and the queues then skip it. */
interface Job {
  step: Step | undefined;
}

/**
 * Interleaves jobs of very different lengths. Every other step goes to the next job in round-robin
 * order, so a short job never waits for a long one to end. The remaining steps go to the oldest job,
 * so thousands of short jobs can't starve a long one.
 */
export class Rotation {
  readonly #roundRobin = new Fifo<Job>();
  readonly #byAge = new Fifo<Job>();
  #isTurnOfOldest = false;

  get isEmpty(): boolean {
    return this.#byAge.size === 0;
  }

  add(step: Step): void {
    const job = { step };
    this.#roundRobin.push(job);
    this.#byAge.push(job);
  }

  /** Runs one step of one job. */
  step(): void {
    this.#isTurnOfOldest = !this.#isTurnOfOldest;
    const job = this.#isTurnOfOldest ? this.#byAge.first : this.#roundRobin.shift();
    if (job?.step === undefined) return;
    if (!job.step()) job.step = undefined;
    else if (!this.#isTurnOfOldest) this.#roundRobin.push(job);
    dropEnded(this.#roundRobin);
    dropEnded(this.#byAge);
  }
}

function dropEnded(jobs: Fifo<Job>): void {
  while (jobs.first !== undefined && jobs.first.step === undefined) jobs.shift();
}
