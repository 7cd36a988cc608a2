import { Fifo } from "./fifo.ts";
import { Rotation } from "./rotation.ts";

/** A short piece of work for one reader. Must not throw. */
export type ReadTask = () => void;

/** The tasks that wait under one key. */
interface Waiting {
  readonly starts: Fifo<ReadTask>;
  /** Tasks that finish earlier work. They free memory, so they go first. */
  readonly continuations: Fifo<ReadTask>;
}

/** Pending tasks of individual readers, with one queue per key. */
export class ReadQueues {
  /** Number of waiting tasks. */
  size = 0;
  readonly #queues = new Map<string, Waiting>();
  readonly #rotation = new Rotation();

  get isEmpty(): boolean {
    return this.size === 0;
  }

  /** Number of tasks that wait under a key. */
  sizeOf(key: string): number {
    const waiting = this.#queues.get(key);
    return waiting === undefined ? 0 : countOf(waiting);
  }

  add(key: string, task: ReadTask, kind: keyof Waiting): void {
    const known = this.#queues.get(key);
    const waiting = known ?? { starts: new Fifo(), continuations: new Fifo() };
    waiting[kind].push(task);
    this.size++;
    if (known !== undefined) return;
    this.#queues.set(key, waiting);
    this.#addJob(key, waiting);
  }

  /** Runs one task. */
  step(): void {
    this.#rotation.step();
  }

  /**
   * Adds the tasks that wait under a key to the rotation. Later tasks get a new job, because the
   * rotation favors its oldest job, and a busy key would otherwise keep that place forever.
   */
  #addJob(key: string, waiting: Waiting): void {
    let left = countOf(waiting);
    this.#rotation.add(() => {
      this.size--;
      (waiting.continuations.shift() ?? waiting.starts.shift())?.();
      if (--left > 0) return true;
      if (countOf(waiting) > 0) this.#addJob(key, waiting);
      else this.#queues.delete(key);
      return false;
    });
  }
}

function countOf({ starts, continuations }: Waiting): number {
  return starts.size + continuations.size;
}
