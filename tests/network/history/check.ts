/**
 * Checks that the history of a stream is linearizable.
 *
 * Messages are unique, so the closed stream shows the order in which the appends took effect, and a
 * tail shows the place of a read among them. It remains to compare this order with the responses and
 * with real time. The simulator's `Linearizer` has to search for an order instead, and gives up with
 * as many unknown outcomes as a partition causes.
 *
 * @module
 */

import { type Append, type History, type Operation, sizeOf } from "./history.ts";

/** A guarantee that a history breaks. */
export interface Anomaly {
  readonly kind:
    | "lost write"
    | "duplicate"
    | "unknown message"
    | "rejected write stored"
    | "wrong offset"
    | "wrong condition"
    | "reordered write"
    | "stale read"
    | "wrong delivery";
  readonly detail: string;
}

/** An operation that has taken effect, and the tail of the stream right after it. */
interface Placed {
  readonly operation: Operation;
  readonly tail: number;
}

/** Messages can have kilobytes of padding. */
const SHOWN_LETTERS_MAX = 12;

/** Returns everything that is wrong with a history. */
export function anomaliesOf(history: History): Anomaly[] {
  const ends = new Map<string, number>();
  let tail = 0;
  for (const message of history.stored) ends.set(message, tail += sizeOf(message));
  const appends = history.operations.filter((operation) => operation.type === "append");
  const placed = history.operations.flatMap((operation): Placed[] => {
    const tail = operation.type === "read" ? operation.tail : ends.get(operation.message);
    return tail === undefined ? [] : [{ operation, tail }];
  });
  return [
    ...wrongMessages(history.stored, appends),
    ...appends.flatMap((append) => [...wrongOutcome(append, ends.get(append.message))]),
    ...wrongMismatches(appends, placed),
    ...wrongTails(placed, new Set([0, ...ends.values()])),
    ...wrongOrder(placed),
    ...wrongDeliveries(history),
  ];
}

function* wrongMessages(stored: readonly string[], appends: readonly Append[]): Iterable<Anomaly> {
  const sent = new Set(appends.map(({ message }) => message)), seen = new Set<string>();
  for (const message of stored) {
    if (seen.has(message)) yield { kind: "duplicate", detail: `${short(message)} is stored again` };
    if (!sent.has(message)) {
      yield { kind: "unknown message", detail: `nobody has sent ${short(message)}` };
    }
    seen.add(message);
  }
}

/** @param end where its message ends in the stream, if it is stored */
function* wrongOutcome(append: Append, end: number | undefined): Iterable<Anomaly> {
  const { outcome, tail, ifTail, message } = append;
  if (end === undefined) {
    if (outcome === "acknowledged") yield { kind: "lost write", detail: nameOf(append) };
    return;
  }
  const detail = `${nameOf(append)} ends at ${end}`;
  if (outcome === "rejected" || outcome === "mismatch") {
    yield { kind: "rejected write stored", detail };
  }
  if (tail !== undefined && tail !== end) {
    yield { kind: "wrong offset", detail: `${detail}, not at ${tail}` };
  }
  if (ifTail !== undefined && ifTail !== end - sizeOf(message)) {
    yield { kind: "wrong condition", detail: `${detail}, but had to begin at ${ifTail}` };
  }
}

/** A condition is a tail that was read earlier, so only another append can make it fail. */
function* wrongMismatches(
  appends: readonly Append[],
  placed: readonly Placed[],
): Iterable<Anomaly> {
  for (const append of appends.filter(({ outcome }) => outcome === "mismatch")) {
    const { ifTail = Infinity, endMs } = append;
    const mayHaveGrown = placed.some(({ operation, tail }) =>
      operation.type === "append" && tail > ifTail && operation.startMs <= endMs
    );
    if (mayHaveGrown) continue;
    yield { kind: "wrong condition", detail: `${nameOf(append)} failed at the tail ${ifTail}` };
  }
}

function* wrongTails(placed: readonly Placed[], ends: ReadonlySet<number>): Iterable<Anomaly> {
  for (const { operation, tail } of placed) {
    if (ends.has(tail)) continue;
    yield { kind: "wrong offset", detail: `${nameOf(operation)}: no message ends at ${tail}` };
  }
}

/** An operation must take effect after all that had ended before its start. */
function* wrongOrder(placed: readonly Placed[]): Iterable<Anomaly> {
  const byStart = placed.toSorted((a, b) => a.operation.startMs - b.operation.startMs);
  const byEnd = placed
    .filter(({ operation }) => operation.type === "read" || operation.outcome === "acknowledged")
    .sort((a, b) => a.operation.endMs - b.operation.endMs);
  let furthest: Placed | undefined, at = 0;
  for (const { operation, tail } of byStart) {
    for (let ended; (ended = byEnd[at]) && ended.operation.endMs < operation.startMs; at++) {
      if (furthest === undefined || ended.tail > furthest.tail) furthest = ended;
    }
    const isRead = operation.type === "read";
    if (furthest === undefined || (isRead ? tail >= furthest.tail : tail > furthest.tail)) continue;
    yield {
      kind: isRead ? "stale read" : "reordered write",
      detail: `${nameOf(operation)} is at ${tail}, after ${nameOf(furthest.operation)} ` +
        `at ${furthest.tail}`,
    };
  }
}

function* wrongDeliveries({ stored, received }: History): Iterable<Anomaly> {
  for (const [reader, messages] of received) {
    let at = 0;
    while (at < stored.length && messages[at] === stored[at]) at++;
    if (at === stored.length && at === messages.length) continue;
    const [found = "the end", expected = "the end"] = [messages[at], stored[at]];
    yield {
      kind: "wrong delivery",
      detail: `${reader} got ${short(found)} instead of ${short(expected)} after ${at} messages`,
    };
  }
}

function nameOf(operation: Operation): string {
  const { client, startMs, endMs } = operation;
  const what = operation.type === "read" ? "the read" : short(operation.message);
  return `${what} of ${client} (${Math.round(startMs)} to ${Math.round(endMs)} ms)`;
}

function short(message: string): string {
  return message.slice(0, SHOWN_LETTERS_MAX);
}
