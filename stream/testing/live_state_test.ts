/**
 * Copies the live objects of a state into plain values, to compare them. This doesn't use the export.
 * It takes every field and getter that it finds, so it sees a new one by itself.
 *
 * @module
 */

import assert from "node:assert/strict";
import { ColdRanges } from "../cold/ranges.ts";
import { Objects } from "../cold/objects.ts";
import { SmallObject, SmallObjects } from "../cold/small_objects.ts";
import { ColdState } from "../cold/state.ts";
import { FoldTable } from "../folds/folds.ts";
import { copySlices, StreamLog } from "../hot/log.ts";
import { SortedList } from "../later/sorted_list.ts";
import { GroupState } from "../state.ts";
import { RareParts, Stream } from "../stream.ts";
import { CursorSet } from "../subscriptions/cursor_set.ts";
import { CursorTable } from "../subscriptions/cursor_table.ts";
import { Queue } from "../subscriptions/queue.ts";
import { SubscriptionTable } from "../subscriptions/subscriptions.ts";
import { Bucket, BucketTable } from "../write/buckets.ts";
import { DeadlineQueue } from "../write/deadlines.ts";
import { Paths } from "../write/paths.ts";
import { Producers } from "../write/producers.ts";

/**
 * The fields that may differ after an import. This repeats the rows that say `notReplicated` on
 * purpose: such a row alone must not make the test look away.
 */
export const MAY_DIFFER: Readonly<Record<string, readonly string[]>> = {
  Stream: ["isParked", "footprint", "cachedCursorSets", "exportSeen"],
  RareParts: ["queuedMs"],
  GroupData: [
    "changes",
    "retention",
    "streamBytes",
    "contentTypes",
    "mayHaveQuotas",
    "exports",
    "exportHook",
    "onReset",
    "changed",
  ],
  WaitingTable: ["delivered"],
  ColdState: ["pinsFlushed", "hot", "fragmented", "oldestHotMs"],
  StreamMap: ["isChanging", "writing", "settingsChanges"],
  Objects: ["added"],
  SmallObjects: ["queue"],
  CursorTable: ["savepoints"],
  FoldTable: ["blockingRetention"],
  SubscriptionTable: ["news"],
  Subscription: ["change"],
  Queue: ["reporters"],
};

/** Private fields can't be read from outside. These are known, and `privateParts()` shows them. */
const PRIVATE: Readonly<Record<string, string>> = {
  Bucket: "members sorted ended",
  BucketTable: "buckets changing tombstones onForgotten listed policyBytes sorted",
  ColdRanges: "numbers count",
  ColdState: "pinned heirs",
  CursorTable: "byId gone index withBacklog footprint positionFootprint",
  DeadlineQueue: "idle dated",
  FoldTable: "moduleBytes ownModules",
  Objects: "records condemned watermark highest",
  Paths: "entries reserved errands keyLength",
  Pattern: "head middle tail",
  Producers: "states byLastUse newest oldest",
  Queue: "paused failedCount",
  Recoveries: "prefixes",
  SmallObject: "index",
  SmallObjects: "containers state records dropped",
  SortedList: "compare chunks rankOf lowest",
  StreamLog: "full row first messages below",
  StreamMap: "state decode tableBytes tombstoneBytes last",
  SubscriptionTable: "byId footprint",
};

/** Returns what an object has in private fields, as far as its methods show it. */
function privateParts(object: object, state: GroupState): unknown {
  const { stampMs, commandVersion, streams } = state;
  if (object instanceof Bucket) return [object.inOrder(""), byName(object.resident())];
  if (object instanceof BucketTable) {
    return [object.records(), object.tombstones(), object.intents(), object.policyBytes()];
  }
  if (object instanceof ColdRanges) {
    return Array.from({ length: object.count }, (_, i) => object.range(i));
  }
  if (object instanceof ColdState) {
    return Array.from(object.pinned(), ({ number, at, log }) => [number, at, chunksOf(log)]);
  }
  if (object instanceof CursorTable) {
    const byStream = Array.from(streams.values(), (stream) => byName(object.of(stream)));
    return [object.all(), object.gone(), byName(object.waiting()), byStream];
  }
  if (object instanceof DeadlineQueue) {
    return [0, 1000, 1e9].map((ms) => object.due(stampMs + ms, 99, stampMs + ms));
  }
  if (object instanceof FoldTable) {
    return Array.from(state.buckets.records(), ({ id }) => [...object.ownModulesIn(id)].sort());
  }
  if (object instanceof Objects || object instanceof SmallObjects) return object.all();
  if (object instanceof SmallObject) return object.number;
  if (object instanceof Paths) {
    return [object.entries(), object.pendingUnlinks(), object.reservations(Infinity)];
  }
  if (object instanceof Producers) return object.inOrder(commandVersion);
  if (object instanceof Queue) {
    return [0, 500, 1000, 2000, 1e9].map((ms) => object.isDue(stampMs + ms));
  }
  if (object instanceof SortedList) return object.all();
  if (object instanceof StreamLog) return chunksOf(object);
  if (object instanceof SubscriptionTable) return object.all();
  return undefined;
}

