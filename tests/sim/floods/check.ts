/**
 * Compares the results of writes with what a stream contains.
 *
 * @module
 */

import { Violation } from "../violation.ts";
import type { Write } from "./writer.ts";

/** The errors that a flood explains. */
const REJECTIONS = ["overloaded", "producer_gap", "stream_closed"];

/** The contents of a stream. */
export interface Stored {
  /** The names of its messages, in order. */
  readonly names: readonly string[];
  readonly isClosed: boolean;
}

/** Checks that a stream has each acknowledged write once, and no rejected one. */
export function checkStored(writes: readonly Write[], { names, isClosed }: Stored): void {
  const copies = Map.groupBy(names, (name) => name);
  for (const write of writes) {
    const { name, kind, result } = write;
    const count = kind === "close" ? Number(isClosed) : copies.get(name)?.length ?? 0;
    if (result === "ok" ? count === 1 : count === 0 && REJECTIONS.includes(result)) continue;
    throw new Violation("stored", `${titleOf(write)} got ${result}, and is stored ${count} times`);
  }
}

/** Checks that the writes of one connection to one stream were applied in the order of sending. */
export function checkOrder(writes: readonly Write[], { names }: Stored): void {
  const positions = new Map(names.map((name, at) => [name, at]));
  const closeAt = writes.findIndex(({ kind }) => kind === "close");
  let latest = -1, hasGap = false;
  for (const [at, write] of writes.entries()) {
    const { name, kind, result } = write;
    // The items of a multi-write are documented as unordered.
    if (kind === "item") continue;
    const wrong = (what: string) => new Violation("order", `${titleOf(write)} ${what}`);
    const position = positions.get(name) ?? latest;
    if (position < latest) throw wrong(`has overtaken ${names[latest]}`);
    latest = position;
    if (result === "stream_closed" && at < closeAt) throw wrong("was overtaken by the close");
    if (result === "producer_gap" && !hasGap) throw wrong("has overtaken its predecessor");
    hasGap ||= kind === "producer" && result !== "ok";
  }
}

/** Describes a write for the message of a violation. */
export function titleOf({ name, kind, path }: Write): string {
  return `${name} (${kind}, ${path})`;
}
