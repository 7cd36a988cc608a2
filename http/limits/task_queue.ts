import { type Clock, pause } from "../../io/mod.ts";
import { Fifo } from "../../shard/mod.ts";

/** The queue yields to the event loop after this time. */
const SLICE_MS = 2;
/**
 * The queue also yields once it has started tasks with this total cost. Time alone isn't
 * enough, because most of a task's work happens after `begin()` has returned.
 */
const SLICE_COST = 64;
/** The maximum total cost of running tasks. Each caller can always run at least one task. */
const RUNNING_MAX = 256;
/**
 * After this time, a caller's running tasks no longer hold back its next task, because they
 * may just be slow uploads.
 */
const RUNNING_MS_MAX = 250;
/**
 * The queue pauses once per `SLICE_COST` of work, but for no more than this cost in a row.
 * Bodies that cost more are processed in pieces anyway.
 */
const COST_MAX = 16 * SLICE_COST;
/** The most turns in the queue that a caller can miss, however much it has sent or read. */
const DEBT_MAX = 4_096;
/**
 * The most that one round of the queue's loop adds to `elapsedMs`. A longer round means that
 * the process was suspended, not that it is overloaded.
 */
const ROUND_MS_MAX = 250;
/** A response with at least this cost is large: sending it takes several event loop turns. */
const LARGE_REPLY_COST = 8;
/** If a pause takes less time than this, the event loop had nothing else to do. */
const IDLE_PAUSE_MS = 2;

/** A queued task. */
export interface Task {
  /** The task's amount of work, where a small request costs 1. */
  readonly cost: number;
  begin(): void;
}

/** The queued tasks and the accounting of one caller. */
export class Share {
  readonly waiting: Fifo<Task> = new Fifo();
  /**
   * The cost of the work that the caller has done beyond its fair share. The queue skips the
   * caller once for each unit.
   */
  debt = 0;
  /**
   * The total cost of the caller's running tasks. It is an object so that the queue can reset
   * it by replacing it: tasks that finish later then subtract from the old object.
   */
  running = { cost: 0 };
  /** When a task last began. */
  beganMs = 0;
  /** The cost of the latest response. A task's own cost doesn't include its response. */
  replyCost = 0;

  /** Adds to the caller's debt, so the queue skips it for a while. Doesn't delay other callers. */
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
 * Starts short tasks one at a time, however many arrive at once, and yields to the event loop in
 * between so that other requests are handled. Callers take turns, and get equal amounts of work
 * done (deficit round robin).
 */
export class TaskQueue {
  /** The number of queued tasks. */
  size = 0;
  /** The clock for queue timeouts. It stops while the process is suspended. */
  elapsedMs = 0;
  readonly #clock: Clock;
  /** The callers that have queued tasks, in the order in which they are served. */
  readonly #shares = new Set<Share>();
  /**
   * The cost of the work started recently. When it reaches `SLICE_COST`, the queue pauses
   * to let the event loop run, and subtracts that amount.
   */
  #cost = 0;
  #isBusy = false;
  /** Whether the event loop was idle during the last pause. Starting a large task resets it. */
  #hasSpareTime = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(share: Share, task: Task): void {
    share.waiting.push(task);
    this.size++;
    this.#shares.add(share);
    if (!this.#isBusy) void this.#run();
  }

  /**
   * Accounts for a burst of work, such as a long response. Adds its cost to the caller's debt,
   * and to the total that makes the whole queue pause.
   */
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
        // Let the task run until it first has to wait.
        await undefined;
        nowMs = this.#clock.monotonicMs();
      }
      if (this.size === 0 && this.#cost === 0) break;
      // Yield to the event loop. If no task could start, all callers are waiting for their
      // running tasks, so back off for 1 ms.
      const pausedMs = this.#clock.monotonicMs();
      await pause(this.#clock, hasBegun ? 0 : 1);
      this.#hasSpareTime = this.#clock.monotonicMs() - pausedMs < IDLE_PAUSE_MS;
      this.#cost = Math.max(0, this.#cost - SLICE_COST);
      this.elapsedMs += Math.min(this.#clock.monotonicMs() - sinceMs, ROUND_MS_MAX);
    }
    this.#isBusy = false;
  }

  /** Returns the next task, or undefined if all callers must wait for their running tasks. */
  #take(nowMs: number): Task | undefined {
    const runningMax = RUNNING_MAX / this.#shares.size;
    for (let skipped = 0; skipped < this.#shares.size;) {
      const [share] = this.#shares;
      if (share === undefined) break;
      this.#shares.delete(share);
      // If no other caller is waiting, clear the debt: missing turns would benefit nobody.
      if (this.#shares.size === 0) share.debt = 0;
      if (nowMs - share.beganMs >= RUNNING_MS_MAX) share.running = { cost: 0 };
      // A caller with large responses only runs several tasks at once if the CPU has spare time,
      // which means that they are waiting for something else, such as S3.
      const isLarge = share.replyCost >= LARGE_REPLY_COST;
      const mayOverlap = !isLarge || this.#hasSpareTime;
      const isBlocked = share.running.cost >= runningMax || (share.running.cost > 0 && !mayOverlap);
      const task = isBlocked || share.debt >= 1 ? undefined : share.waiting.shift();
      if (share.waiting.size > 0) this.#shares.add(share);
      if (task !== undefined) {
        this.size--;
        if (isLarge) this.#hasSpareTime = false;
        share.beganMs = nowMs;
        const { cost } = task;
        this.charge(share, cost);
        // `charge()` has added the task's whole cost to the debt. Take one unit back, because a
        // caller may do that much work each time it is served.
        share.debt -= Math.min(cost, 1);
        return task;
      }
      skipped = isBlocked ? skipped + 1 : 0;
      if (!isBlocked) share.debt--;
    }
  }
}
