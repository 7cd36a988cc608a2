/**
 * Subscriptions in an export. Links and cursors come after the record that
 * they belong to. Cursors can only be applied once all streams are read.
 *
 * @module
 */

import type { ParallelSettings } from "../commands.ts";
import {
  type Item,
  type RecordOf,
  recordOf,
  type RecordReaders,
  recordsOf,
  type RowOf,
} from "../export/records.ts";
import type { GroupData } from "../group_data.ts";
import type { StreamKey } from "../types.ts";
import { addRisk, type Cursor, CursorSet, type Hold } from "./cursor_set.ts";
import type { OpenLetter } from "./letters.ts";
import { Pattern } from "./pattern.ts";
import { type Decision, type FailureState, Queue, type Retry } from "./queue.ts";
import type { CursorSavepoint } from "./savepoint.ts";
import { Subscription } from "./subscriptions.ts";

/** Yields the export records of all subscriptions and cursor sets. */
export function* subscriptionItems(
  { subscriptions, cursorSets }: GroupData,
  savepoint?: CursorSavepoint,
): Generator<Item, void, void> {
  const { keysVersion: version, keys, resumedAt, resumedBeside } = subscriptions;
  if (version > 0 || resumedAt > 0) {
    yield recordOf("keys", { version, keys, resumedAt, resumedBeside });
  }
  for (const subscription of subscriptions.all()) {
    yield recordOf("subscription", fieldsOf(subscription));
    yield* recordsOf("subscriptionLinks", {}, subscription.links);
    yield* recordsOf("leases", {}, subscription.leases.values());
    yield* recordsOf("groupLosses", {}, groupLossesOf(subscription));
  }
  for (const cursorSet of savepoint?.cursorSets() ?? cursorSets.all()) {
    const queue = cursorSet.queue && { ...cursorSet.queue, ...stored(cursorSet.queue.settings) };
    const begun = cursorSet.begun && [...cursorSet.begun];
    yield recordOf("cursorSet", { ...cursorSet, pattern: cursorSet.pattern?.text, queue, begun });
    yield* recordsOf("cursorSetLinks", {}, cursorSet.links);
    yield* recordsOf("cursors", {}, cursorsOf(cursorSet));
    yield* recordsOf("troubles", {}, troublesOf(cursorSet));
    yield* recordsOf("decisions", {}, decisionsOf(cursorSet));
    yield* recordsOf("deletedEvents", {}, deletedOf(cursorSet));
    yield* recordsOf("retries", {}, retriesOf(cursorSet));
    yield* recordsOf("failedEvents", {}, failedOf(cursorSet));
    yield* recordsOf("turns", {}, turnsOf(cursorSet));
    yield* recordsOf("openLetters", {}, openLettersOf(cursorSet));
    yield* recordsOf("adoptedLetters", {}, adoptedLettersOf(cursorSet));
    yield* recordsOf("discardedLetters", {}, cursorSet.queue?.letters.discarded ?? []);
    yield* recordsOf("risks", {}, risksOf(cursorSet));
    yield* recordsOf("holds", {}, holdsOf(cursorSet));
    yield* recordsOf("cutStreams", {}, cursorSet.cut ?? []);
    yield* recordsOf("retryFailures", {}, retryFailuresOf(cursorSet));
  }
  for (const [id, { revision, stampMs }] of cursorSets.gone()) {
    yield recordOf("closedCursorSet", { id, revision, stampMs });
  }
}

function fieldsOf(subscription: Subscription): RecordOf<"subscription"> {
  const { settings, work, over, groups } = subscription;
  const { pattern, url, wakeStream, description, creator, parallel, past } = settings;
  return {
    ...subscription,
    ...settings,
    ...{ pattern, url, wakeStream, description, creator, past },
    parallel: parallel && stored(parallel),
    work: [...work].flat(),
    over: [...over].flat(),
    groups: groups && [...groups],
  };
}

function stored({ concurrency, maxAttempts, deadLetters }: ParallelSettings) {
  return { concurrency, maxAttempts, deadLetters };
}

