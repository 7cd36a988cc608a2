/**
 * The entry of the worker that folds. Everything here can block for seconds.
 *
 * @module
 */

import { parentPort } from "node:worker_threads";
import { threadCoreTime } from "../io/machine.ts";
import { foldSome } from "./attempts.ts";
import { Builtins } from "./builtin/mod.ts";
import { checkModule } from "./module.ts";
import { ModuleRefusal } from "./module_reader.ts";
import { contentTypeOf, ModuleReducer, OutOfMemory } from "./module_reducer.ts";
import type { Order, WorkerReply } from "./orders.ts";
import { Recent } from "../io/recent.ts";

/** Most bytes of modules that stay compiled. */
const MODULES_BYTES_MAX = 16 * 1024 * 1024;

const builtins = new Builtins();
const modules = new Recent<WebAssembly.Module>(MODULES_BYTES_MAX);

const now = () => performance.now();
const ranMs = () => threadCoreTime()?.ranMs;

async function obey(order: Order): Promise<WorkerReply> {
  if (order.type === "check") return check(new Uint8Array(order.bytes));
  const { fold } = order;
  const state = new Uint8Array(order.state);
  const ends = new Uint32Array(order.ends);
  const all = new Uint8Array(order.messages);
  const messages = Array.from(ends, (end, at) => all.subarray(ends[at - 1] ?? 0, end));
  if (typeof fold === "string") {
    await builtins.load(fold);
    const result = foldSome(state, messages, {
      open: (from) => builtins.open(fold, from),
      keep: (to, reducer) => builtins.keep(fold, to, reducer),
      now,
      ranMs,
    });
    return { type: "folded", result };
  }
  const module = modules.get(fold.digest) ?? compile(fold);
  if (module === undefined) return { type: "forgotten" };
  const open = (from: Uint8Array) => new ModuleReducer(module, from);
  const result = foldSome(state, messages, { open, keep: () => {}, now, ranMs });
  return { type: "folded", result };
}

function compile(
  { digest, bytes }: { readonly digest: string; readonly bytes?: ArrayBuffer },
): WebAssembly.Module | undefined {
  if (bytes === undefined) return;
  const module = new WebAssembly.Module(bytes);
  modules.set(digest, module, bytes.byteLength);
  return module;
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

/** Moves the state instead of copying it, unless `Builtins` keeps it. */
function movable(order: Order, reply: WorkerReply): ArrayBuffer[] {
  if (order.type !== "fold" || order.fold === "yjs" || reply.type !== "folded") return [];
  return [reply.result.state.buffer as ArrayBuffer]; // no state is in shared memory
}

if (parentPort === null) throw new Error("this program is a worker");
const port = parentPort;
port.on("message", (order: Order) => {
  obey(order).catch((error): WorkerReply => ({
    type: "failed",
    reason: error instanceof Error ? error.message : String(error),
  })).then((reply) => port.postMessage(reply, movable(order, reply)));
});
port.postMessage({ type: "ready" } satisfies WorkerReply);
