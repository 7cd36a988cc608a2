import type { Worker } from "node:worker_threads";
import { startThread } from "../io/thread.ts";
import { type Clock, messageOf, type Timer } from "../io/mod.ts";
import { requireDescriptors } from "../io/shortage.ts";
import type { Order, WorkerReply } from "./orders.ts";

/**
 * The worker replies sooner than this, even if a small message times out while the machine is busy.
 * Large messages get more time, and so do large states: nothing else limits how long reading takes.
 */
const REPLY_MS = { min: 40_000, perMib: 20_000, max: 120_000 };
/** The worker is terminated after this idle time, to free its memory. */
const IDLE_MS = 60_000;

/**
 * A thread is only started if this many file descriptors are free, because Deno ends the whole
 * process if they run out during the start.
 */
const START_DESCRIPTORS = 64;

const MIB = 2 ** 20;

/** Starts `worker.ts` with a heap of this size. */
export type Spawn = (heapBytes: number) => Worker;

/** The outcome of an order (a request to the worker): the worker's reply, or its crash. */
export type Outcome = Exclude<WorkerReply, { type: "ready" }> | {
  readonly type: "crashed";
  readonly reason: string;
  readonly isOutOfMemory: boolean;
};

/** A thread that handles one request (order) at a time. Starts on demand, also after a crash. */
export class FoldWorker {
  readonly heapBytes: number;
  readonly #clock: Pick<Clock, "setTimer">;
  readonly #spawn: Spawn;
  #worker: Worker | undefined;
  /** Whether the worker has started. A failure before that isn't attributed to a fold. */
  #isReady = false;
  /** Digests of the modules that were sent to the current worker. */
  readonly #sentModules = new Set<string>();
  #done: ((outcome: Outcome) => void) | undefined;
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "setTimer">, heapBytes: number, spawn: Spawn = spawnWorker) {
    this.#clock = clock;
    this.heapBytes = heapBytes;
    this.#spawn = spawn;
  }

  /** Whether the worker can accept a new request (order). */
  get isFree(): boolean {
    return this.#done === undefined;
  }

  /** Whether the worker has finished starting and is handling a request (order). */
  get isWorking(): boolean {
    return this.#isReady && !this.isFree;
  }

  /** Whether this WebAssembly module was already sent to the worker, so needn't be sent again. */
  knows(digest: string): boolean {
    return this.#sentModules.has(digest);
  }

  send(order: Order, done: (outcome: Outcome) => void): void {
    this.#timer?.cancel();
    this.#done = done;
    let worker: Worker;
    try {
      worker = this.#worker ??= this.#start();
    } catch (error) {
      this.#timer = this.#clock.setTimer(0, () => this.end(startFailure(messageOf(error))));
      return;
    }
    const mib = transferable(order).reduce((sum, { byteLength }) => sum + byteLength, 0) / MIB;
    const replyMs = Math.min(REPLY_MS.min + mib * REPLY_MS.perMib, REPLY_MS.max);
    this.#timer = this.#clock.setTimer(replyMs, () => this.#lose(worker, "it doesn't respond"));
    if (order.type === "fold" && typeof order.fold !== "string") {
      this.#sentModules.add(order.fold.digest);
    }
    worker.postMessage(order, transferable(order));
  }

  /** Terminates the thread immediately, and fails the request that it is handling, if any. */
  end(reason: string): void {
    this.#terminate();
    this.#finish({ type: "failed", reason });
  }

  #start(): Worker {
    const worker = this.#spawn(this.heapBytes);
    worker.on("message", (reply: WorkerReply) => {
      if (worker !== this.#worker) return;
      if (reply.type === "ready") return void (this.#isReady = true);
      // The failure may come from an import, and a thread caches failed imports. So end this
      // thread, and let the next request start a new one.
      if (reply.type === "failed") return this.end(reply.reason);
      if (reply.type === "forgotten") this.#sentModules.clear();
      this.#timer?.cancel();
      this.#timer = this.#clock.setTimer(IDLE_MS, () => this.#terminate());
      this.#finish(reply);
    });
    worker.on("error", ({ message, code }: NodeJS.ErrnoException) => {
      this.#lose(worker, message, code === "ERR_WORKER_OUT_OF_MEMORY");
    });
    worker.on("exit", () => this.#lose(worker, "it ended"));
    return worker;
  }

  #lose(worker: Worker, reason: string, isOutOfMemory = false): void {
    if (worker !== this.#worker) return;
    if (!this.#isReady) return this.end(startFailure(reason));
    this.#terminate();
    this.#finish({ type: "crashed", reason: `the worker failed: ${reason}`, isOutOfMemory });
  }

  #finish(outcome: Outcome): void {
    const done = this.#done;
    this.#done = undefined;
    done?.(outcome);
  }

  #terminate(): void {
    this.#timer?.cancel();
    const worker = this.#worker;
    // Forget the worker before terminating it, because `terminate()` calls the worker's event
    // listeners synchronously.
    this.#worker = undefined;
    this.#isReady = false;
    this.#sentModules.clear();
    void worker?.terminate();
  }
}

function startFailure(reason: string): string {
  return `the worker for folds doesn't start: ${reason}`;
}

/** Starts a Node worker thread, because a web worker would end the process if out of memory. */
function spawnWorker(heapBytes: number): Worker {
  requireDescriptors(START_DESCRIPTORS);
  const heapMib = Math.ceil(heapBytes / MIB);
  const resourceLimits = {
    maxOldGenerationSizeMb: heapMib,
    maxYoungGenerationSizeMb: Math.min(Math.ceil(heapMib / 8), 48),
  };
  const url = new URL("../folds/worker.ts", import.meta.url);
  return startThread(url, { resourceLimits, workerData: heapBytes });
}

/**
 * Returns the buffers in a request to the worker. They are copies that nothing else uses, so they
 * can be transferred to the worker's thread.
 */
function transferable(order: Order): ArrayBuffer[] {
  return order.type === "check" ? [order.bytes] : [order.state, order.messages, order.ends];
}