function chunksOf(log: StreamLog): unknown[] {
  return Array.from({ length: log.chunks }, (_, i) => {
    const from = log.startOf(i), to = log.endOf(i);
    return [from, log.timeOf(i), log.ends(from, to), copySlices(log.slices(from, to))];
  });
}

/** Names the objects that several others refer to. */
function nameOf(object: object): string | undefined {
  if (object instanceof GroupState) return "state";
  if (object instanceof Stream) return `stream ${object.key} ${object.index}`;
  if (object instanceof Bucket) return `bucket ${object.id}`;
  if (object instanceof CursorSet) return `cursor set ${object.id} ${object.version}`;
  return undefined;
}

function byName(objects: Iterable<object>): object[] {
  return [...objects].sort((a, b) => String(nameOf(a)) < String(nameOf(b)) ? -1 : 1);
}

/** Sets in which only the leader looks for work, in any order. */
function isUnordered(owner: object, value: unknown): value is Set<object> {
  return value instanceof Set &&
    (owner instanceof FoldTable || owner instanceof CursorTable ||
      (owner instanceof Queue && value === owner.lost) ||
      (owner instanceof GroupState && value === owner.withPending));
}

const GETTERS = new Map<object, string[]>();

/** Returns the getters of a class, and checks that all its private fields are known. */
function gettersOf(prototype: object): string[] {
  if (prototype === Object.prototype) return [];
  return GETTERS.getOrInsertComputed(prototype, () => {
    const { constructor } = prototype;
    const found = Array.from(
      String(constructor).matchAll(/(?<![.`])#(\w+)\b(?!\()/g),
      ([, name]) => name,
    );
    assert.equal(
      found.join(" "),
      PRIVATE[constructor.name] ?? "",
      `show the private fields of ${constructor.name} in privateParts(), and list them`,
    );
    const own = Object.entries(Object.getOwnPropertyDescriptors(prototype));
    return [
      ...own.filter(([, { get }]) => get).map(([name]) => name),
      ...gettersOf(Object.getPrototypeOf(prototype)),
    ];
  });
}

/**
 * Returns a deep copy of a state that `assert.deepEqual()` can compare.
 *
 * @param seen gets `Class.field` for every field that has more than its empty value
 */
export function liveState(state: GroupState, seen: Set<string> = new Set()): unknown {
  const named: Record<string, unknown> = {};
  const copy = (value: unknown): unknown => {
    if (typeof value !== "object" || value === null) return value;
    if (value instanceof Uint8Array) return value.join();
    if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, copy);
    const name = nameOf(value);
    if (name === undefined) return fieldsOf(value);
    if (!(name in named)) {
      named[name] = undefined;
      named[name] = fieldsOf(value);
    }
    return name;
  };
  const fieldsOf = (object: object): unknown => {
    const className = object === state ? "GroupData" : object.constructor.name;
    const fields: Record<string, unknown> = {};
    for (const name of [...Object.keys(object), ...gettersOf(Object.getPrototypeOf(object))]) {
      if (MAY_DIFFER[className]?.includes(name)) continue;
      let value: unknown = Reflect.get(object, name);
      // These are created when they are first needed.
      if (object instanceof Stream && name === "type") value = object.type.text;
      if (object instanceof Stream && name === "rare") value ??= new RareParts();
      if (object instanceof RareParts && name === "folded") value ??= {};
      if (object instanceof Stream && name === "log") value ??= new StreamLog();
      if (object instanceof StreamLog && name === "cold") value ??= new ColdRanges();
      if (object instanceof CursorSet && name === "deleted") value ??= new Map();
      // Only a replica that has applied an entry keeps the rest of it, such as a manifest, in memory.
      if (object instanceof StreamLog && name === "footprint") {
        value = object.footprint - object.textBytes();
      }
      if (object === state && name === "hotFootprint") {
        value = [...state.streams.values(), ...state.cold.pinned()]
          .reduce((bytes, { log }) => bytes - (log?.textBytes() ?? 0), state.hotFootprint);
      }
      const copied = copy(isUnordered(object, value) ? byName(value) : value);
      if (copied !== undefined) fields[name] = copied;
      if (typeof copied === "object" ? Object.keys(copied ?? {}).length > 0 : copied) {
        seen.add(`${className}.${name}`);
      }
    }
    const parts = privateParts(object, state);
    return parts === undefined ? fields : { ...fields, private: copy(parts) };
  };
  copy(state);
  return named;
}
