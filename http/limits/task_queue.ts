import { type Clock, pause } from "../../io/mod.ts";

/** After this time, the event loop runs. */
const SLICE_MS = 2;
/** The event loop also runs after this much work, because most is done after a task has begun. */
const SLICE_COST = 64;
/** Most work of all shares that has begun and isn't finished. Each can have one task in any case. */
const RUNNING_MAX = 256;
/** After this time, what a share is running no longer holds it up: it may be a slow upload. */
const RUNNING_MS_MAX = 250;
/** Most work that the queue pauses for. Large bodies have been handled by then, piece by piece. */
const COST_MAX = 16 * SLICE_COST;
/** Most turns that a share misses, however much it has sent or read. */
const DEBT_MAX = 4_096;
/** If a slice and its pause take longer, the process was suspended, which isn't overload. */
const ROUND_MS_MAX = 250;

/** A task that waits. */
export interface Task {
  /** Its work, where a small request is 1. */
  readonly cost: number;
  begin(): void;
}

/** The tasks of one sender. */
export class Share {
  readonly waiting: Task[] = [];
  /** Work that it has done beyond its turns. It misses a turn for each unit. */
  debt = 0;
  /** Work that has begun and isn't finished. Replacing the object forgets that work. */
  running = { cost: 0 };
  /** When a task last began. */
  beganMs = 0;

  /** Counts work against its own turns. Other shares don't have to wait for it. */
  owe(cost: number): void {
    this.debt = Math.min(this.debt + cost, DEBT_MAX);
  }

  /** Counts work as running, until the returned function is called. */
  run(cost: number): () => void {
    const { running } = this;
    running.cost += cost;
    return () => {
      running.cost -= cost;
      cost = 0;
    };
  }
}

/**
 * Lets short tasks begin one after the other, however many there are at once, with pauses in which
 * other requests are handled. Senders take turns, and get the same amount of work done (deficit round
 * robin).
 */
export class TaskQueue {
  /** Number of tasks that wait. */
  size = 0;
  /** A clock for how long tasks wait. It stands still while the process is suspended. */
  elapsedMs = 0;
  readonly #clock: Clock;
  /** Shares with tasks, in the order of their turns. */
  readonly #shares = new Set<Share>();
  /** Work since the last pause, and what was left of earlier work. */
  #cost = 0;
  #isBusy = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(share: Share, task: Task): void {
    share.waiting.push(task);
    this.size++;
    this.#shares.add(share);
    if (!this.#isBusy) void this.#run();
  }

  /** Counts work that comes all at once, such as a long response. The whole queue pauses for it. */
  charge(share: Share, cost: number): void {
    share.owe(cost);
    this.#cost = Math.min(this.#cost + cost, COST_MAX);
  }

  async #run(): Promise<void> {
    this.#isBusy = true;
    while (this.size > 0) {
      const sinceMs = this.#clock.monotonicMs();
      let hasBegun = false;
      for (let nowMs = sinceMs; this.#cost < SLICE_COST && nowMs - sinceMs < SLICE_MS;) {
        const task = this.#take(nowMs);
        if (task === undefined) break;
        task.begin();
        hasBegun = true;
        // The task runs up to its first pause.
        await undefined;
        nowMs = this.#clock.monotonicMs();
      }
      if (this.size === 0 && this.#cost === 0) break;
      // If nothing could begin, all shares wait for work that is running.
      await pause(this.#clock, hasBegun ? 0 : 1);
      this.#cost = Math.max(0, this.#cost - SLICE_COST);
      this.elapsedMs += Math.min(this.#clock.monotonicMs() - sinceMs, ROUND_MS_MAX);
    }
    this.#isBusy = false;
  }

  /** Returns the task whose turn it is; undefined if all shares have to wait for running ones. */
  #take(nowMs: number): Task | undefined {
    const runningMax = RUNNING_MAX / this.#shares.size;
    for (let skipped = 0; skipped < this.#shares.size;) {
      const [share] = this.#shares;
      if (share === undefined) break;
      this.#shares.delete(share);
      // Nobody gains anything if the only share misses turns.
      if (this.#shares.size === 0) share.debt = 0;
      if (nowMs - share.beganMs >= RUNNING_MS_MAX) share.running = { cost: 0 };
      const isHeld = share.running.cost >= runningMax;
      const task = isHeld || share.debt >= 1 ? undefined : share.waiting.shift();
      if (share.waiting.length > 0) this.#shares.add(share);
      if (task !== undefined) {
        this.size--;
        share.beganMs = nowMs;
        const { cost } = task;
        this.charge(share, cost);
        // This turn pays for one unit.
        share.debt -= Math.min(cost, 1);
        return task;
      }
      skipped = isHeld ? skipped + 1 : 0;
      if (!isHeld) share.debt--;
    }
  }
}