function* cursorsOf({ cursors }: CursorSet) {
  for (const [{ key }, cursor] of cursors) yield { key, ...cursor };
}

function* holdsOf({ held }: CursorSet): Iterable<RowOf<"holds">> {
  for (const [{ key }, hold] of held ?? []) yield { key, ...hold };
}

function* troublesOf({ queue }: CursorSet) {
  for (const [{ key }, trouble] of queue?.troubles ?? []) yield { key, ...trouble };
}

function* decisionsOf({ queue }: CursorSet) {
  for (const [{ key }, { decision }] of queue?.troubles ?? []) {
    if (decision !== undefined) yield { key, decision };
  }
}

function* deletedOf({ deleted = new Map() }: CursorSet) {
  for (const [{ key }, bytes] of deleted) yield { key, bytes };
}

function* retriesOf({ queue }: CursorSet) {
  for (const [{ key }, retries] of queue?.retries ?? []) {
    for (const retry of retries) yield { key, ...retry };
  }
}

function* failedOf({ queue }: CursorSet) {
  for (const [{ key }, ends] of queue?.failed ?? []) {
    for (const [to, count] of ends) for (let n = 0; n < count; n++) yield { key, to };
  }
}

function* turnsOf({ queue }: CursorSet) {
  for (const [generation, turn] of queue?.turns ?? []) yield { generation, turn };
}

function* openLettersOf({ queue }: CursorSet) {
  for (const [{ key }, letters] of queue?.letters.open ?? []) {
    for (
      const { from, to, sinceMs, isRetried, isReplay, place: { incarnation, offset } } of letters
        .values()
    ) {
      yield { key, from, to, sinceMs, isRetried, isReplay, incarnation, offset };
    }
  }
}

function* retryFailuresOf({ queue }: CursorSet) {
  for (const [{ to }, failure] of queue?.letters.failures ?? []) yield { to, ...failure };
}

function* adoptedLettersOf({ queue }: CursorSet) {
  for (const [{ key }, ends] of queue?.letters.adopted ?? []) {
    for (const to of ends) yield { key, to };
  }
}

function* risksOf({ atRisk }: CursorSet) {
  for (const [generation, risks] of atRisk ?? []) {
    for (const [key, risk] of risks) yield { generation, key, ...risk };
  }
}

function* groupLossesOf({ lostByGroup }: Subscription) {
  for (const [group, messages] of lostByGroup ?? []) yield { group, messages };
}

type OfSubscription = "keys" | "subscription" | "subscriptionLinks" | "leases" | "groupLosses";
type OfCursorSet =
  | "cursorSet"
  | "cursorSetLinks"
  | "cursors"
  | "troubles"
  | "decisions"
  | "deletedEvents"
  | "retries"
  | "failedEvents"
  | "turns"
  | "openLetters"
  | "adoptedLetters"
  | "discardedLetters"
  | "retryFailures"
  | "risks"
  | "cutStreams"
  | "holds"
  | "closedCursorSet";

/** Reads the export records of subscriptions and cursor sets. */
export class SubscriptionReader {
  readonly readers: Pick<RecordReaders, OfSubscription | OfCursorSet>;
  readonly #state: GroupData;
  readonly #cursors: [CursorSet, StreamKey, Cursor][] = [];
  readonly #holds: [CursorSet, StreamKey, Hold][] = [];
  readonly #troubles: [Queue | undefined, StreamKey, FailureState][] = [];
  readonly #decisions: [Queue | undefined, StreamKey, Decision][] = [];
  readonly #deleted: [CursorSet, StreamKey, number][] = [];
  readonly #retries: [Queue | undefined, StreamKey, Retry][] = [];
  readonly #failed: [Queue | undefined, StreamKey, number][] = [];
  readonly #letters: [Queue | undefined, StreamKey, OpenLetter][] = [];
  readonly #failures: [Queue | undefined, RowOf<"retryFailures">][] = [];
  readonly #adopted: [Queue | undefined, StreamKey, number][] = [];

