import { Recent } from "../io/recent.ts";
import { foldSome, type Surroundings } from "./attempts.ts";
import { Builtins } from "./builtin/mod.ts";
import { checkModule } from "./module.ts";
import { ModuleRefusal } from "./module_reader.ts";
import { contentTypeOf, ModuleReducer, OutOfMemory } from "./module_reducer.ts";
import type { Order, WorkerReply } from "./orders.ts";

/** Most bytes of modules that stay compiled. */
const MODULES_BYTES_MAX = 16 * 1024 * 1024;

/** Carries out the orders of a `FoldExecutor` in this thread, which can block it for seconds. */
export class OrderDesk {
  readonly #builtins = new Builtins();
  readonly #modules = new Recent<WebAssembly.Module>(MODULES_BYTES_MAX);
  readonly #time: Pick<Surroundings, "now" | "ranMs">;

  constructor(time: Pick<Surroundings, "now" | "ranMs">) {
    this.#time = time;
  }

  /** Carries out one order. Never rejects. */
  reply(order: Order): Promise<WorkerReply> {
    return this.#obey(order).catch((error): WorkerReply => ({
      type: "failed",
      reason: error instanceof Error ? error.message : String(error),
    }));
  }

  async #obey(order: Order): Promise<WorkerReply> {
    if (order.type === "check") return check(new Uint8Array(order.bytes));
    const { fold } = order;
    const state = new Uint8Array(order.state);
    const ends = new Uint32Array(order.ends);
    const all = new Uint8Array(order.messages);
    const messages = Array.from(ends, (end, at) => all.subarray(ends[at - 1] ?? 0, end));
    if (typeof fold === "string") {
      await this.#builtins.load(fold);
      const result = foldSome(state, messages, {
        open: (from) => this.#builtins.open(fold, from),
        keep: (to, reducer) => this.#builtins.keep(fold, to, reducer),
        ...this.#time,
      });
      return { type: "folded", result };
    }
    const module = this.#modules.get(fold.digest) ?? this.#compile(fold);
    if (module === undefined) return { type: "forgotten" };
    const open = (from: Uint8Array) => new ModuleReducer(module, from);
    const result = foldSome(state, messages, { open, keep: () => {}, ...this.#time });
    return { type: "folded", result };
  }

  #compile(
    { digest, bytes }: { readonly digest: string; readonly bytes?: ArrayBuffer },
  ): WebAssembly.Module | undefined {
    if (bytes === undefined) return;
    const module = new WebAssembly.Module(bytes);
    this.#modules.set(digest, module, bytes.byteLength);
    return module;
  }
}

function check(bytes: Uint8Array): WorkerReply {
  try {
    const module = checkModule(bytes);
    const compiled = new WebAssembly.Module(module.bytes as Uint8Array<ArrayBuffer>);
    return { type: "checked", module: { module, contentType: contentTypeOf(compiled) } };
  } catch (error) {
    if (error instanceof OutOfMemory) throw error;
    const reason = error instanceof Error ? error.message : String(error);
    return {
      type: "refused",
      reason: error instanceof ModuleRefusal ? reason : `it fails: ${reason}`,
    };
  }
}
