/**
 * Lets concurrent callers share the result of the same work. Each gets that of a run which began
 * after its call, so the result is as current as one of its own.
 */
export class SharedRuns<T> {
  /** By name: the run in progress, and the one that follows it, if anybody waits for that. */
  readonly #runs = new Map<string, { readonly result: Promise<T>; next?: Promise<T> }>();
  readonly #isFailure: (result: T) => boolean;

  /** @param isFailure selects the results that the waiting callers get, too, instead of another run */
  constructor(isFailure: (result: T) => boolean = () => false) {
    this.#isFailure = isFailure;
  }

  /** @param name the same for all calls whose `work` is the same */
  run(name: string, work: () => Promise<T>): Promise<T> {
    const running = this.#runs.get(name);
    if (running === undefined) return this.#start(name, work);
    const start = () => this.#start(name, work);
    return running.next ??= running.result.then((result) => {
      if (!this.#isFailure(result)) return start();
      this.#runs.delete(name);
      return result;
    }, start);
  }

  #start(name: string, work: () => Promise<T>): Promise<T> {
    const result = work().finally(() => {
      if (this.#runs.get(name)?.next === undefined) this.#runs.delete(name);
    });
    this.#runs.set(name, { result });
    return result;
  }
}
