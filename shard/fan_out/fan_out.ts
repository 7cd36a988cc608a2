import type { Clock } from "../../io/mod.ts";
import { ReadQueues, type ReadTask } from "./read_queues.ts";
import { Rotation, type Step } from "./rotation.ts";

/**
 * The unit of cost: one short write to a socket. Costs are estimated rather than timed, because
 * the runtime often writes after the calling code has returned.
 */
const WRITE_COST = 1;
/**
 * The estimated cost of parsing a request, or of rendering a response with its headers. The unit
 * is one short write to a socket.
 */
export const REQUEST_COST = 3;
/** The cost of a step that writes nothing. */
const STEP_COST = 1 / 32;
const BYTES_PER_COST = 32 * 1024;
const COST_PER_MS = 64;

/** The work budget of one time slice on a shard with little other work: about a millisecond. */
const SLICE_COST_MIN = COST_PER_MS;
const SLICE_COST_MAX = 16 * COST_PER_MS;
/**
 * A slice lasts at least this fraction of the pause before it, so that readers don't starve on a busy
 * shard. The fraction is small, because the previous slice's socket writes also lengthen the pause.
 */
const OTHER_WORK_FRACTION = 1 / 8;

/**
 * How many microtasks to wait after a read, so that the promise callbacks that the read triggers
 * count towards the current time slice.
 */
const MICROTASKS_PER_READ = 8;

/** Readers of this many different callers that wait to connect are a crowd. */
export const CROWD_CALLERS = 256;
/** While a crowd connects, reads get this many times the share of the other kinds of work. */
const CROWD_SHARES = 6;

/** The queue for one kind of work, and what that work has cost recently. */
interface WorkQueue {
  readonly tasks: Rotation | ReadQueues;
  spent: number;
}

/**
 * Schedules all work that a shard does for readers, so that it never delays writes for long.
 *
 * The work runs in slices of about a millisecond, and the event loop handles I/O between two slices.
 * There is no timer: while the core has nothing else to do, one slice follows the other. Deliveries
 * to connected readers, reads, and the requests of heavy callers share each slice equally. Streams
 * take turns within the first two. Reads get a larger share while a crowd connects: a slower sweep
 * only gives connected readers larger batches, but a reader that waits has nothing.
 */
export class FanOut {
  /** Bytes that all audiences retain for readers that await their turn. Updated by `Audience`. */
  retainedBytes = 0;
  readonly retainedBytesMax: number;
  readonly clock: Clock;
  readonly #onError: (error: Error) => void;
  readonly #deliveries = new Rotation();
  readonly #reads = new ReadQueues();
  readonly #heavy = new ReadQueues();
  readonly #queues: readonly WorkQueue[] = [this.#deliveries, this.#reads, this.#heavy]
    .map((tasks) => ({ tasks, spent: 0 }));
  /** For each caller, how many of its readers wait to connect. */
  readonly #connecting = new Map<object, number>();
  #budget = SLICE_COST_MIN;
  /** Cost of the work in this slice. Tasks that run immediately add to it. */
  #spent = 0;
  /**
   * Deliveries that were queued during this time slice. Each raises the budget of the next slice by
   * the cost of one write.
   */
  #queued = 0;
  /** Whether the slice is used up, and the next one is scheduled. */
  #isYielding = false;
  /** Whether a time slice is scheduled for the end of the event loop's current iteration. */
  #isDeferred = false;
  #isClosed = false;

  /** @param onError gets what a reader throws. Other readers aren't affected */
  constructor(clock: Clock, onError: (error: Error) => void, retainedBytesMax = Infinity) {
    this.clock = clock;
    this.#onError = onError;
    this.retainedBytesMax = retainedBytesMax;
  }

  /** Number of queued tasks from {@linkcode FanOut.start} and {@linkcode FanOut.resume}. */
  get waiting(): number {
    return this.#reads.size;
  }

  /** Whether any task waits, including those of heavy callers. */
  get isBusy(): boolean {
    return this.#reads.size > 0 || this.#heavy.size > 0;
  }

  /** Number of tasks that wait under a key. */
  waitingFor(key: string): number {
    return this.#reads.sizeOf(key);
  }

