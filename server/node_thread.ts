/**
 * Runs the node in a thread whose heap fits the node's memory. The heap of the main thread is fixed
 * before the program starts: by the machine's memory, and at 4 GiB at most. The main thread keeps the
 * signals, the log and the exit code.
 *
 * Starting the program again with a flag wouldn't do: the flag also overrides the limits of the threads
 * for folds, and a compiled program doesn't take it.
 *
 * @module
 */

import type { MessagePort } from "node:worker_threads";
import type { Config } from "../node/config/mod.ts";
import type { Log } from "../node/log.ts";
import { type HeapLimits, spawnWorker } from "./spawn.ts";
import type { UrsulaNode } from "./ursula_node.ts";

/** The part of `UrsulaNode` that `main.ts` uses. */
export type ProgramNode = Pick<
  UrsulaNode,
  "listen" | "listenAdmin" | "reload" | "close" | "closed"
>;

/** The `workerData` of the node's thread. */
export interface NodeThreadData {
  readonly config: Config;
}

type Method = Exclude<keyof ProgramNode, "closed">;

/** A serialized error. Errors lose their name between threads, but the exit code depends on it. */
interface Failure {
  readonly name: string;
  readonly message: string;
}

/** Reserved call ids that report the node's start and end. Real calls have positive ids. */
const STARTED = -1;
const CLOSED = -2;

type FromThread =
  | { readonly line: Parameters<Log> }
  | { readonly call: number; readonly value?: unknown; readonly failure?: Failure };

/**
 * Like `startNode()`, in a new thread. An uncaught error there is thrown again in this thread.
 */
export async function startNodeInThread(
  config: Config,
  log: Log,
  limits: HeapLimits,
): Promise<ProgramNode> {
  const worker = spawnWorker(limits, { config } satisfies NodeThreadData);
  const waiting = new Map<number, PromiseWithResolvers<unknown>>();
  const resultOf = (call: number) => {
    const result = Promise.withResolvers<unknown>();
    waiting.set(call, result);
    return result.promise;
  };
  worker.on("message", (message: FromThread) => {
    if ("line" in message) return log(...message.line);
    const { call, value, failure } = message;
    if (failure === undefined) waiting.get(call)?.resolve(value);
    else waiting.get(call)?.reject(Object.assign(new Error(), failure));
    waiting.delete(call);
  });
  worker.on("error", (reason) => {
    throw reason;
  });
  let calls = 0;
  const call = <M extends Method>(method: M) => {
    worker.postMessage({ call: ++calls, method });
    return resultOf(calls) as ReturnType<ProgramNode[M]>;
  };
  const closed = resultOf(CLOSED).then(() => undefined, (reason: Error) => reason);
  await resultOf(STARTED);
  return {
    closed,
    listen: () => call("listen"),
    listenAdmin: () => call("listenAdmin"),
    reload: () => call("reload"),
    close: () => call("close"),
  };
}

/** Runs the node in the worker thread: the counterpart of {@linkcode startNodeInThread}. */
export function serveNode(port: MessagePort, start: (log: Log) => Promise<ProgramNode>): void {
  const post = (message: FromThread) => port.postMessage(message);
  const report = (call: number, result: Promise<unknown>) =>
    result.then((value) => post({ call, value }), (reason) => {
      const { name, message } = reason instanceof Error ? reason : new Error(String(reason));
      post({ call, failure: { name, message } });
    });
  const starting = start((...line) => post({ line }));
  port.on("message", ({ call, method }: { call: number; method: Method }) => {
    void report(call, starting.then<unknown>((node) => node[method]()));
  });
  void report(
    STARTED,
    starting.then(({ closed }) => {
      void report(CLOSED, closed.then((failure) => failure && Promise.reject(failure)));
    }),
  );
}
