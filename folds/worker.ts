/**
 * The entry of the worker that folds. Everything here can block for seconds.
 *
 * @module
 */

import { parentPort } from "node:worker_threads";
import { threadCoreTime } from "../io/machine.ts";
import { OrderDesk } from "./order_desk.ts";
import type { Order, WorkerReply } from "./orders.ts";

const desk = new OrderDesk({ now: () => performance.now(), ranMs: () => threadCoreTime()?.ranMs });

/** Moves the state instead of copying it, unless `Builtins` keeps it. */
function movable(order: Order, reply: WorkerReply): ArrayBuffer[] {
  if (order.type !== "fold" || order.fold === "yjs" || reply.type !== "folded") return [];
  return [reply.result.state.buffer as ArrayBuffer]; // no state is in shared memory
}

if (parentPort === null) throw new Error("this program is a worker");
const port = parentPort;
port.on("message", (order: Order) => {
  desk.reply(order).then((reply) => port.postMessage(reply, movable(order, reply)));
});
port.postMessage({ type: "ready" } satisfies WorkerReply);
