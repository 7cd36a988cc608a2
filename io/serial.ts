/** Runs async work one piece at a time, in the order of the calls. A failure only affects its caller. */
export class Serial {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(work: () => T | Promise<T>): Promise<T> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => {});
    return done;
  }

  /** Resolves when all work so far has ended. */
  async ended(): Promise<void> {
    await this.#last;
  }
}
