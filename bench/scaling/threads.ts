/** The CPU time of a process's threads. @module */

import { readdirSync, readFileSync } from "node:fs";

/** A thread, and the CPU time that it has used. */
export interface Thread {
  readonly id: number;
  readonly name: string;
  readonly micros: number;
}

/** The threads of Node and Deno that collect garbage, compile, or work on files. */
const HELPER = /V8|libuv|tokio-/;
/** The threads of Ursula in Rust that handle requests and run groups. */
const RUST_WORKER = /^(?:tokio|ursula-core)/;
/** How many of those it has for each core, at most. */
const RUST_WORKERS_A_CORE = 3;

/** Returns the threads that a process has now. */
export function readThreads(pid: number): Thread[] {
  return readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    const read = (file: string) => readFileSync(`/proc/${pid}/task/${id}/${file}`, "utf8");
    try {
      const [nanoseconds] = read("schedstat").split(" ");
      return { id: Number(id), name: read("comm").trim(), micros: Number(nanoseconds) / 1_000 };
    } catch {
      // The thread has just ended.
      return [];
    }
  });
}

/** Returns the threads of `after`, each with the time that it has used since `before`. */
export function usedSince(before: readonly Thread[], after: readonly Thread[]): Thread[] {
  const earlier = new Map(before.map(({ id, micros }) => [id, micros]));
  return after.map((one) => ({ ...one, micros: one.micros - (earlier.get(one.id) ?? 0) }));
}

/**
 * Returns the ids of the threads that run a node's shards, in the order of their starts. Their
 * names don't say so, but under load, they are the busiest apart from the runtime's helpers.
 */
export function shardThreads(used: readonly Thread[], shards: number, isRust: boolean): number[] {
  return used
    .filter(({ name }) => isRust ? RUST_WORKER.test(name) : !HELPER.test(name))
    .sort((one, other) => other.micros - one.micros)
    .slice(0, isRust ? RUST_WORKERS_A_CORE * shards : shards)
    .map(({ id }) => id)
    .sort((one, other) => one - other);
}
