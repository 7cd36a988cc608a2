import type { Worker } from "node:worker_threads";

/** The threads of a node's other shards, which load their code before the node asks for them. */
export class EarlyThreads {
  /** Resolves when each thread has loaded its code, or has ended. */
  readonly loaded: Promise<unknown>;
  readonly #spawn: () => Worker;
  readonly #unused = new Set<Worker>();

  /** @param spawn starts a thread whose first message says that it has loaded */
  constructor(count: number, spawn: () => Worker) {
    this.#spawn = spawn;
    try {
      while (this.#unused.size < count) this.#unused.add(spawn());
    } catch {
      // `take()` tries again, and the node reports the error.
    }
    this.loaded = Promise.all(Array.from(this.#unused, (worker) => this.#watch(worker)));
  }

  /** Returns a thread that has loaded, or a new one if none is left. */
  take(): Worker {
    const [worker = this.#spawn()] = this.#unused;
    this.#unused.delete(worker);
    return worker;
  }

  /** Ends the threads that nobody has taken, as after a failed start. */
  close(): void {
    for (const worker of this.#unused) void worker.terminate();
    this.#unused.clear();
  }

  #watch(worker: Worker): Promise<void> {
    return new Promise((resolve) => {
      // Its replacement fails in the same way, once the node is there to report that.
      const drop = (): void => {
        this.#unused.delete(worker);
        resolve();
      };
      worker.once("message", () => resolve()).on("error", drop).once("exit", drop);
    });
  }
}