  constructor(state: GroupData) {
    this.#state = state;
    const { subscriptions, cursorSets } = state;
    let subscription: Subscription | undefined;
    let cursorSet: CursorSet | undefined;
    this.readers = {
      keys({ version, ...rest }) {
        Object.assign(subscriptions, { keysVersion: version, ...rest });
      },
      subscription: (fields) => {
        subscription = subscriptionOf(fields);
        subscriptions.add(subscription);
      },
      subscriptionLinks: ({ rows }) => rows.forEach((key) => subscription?.links.add(key)),
      leases({ rows }) {
        for (const { ...lease } of rows) subscription?.leases.set(lease.generation, lease);
      },
      groupLosses({ rows }) {
        if (subscription === undefined) return;
        subscription.lostByGroup ??= new Map();
        for (const { group, messages } of rows) subscription.lostByGroup.set(group, messages);
      },
      cursorSet: (fields) => {
        cursorSet = cursorSetOf(fields);
        cursorSets.put(cursorSet);
      },
      cursorSetLinks({ rows }) {
        for (const key of rows) if (cursorSet !== undefined) cursorSets.link(cursorSet, key, true);
      },
      cursors: ({ rows }) => {
        for (const { key, position, claimedBy, offered, sinceMs } of rows) {
          const cursor = { position, claimedBy, offered, sinceMs };
          if (cursorSet !== undefined) this.#cursors.push([cursorSet, key, cursor]);
        }
      },
      holds: ({ rows }) => {
        for (const { key, ...hold } of rows) {
          if (cursorSet) this.#holds.push([cursorSet, key, hold]);
        }
      },
      troubles: ({ rows }) => {
        for (const { key, ...trouble } of rows) {
          this.#troubles.push([cursorSet?.queue, key, { ...trouble, decision: undefined }]);
        }
      },
      decisions: ({ rows }) => {
        for (const row of rows) this.#decisions.push([cursorSet?.queue, row.key, row.decision]);
      },
      deletedEvents: ({ rows }) => {
        for (const { key, bytes } of rows) {
          if (cursorSet !== undefined) this.#deleted.push([cursorSet, key, bytes]);
        }
      },
      cutStreams({ rows }) {
        for (const key of rows) if (cursorSet) (cursorSet.cut ??= new Set()).add(key);
      },
      retries: ({ rows }) => {
        for (const { key, ...retry } of rows) this.#retries.push([cursorSet?.queue, key, retry]);
      },
      failedEvents: ({ rows }) => {
        for (const { key, to } of rows) this.#failed.push([cursorSet?.queue, key, to]);
      },
      turns({ rows }) {
        for (const { generation, turn } of rows) cursorSet?.queue?.turns.set(generation, turn);
      },
      openLetters: ({ rows }) => {
        for (const { key, from, to, sinceMs, isRetried, isReplay, incarnation, offset } of rows) {
          const letter = { from, to, sinceMs, place: { incarnation, offset }, isRetried, isReplay };
          this.#letters.push([cursorSet?.queue, key, letter]);
        }
      },
      retryFailures: ({ rows }) => {
        for (const row of rows) this.#failures.push([cursorSet?.queue, row]);
      },
      adoptedLetters: ({ rows }) => {
        for (const { key, to } of rows) this.#adopted.push([cursorSet?.queue, key, to]);
      },
      discardedLetters({ rows }) {
        const letters = cursorSet?.queue?.letters;
        if (letters !== undefined) {
          letters.discarded = new Set([...letters.discarded ?? [], ...rows]);
        }
      },
      risks({ rows }) {
        for (const { generation, key, ...risk } of rows) {
          if (cursorSet !== undefined) addRisk(cursorSet, generation, key, risk);
        }
      },
      closedCursorSet: ({ id, revision, stampMs }) => cursorSets.remove(id, revision, stampMs),
    };
  }