  /**
   * Queues a job that sends data to connected readers. The job never begins before the event
   * loop's current iteration ends.
   */
  deliver(step: Step): void {
    this.#deliveries.add(step);
    this.#queued++;
    if (this.#isYielding || this.#isDeferred) return;
    this.#isDeferred = true;
    this.clock.defer(this.#workDeferred);
  }

  /**
   * Runs a task for one reader: immediately if the slice has room, or else in its turn.
   *
   * @param key tasks with the same key share one queue; usually the key of their stream
   */
  start(key: string, task: ReadTask): void {
    this.#run(this.#reads, key, task, "starts");
  }

  /**
   * Like {@linkcode FanOut.start}, for a reader that will stay connected.
   *
   * @param caller the same object for all readers of one caller
   */
  connect(key: string, caller: object, task: ReadTask): void {
    const connecting = this.#connecting;
    connecting.set(caller, (connecting.get(caller) ?? 0) + 1);
    this.start(key, () => {
      const others = (connecting.get(caller) ?? 0) - 1;
      if (others > 0) connecting.set(caller, others);
      else connecting.delete(caller);
      task();
    });
  }

  /** Like {@linkcode FanOut.start}, for a request of a caller that sends more than others. */
  startHeavy(task: ReadTask): void {
    this.#run(this.#heavy, "", task, "starts");
  }

  /**
   * Runs a task that continues a reader's earlier work. If it has to wait, it goes ahead of new
   * reads with the same key.
   */
  resume(key: string, task: ReadTask): void {
    this.#run(this.#reads, key, task, "continuations");
  }

  /**
   * Resolves when it is a reader's turn: immediately if the time slice has room, or else later.
   *
   * @param bytes how much the caller will then send
   */
  turn(key: string, bytes = 0): Promise<void> {
    return new Promise((resolve) =>
      this.start(key, () => {
        this.chargeBytes(bytes);
        resolve();
      })
    );
  }

  /** Adds the cost of a write to a client to the current time slice. */
  chargeWrite(bytes: number): void {
    this.charge(WRITE_COST + bytes / BYTES_PER_COST);
  }

  /** Adds the cost of reading or rendering this many bytes to the current time slice. */
  chargeBytes(bytes: number): void {
    this.charge(bytes / BYTES_PER_COST);
  }

  /** Counts work against the current slice. */
  charge(cost: number): void {
    this.#spent += cost;
    if (this.#spent >= this.#budget) this.#yield();
  }

  /** Calls reader code, and reports what it throws. */
  guard(work: () => void): void {
    try {
      work();
    } catch (reason) {
      this.report(reason);
    }
  }

  /** Reports what reader code has thrown. */
  report(reason: unknown): void {
    this.#onError(reason instanceof Error ? reason : new Error(String(reason)));
  }

  /** Does all queued work now. Only for a shutdown, because it blocks the event loop. */
  drain(): void {
    // Without costs, the queues keep their order, so deliveries go first.
    for (const queue of this.#queues) queue.spent = 0;
    for (let queue = this.#nextQueue(); queue; queue = this.#nextQueue()) queue.tasks.step();
  }

  /** Drains the queues, and runs all later tasks immediately, because the clock is about to stop. */
  close(): void {
    this.#isClosed = true;
    this.drain();
  }

  /** Returns the queue with work that has cost the least so far. */
  #nextQueue(): WorkQueue | undefined {
    let next: WorkQueue | undefined;
    for (const queue of this.#queues) {
      if (!queue.tasks.isEmpty && queue.spent < (next?.spent ?? Infinity)) next = queue;
    }
    return next;
  }

  #run(queues: ReadQueues, key: string, task: ReadTask, kind: "starts" | "continuations"): void {
    const charged = (): void => {
      this.charge(REQUEST_COST);
      this.guard(task);
    };
    // Queue the task if the time slice is used up or other tasks are waiting. In both cases, the
    // next slice is already scheduled or running, so it needn't be requested here.
    const waits = !this.#isClosed && (this.#isYielding || queues.size > 0);
    if (waits) queues.add(key, charged, kind);
    else charged();
  }

  readonly #workDeferred = (): void => {
    this.#isDeferred = false;
    // The scheduler was idle until now, so start a new time slice with a fresh budget.
    if (!this.#isYielding) this.#beginSlice(0);
  };

  /** Starts a slice. @param otherWork the cost of the event loop's work since the last slice */
  #beginSlice(otherWork: number): void {
    const wanted = Math.max(0, otherWork) * OTHER_WORK_FRACTION + this.#queued * WRITE_COST;
    this.#budget = Math.min(SLICE_COST_MAX, Math.max(SLICE_COST_MIN, wanted));
    this.#spent = this.#queued = 0;
    void this.#work();
  }

  async #work(): Promise<void> {
    const endMs = this.clock.monotonicMs() + this.#budget / COST_PER_MS;
    // A waiting queue keeps its lead, or steps that fill a whole slice would starve the other queues.
    const least = this.#nextQueue()?.spent ?? 0;
    for (const queue of this.#queues) queue.spent = queue.tasks.isEmpty ? 0 : queue.spent - least;
    for (let queue = this.#nextQueue(); queue && !this.#isYielding; queue = this.#nextQueue()) {
      const before = this.#spent;
      queue.tasks.step();
      this.charge(STEP_COST);
      const isDelivery = queue.tasks === this.#deliveries;
      for (let left = isDelivery ? 0 : MICROTASKS_PER_READ; left > 0; left--) await undefined;
      const isFavored = queue.tasks === this.#reads && this.#connecting.size >= CROWD_CALLERS;
      queue.spent += (this.#spent - before) / (isFavored ? CROWD_SHARES : 1);
      // Check the clock, too, because cost estimates can be too low, for example on a slow machine.
      if (this.clock.monotonicMs() >= endMs) this.#yield();
    }
    // The queues may be empty with budget left. Cap that rest, because it goes to tasks that run
    // immediately, and those aren't checked against the clock.
    this.#budget = Math.min(this.#budget, this.#spent + SLICE_COST_MIN);
  }

  #yield(): void {
    if (this.#isYielding) return;
    this.#isYielding = true;
    const sinceMs = this.clock.monotonicMs();
    this.clock.afterIo(() => {
      // Estimate the event loop's other work during the pause. Subtract this slice's cost, because
      // the pause also includes the socket writes that the slice has caused.
      const otherWork = (this.clock.monotonicMs() - sinceMs) * COST_PER_MS - this.#spent;
      this.#isYielding = false;
      this.#beginSlice(otherWork);
    });
  }
}
