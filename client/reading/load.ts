/**
 * Builds the current state of an aggregate from its checkpoint or snapshot, and its later events.
 *
 * @module
 */

import { truncationError, UrsulaError } from "../errors.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { RequestOptions } from "../transport/request.ts";
import { createReader } from "./reader.ts";

/** Options of `Stream.load()`. */
export interface LoadOptions<S = unknown> extends RequestOptions {
  /**
   * Whether the reducer can continue from a stored state, for example because that has the current
   * version. Without a checkpoint that it accepts, the load begins at the snapshot or the first
   * message. By default, all states are accepted.
   */
  readonly accepts?: ((state: S) => boolean | Promise<boolean>) | undefined;
}

/** The state of a stream's messages, and where they end. */
export interface Aggregate<S = unknown> {
  /** The result of the reducer. */
  readonly state: S;
  /** The offset after the last message in the state. Pass it as `ifMatch`, or save the state there. */
  readonly offset: string;
  /** The stream's incarnation, which changes if the stream is deleted and recreated. */
  readonly incarnation: string | undefined;
}

/** Returns the state after a message. It may change the state that it gets. */
export type Reducer<S = unknown, T = unknown> = (state: S, message: T) => S | Promise<S>;

/** See `Stream.load()`. */
export async function load<S, T>(
  stream: StreamRef,
  reduce: Reducer<S, T>,
  initial: S,
  options: LoadOptions<S>,
  from: "checkpoint" | "beginning" = "checkpoint",
): Promise<Aggregate<S>> {
  const { accepts, signal } = options;
  // With `onSnapshot`, a beginning that retention has deleted counts as skipped.
  const reader = createReader<T, S>(stream, { from, live: false, signal, onSnapshot() {} });
  let loaded: Aggregate<S> = { state: copyOf(initial), offset: "", incarnation: undefined };
  for await (const batch of reader.batches()) {
    const { snapshot, offset, incarnation, truncatedOffset } = batch;
    if (truncatedOffset) throw truncationError(truncatedOffset);
    if (batch.skipped || (snapshot && isEmpty(snapshot.state))) {
      const message = `messages of ${stream.name} are deleted, and no snapshot has their state`;
      throw new UrsulaError("messages_skipped", message);
    }
    if (snapshot && accepts && !await accepts(snapshot.state)) {
      if (from === "checkpoint") return await load(stream, reduce, initial, options, "beginning");
      const message = `the snapshot of ${stream.name} isn't accepted, and its messages are deleted`;
      throw new UrsulaError("snapshot_rejected", message);
    }
    let { state } = snapshot ?? loaded;
    for (const message of batch.messages) state = await reduce(state, message);
    loaded = { state, offset, incarnation };
  }
  return loaded;
}

/** An empty snapshot only deletes messages. */
function isEmpty(state: unknown): boolean {
  return state === undefined || (state instanceof Uint8Array && state.length === 0);
}

/** Copies plain data, so that a reducer which changes its state leaves the next load's alone. */
function copyOf<V>(value: V): V {
  if (Array.isArray(value)) return value.map(copyOf) as V;
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value) as V;
  const type = value && typeof value === "object" ? Object.getPrototypeOf(value) : undefined;
  if (type === Map.prototype) return new Map(copyOf([...value as Map<unknown, unknown>])) as V;
  if (type === Set.prototype) return new Set(value as Set<unknown>) as V;
  // In Jest, plain objects can have the prototype of another realm.
  if (type === undefined || (type !== null && Object.getPrototypeOf(type) !== null)) return value;
  return Object.setPrototypeOf(Object.fromEntries(copyOf(Object.entries(value as object))), type);
}
