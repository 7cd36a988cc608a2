import { Worker } from "node:worker_threads";
import type { Clock, Timer } from "../io/mod.ts";
import { CheckJob, FoldJob, type Job } from "./jobs.ts";
import type { Order, WorkerReply } from "./orders.ts";
import type { CheckedModule, FoldRequest, FoldResult } from "./types.ts";

/** The worker answers sooner than this, even if a message times out while the machine is busy. */
const REPLY_MS = 120_000;
/** Without work, the worker ends after this time, and frees its memory. */
const IDLE_MS = 60_000;

/** Memory for the worker's objects. A Yjs document of 16 MiB takes up to 850 MiB. */
const HEAP_MIB = 1_280;

/** What a {@linkcode FoldExecutor} needs. */
export interface FoldExecutorOptions {
  readonly clock: Pick<Clock, "setTimer">;
  /** Starts `worker.ts`. */
  readonly spawn?: () => Worker;
}

/**
 * Folds messages in a worker of its own, which starts with the first call.
 *
 * The worker does one thing at a time. If a call needs longer than a turn of about 50 ms, the other
 * calls go on before it gets its next turn.
 */
export class FoldExecutor {
  readonly #clock: FoldExecutorOptions["clock"];
  readonly #spawn: () => Worker;
  #worker: Worker | undefined;
  /** Whether the worker has started. If it can't, no fold is to blame. */
  #isReady = false;
  /** Digests of the modules that the worker has got. */
  readonly #sentModules = new Set<string>();
  readonly #waiting: Job[] = [];
  #current: Job | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor({ clock, spawn = spawnWorker }: FoldExecutorOptions) {
    this.#clock = clock;
    this.#spawn = spawn;
  }

  /**
   * Folds messages into a state. The result only depends on the request. Don't change the state or the
   * messages until it is there.
   *
   * @throws Error if the server can't fold now. If the fold itself fails, the result has a `failure`.
   */
  fold(request: FoldRequest): Promise<FoldResult> {
    return new Promise((resolve, reject) => this.#add(new FoldJob(request, resolve, reject)));
  }

  /**
   * Checks a module that a user wants to fold with.
   *
   * @throws ModuleRefusal if the server doesn't run it
   * @throws Error if the server can't check it now
   */
  check(bytes: Uint8Array): Promise<CheckedModule> {
    return new Promise((resolve, reject) => this.#add(new CheckJob(bytes, resolve, reject)));
  }

  /** Ends the worker. All unfinished calls throw. */
  close(): void {
    this.#isClosed = true;
    this.#end();
    const jobs = this.#waiting.splice(0);
    if (this.#current !== undefined) jobs.push(this.#current);
    this.#current = undefined;
    for (const job of jobs) job.fail(new Error("the server stops"));
  }

  #add(job: Job): void {
    if (this.#isClosed) return job.fail(new Error("the server stops"));
    this.#waiting.push(job);
    this.#next();
  }

  #next(): void {
    if (this.#current !== undefined) return;
    this.#timer?.cancel();
    const job = this.#current = this.#waiting.shift();
    if (job === undefined) {
      this.#timer = this.#clock.setTimer(IDLE_MS, () => this.#end());
      return;
    }
    const worker = this.#worker ??= this.#start();
    this.#timer = this.#clock.setTimer(REPLY_MS, () => this.#lose(worker, "it doesn't respond"));
    const order = job.order((digest) => this.#sentModules.has(digest));
    if (order.type === "fold" && typeof order.fold !== "string") {
      this.#sentModules.add(order.fold.digest);
    }
    worker.postMessage(order, transferable(order));
  }

  #start(): Worker {
    const worker = this.#spawn();
    worker.on("message", (reply: WorkerReply) => {
      if (worker !== this.#worker) return;
      if (reply.type === "ready") this.#isReady = true;
      else this.#receive(reply);
    });
    worker.on("error", (error: Error) => this.#lose(worker, error.message));
    worker.on("exit", () => this.#lose(worker, "it ended"));
    return worker;
  }

  #receive(reply: WorkerReply): void {
    const job = this.#current;
    this.#current = undefined;
    if (reply.type === "failed") job?.fail(new Error(reply.reason));
    else if (reply.type === "forgotten") {
      this.#sentModules.clear();
      if (job !== undefined) this.#waiting.unshift(job);
    } else if (job?.receive(reply) === false) this.#waiting.push(job);
    this.#next();
  }

  /** Goes on with another worker. */
  #lose(worker: Worker, reason: string): void {
    if (worker !== this.#worker) return;
    const hadStarted = this.#isReady;
    this.#end();
    const job = this.#current;
    this.#current = undefined;
    if (!hadStarted) job?.fail(new Error(`the worker for folds doesn't start: ${reason}`));
    else if (job?.crash(`the worker failed: ${reason}`) === false) this.#waiting.unshift(job);
    this.#next();
  }

  #end(): void {
    this.#timer?.cancel();
    const worker = this.#worker;
    // First, because terminate() tells the listeners at once.
    this.#worker = undefined;
    this.#isReady = false;
    this.#sentModules.clear();
    void worker?.terminate();
  }
}

/** Not a web worker: if one of those has no memory left, the whole process ends. */
function spawnWorker(): Worker {
  const resourceLimits = { maxOldGenerationSizeMb: HEAP_MIB };
  return new Worker(new URL("./worker.ts", import.meta.url), { resourceLimits });
}

/** These buffers are copies that only the worker needs. */
function transferable(order: Order): ArrayBuffer[] {
  return order.type === "check" ? [order.bytes] : [order.state, order.messages, order.ends];
}