  /**
   * Attaches the imported cursors, failures, retries and dead letters to their streams. Call
   * this after all streams have been read.
   */
  end(): void {
    const { streams, cursorSets } = this.#state;
    for (const [queue, key, trouble] of this.#troubles) {
      const stream = streams.get(key);
      if (stream !== undefined) queue?.troubles.set(stream, trouble);
    }
    for (const [queue, key, decision] of this.#decisions) {
      const stream = streams.get(key);
      const trouble = stream && queue?.troubles.get(stream);
      if (trouble !== undefined) trouble.decision = decision;
    }
    for (const [queue, key, retry] of this.#retries) {
      const stream = streams.get(key);
      if (stream !== undefined) queue?.addRetry(stream, retry);
    }
    for (const [queue, key, to] of this.#failed) {
      const stream = streams.get(key);
      if (stream !== undefined) queue?.giveUp(stream, to);
    }
    for (const [queue, key, letter] of this.#letters) {
      const stream = streams.get(key);
      if (stream !== undefined) queue?.letters.add(stream, letter);
    }
    for (const [queue, { key, to, error, atMs }] of this.#failures) {
      const stream = streams.get(key), letter = stream && queue?.letters.get(stream, to);
      if (stream && letter) queue?.letters.setFailure(letter, { key: stream.key, error, atMs });
    }
    for (const [queue, key, to] of this.#adopted) {
      const stream = streams.get(key);
      if (stream !== undefined) queue?.letters.adopt(stream, to);
    }
    for (const [cursorSet, key, cursor] of this.#cursors) {
      const stream = streams.get(key);
      if (stream === undefined) continue;
      cursorSet.cursors.set(stream, cursor);
      if (cursor.position < stream.tail) cursorSet.open++;
      if (cursor.claimedBy !== 0) cursorSet.queue?.claims.set(cursor.claimedBy, stream);
      else if (cursor.position < stream.tail || cursorSet.queue?.retries.has(stream)) {
        cursorSet.queue?.add(stream);
      }
    }
    // Requeue the paused streams in the order of their failures, because their pauses must end in
    // that order. They were added in the order of their cursors, which can differ.
    for (const { queue } of cursorSets.all()) {
      for (const [stream, { untilMs }] of queue?.troubles ?? []) {
        if (untilMs > 0 && queue?.dequeue(stream)) queue.add(stream);
      }
    }
    for (const [cursorSet, key, bytes] of this.#deleted) {
      const stream = streams.get(key);
      if (stream !== undefined) (cursorSet.deleted ??= new Map()).set(stream, bytes);
    }
    for (const [cursorSet, key, hold] of this.#holds) {
      const stream = streams.get(key);
      if (stream !== undefined) (cursorSet.held ??= new Map()).set(stream, hold);
    }
    cursorSets.restored();
  }
}

function subscriptionOf(fields: RecordOf<"subscription">): Subscription {
  const { id, version, createdAtMs, work, over, ...others } = fields;
  const { digest, delivery, pattern, url, wakeStream, leaseMs, description, origin, ...rest } =
    others;
  const { creator, groups, parallel, past, ...current } = rest;
  const settings = {
    ...{ digest, delivery, pattern, url, wakeStream, leaseMs, description, origin },
    ...(creator !== undefined && { creator }),
    ...(parallel !== undefined && { parallel }),
    ...(past !== undefined && { past }),
  };
  const subscription = new Subscription(id, version, settings, [], createdAtMs);
  for (const [backlogs, pairs] of [[subscription.work, work], [subscription.over, over]] as const) {
    for (let i = 0; i < pairs.length; i += 2) {
      backlogs.set(pairs[i] as number, pairs[i + 1] as number); // pairs
    }
  }
  if (parallel !== undefined) subscription.leases = new Map();
  return Object.assign(subscription, current, { groups: groups && new Set(groups) });
}

function cursorSetOf(
  { id, version, home, pattern, queue, begun, ...rest }: RecordOf<"cursorSet">,
): CursorSet {
  const cursorSet = Object.assign(new CursorSet(id, version, home), rest);
  if (pattern !== undefined) cursorSet.pattern = new Pattern(pattern);
  if (begun !== undefined) cursorSet.begun = new Set(begun);
  if (queue !== undefined) {
    const { givenUpElse, failingMs, ...settings } = queue;
    cursorSet.queue = Object.assign(new Queue(settings), { givenUpElse, failingMs });
  }
  return cursorSet;
}
