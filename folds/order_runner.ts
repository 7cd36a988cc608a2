import { messageOf } from "../io/errors.ts";
import { LruCache } from "../io/lru_cache.ts";
import { formatSize } from "../protocol/mod.ts";
import { type AttemptDeps, foldQuickly, foldSome } from "./attempts.ts";
import { MEMORY_PAGES_MAX } from "./bounds.ts";
import { Builtins } from "./builtin/mod.ts";
import { InstanceMemory } from "./instance_memory.ts";
import { type WorkerMemory, workerMemoryOf } from "./memory.ts";
import { checkModule, wantedMoreMemory, withLessMemory } from "./module.ts";
import { ModuleRefusal } from "./module_reader.ts";
import { contentTypeOf, ModuleReducer, OutOfMemory } from "./module_reducer.ts";
import type { Order, WorkerReply } from "./orders.ts";
import type { FoldResult } from "./types.ts";

/**
 * The failure for a fold that ran out of memory. `detail` is empty, because the `FoldExecutor`
 * replaces it with a text that states the memory size.
 */
const OUT_OF_MEMORY = { reason: "out_of_memory", detail: "" } as const;

/** Returns the worker's reply to a request (order) that it can't carry out now. */
export function failed(error: unknown): WorkerReply {
  return { type: "failed", reason: messageOf(error) };
}

type Reducers = Pick<AttemptDeps, "open" | "keep" | "isBuiltin">;
type Thread = Omit<AttemptDeps, keyof Reducers>;

/** Runs the requests (orders) of a `FoldExecutor`. Each can block this thread for seconds. */
export class OrderRunner {
  readonly #builtins: Builtins;
  readonly #modules: LruCache<WebAssembly.Module>;
  readonly #instances: InstanceMemory;
  /** Maximum memory of a module, in pages of 64 KiB. */
  readonly #pages: number;
  readonly #thread: Thread;

  constructor(thread: Thread, memory: WorkerMemory = workerMemoryOf()) {
    this.#thread = thread;
    this.#builtins = new Builtins(memory.keptBytes);
    this.#modules = new LruCache(memory.modulesBytes);
    this.#instances = new InstanceMemory(memory.garbageBytes);
    this.#pages = memory.pages;
  }

  /** Loads the code that a request (order) needs, such as the `yjs` package. */
  async prepare(order: Order): Promise<void> {
    if (order.type !== "fold" || typeof order.fold !== "string") return;
    await this.#builtins.load(order.fold);
  }

  /** Runs a request (order) after `prepare()` was called for it. Never throws. */
  reply(order: Order): WorkerReply {
    try {
      return this.#run(order);
    } catch (error) {
      return failed(error);
    }
  }

  #run(order: Order): WorkerReply {
    if (order.type === "check") return this.#check(new Uint8Array(order.bytes));
    const { fold, isQuick } = order;
    const state = new Uint8Array(order.state);
    const ends = new Uint32Array(order.ends);
    const all = new Uint8Array(order.messages);
    const messages = Array.from(ends, (end, at) => all.subarray(ends[at - 1] ?? 0, end));
    const run = (reducers: Reducers) =>
      (isQuick ? foldQuickly : foldSome)(state, messages, { ...reducers, ...this.#thread });
    const replyOf = (result: FoldResult | undefined): WorkerReply =>
      result === undefined || (isQuick && result.failure !== undefined)
        ? { type: "given_up" }
        : { type: "folded", result };
    if (typeof fold === "string") {
      return replyOf(run({
        open: (from) => this.#builtins.open(fold, from),
        keep: (to, reducer) => this.#builtins.keep(fold, to, reducer),
        isBuiltin: true,
      }));
    }
    let module = this.#modules.get(fold.digest);
    if (module === undefined) {
      if (fold.bytes === undefined) return { type: "forgotten" };
      module = this.#compile(new Uint8Array(fold.bytes));
      if (!module) return replyOf({ state, folded: 0, skipped: 0, failure: OUT_OF_MEMORY });
      this.#modules.set(fold.digest, module, fold.bytes.byteLength);
    }
    const open = (from: Uint8Array) => new ModuleReducer(module, this.#instances, from);
    const result = run({ open, keep: () => {} });
    const isFull = result?.failure?.reason === "trapped" && this.#isFull(result.failure.detail);
    return replyOf(isFull ? { ...result, failure: OUT_OF_MEMORY } : result);
  }

  /** Compiles a module. Returns undefined if its initial memory exceeds this worker's limit. */
  #compile(bytes: Uint8Array): WebAssembly.Module | undefined {
    const bounded = withLessMemory(bytes, this.#pages);
    return bounded && new WebAssembly.Module(bounded as Uint8Array<ArrayBuffer>);
  }

  /**
   * Whether a WebAssembly module crashed (trapped) for lack of memory, while this node allows
   * modules less memory than a larger node would.
   */
  #isFull(trap: string): boolean {
    return this.#pages < MEMORY_PAGES_MAX && wantedMoreMemory(trap);
  }

  #check(bytes: Uint8Array): WorkerReply {
    const tooLarge: WorkerReply = {
      type: "refused",
      reason: `it needs more than the ${
        formatSize(this.#pages * 65_536)
      } that this node has for a module`,
    };
    try {
      const module = checkModule(bytes);
      const compiled = this.#compile(module.bytes);
      if (compiled === undefined) return tooLarge;
      const contentType = contentTypeOf(compiled, this.#instances);
      return { type: "checked", module: { module, contentType } };
    } catch (error) {
      if (error instanceof OutOfMemory) throw error;
      const reason = messageOf(error);
      if (error instanceof ModuleRefusal) return { type: "refused", reason };
      return this.#isFull(reason) ? tooLarge : { type: "refused", reason: `it fails: ${reason}` };
    }
  }
}
