/**
 * Questions to a group: everything except commands and reads of a stream. Each question is one row
 * of {@linkcode QUESTIONS}. Shards and nodes forward all of them in the same way.
 *
 * @module
 */

import {
  type CommandResult,
  type Group,
  joinBody,
  type MaybePromise,
  type Unavailable,
  type VersionUse,
} from "../../group/mod.ts";
import { everyMember } from "../../raft/mod.ts";
import type {
  BucketView,
  Leftover,
  ListedStream,
  PathEntry,
  UnlinkErrand,
} from "../../stream/mod.ts";
import {
  appendId,
  decode,
  foldSettings,
  isPaused,
  leftovers,
  linkChange,
  linkedStreams,
  pendingIn,
  retention,
  storedAppend,
  viewOf,
} from "../../stream/mod.ts";
import {
  bucket,
  byteString,
  type Field,
  flag,
  integer,
  key,
  list,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { proposeAdmitted, type Proposer } from "../load/admission.ts";
import { groupOf } from "../assignment.ts";
import type { EarlyCommand } from "./early_bodies.ts";
import {
  foldedBucket,
  foldedBuckets,
  type FoldedState,
  foldedState,
  foldedStream,
  foldedStreams,
  type FoldQuestion,
  foldQuestion,
} from "./folds.ts";
import { streamFacts } from "./stream_facts.ts";
import { offeredStream, pendingEvents, progress, subscription } from "./subscriptions.ts";
import { backupFields, backupStep } from "../backups/group_backups.ts";
import { MEMBER_QUESTIONS } from "./member_questions.ts";
import { NODE_QUESTIONS } from "./node_questions.ts";
import { placeOf, serves } from "./own_replicas.ts";
import { type Question, toLeader } from "./question.ts";
import { REPLICA_QUESTIONS } from "./replica_questions.ts";
import type { RunningShard } from "../running_shard.ts";
import { encodeValue } from "./sent_values.ts";
import type { Shard } from "../shard.ts";
import { USAGE_PROTOCOL } from "./peers.ts";
import { type Report, totals, use } from "../load/usage.ts";

/** A part of a sorted list. */
export interface ListRange {
  readonly prefix: string;
  /** Exclusive; empty for the first page. */
  readonly after: string;
  readonly limit: number;
}

/** Work that a crash may have left unfinished. */
export interface Errands {
  /** Buckets that are being created or deleted. */
  readonly intents: readonly BucketView[];
  /** Paths that were reserved for forks until a time that has passed. */
  readonly reservations: readonly PathEntry[];
  /** Links to forks of this group that no longer exist. */
  readonly unlinks: readonly UnlinkErrand[];
  /** Subscriptions that have outlived their bucket. Older releases don't tell. */
  readonly leftovers?: readonly Leftover[] | undefined;
}

/** Most errands of each kind in a result. The rest follows next time. */
const ERRANDS_MAX = 1_000;

const NOT_HERE: Unavailable = { unavailable: "not_leader" };

const page: Field<ListRange> = record({ prefix: text, after: text, limit: uint });

const view: Field<BucketView> = record({
  bucket,
  phase: oneOf("open", "closed"),
  version: uint,
  streams: uint,
  listed: uint,
  bytes: optional(uint),
  intent: optional(record({ action: oneOf("create", "delete", "end", "retain"), version: uint })),
  groups: optional(list(uint)),
  retention: optional(retention),
});

const reservation: Field<PathEntry> = record({
  key,
  target: uint,
  token: uint,
  deadlineMs: integer,
  linked: flag,
});

const unlink: Field<UnlinkErrand> = record({ key, home: uint, token: uint });

const leftover: Field<Leftover> = record({ bucket, id: key, revision: uint });

/** All questions, by name. The names are part of the protocol between nodes. */
export const QUESTIONS = {
  /** Streams of a bucket, in byte order of their ids. */
  streams: toLeader(
    { bucket, page },
    list(record({ streamId: text, facts: streamFacts })),
    (group, { bucket, page: { prefix, after, limit } }) =>
      group.state.listStreams(bucket, prefix, after || undefined, limit)
        .map((stream) => dated(group, stream)),
  ),
  /** Buckets whose home is this group, in byte order. Older releases tell of all. */
  buckets: toLeader(
    { page },
    list(view),
    ({ state, id }, { page: { prefix, after, limit } }, { groupCount }) =>
      state.listBuckets(
        prefix,
        after || undefined,
        limit,
        (bucket) => groupOf(bucket, groupCount) === id,
      ),
  ),
  bucket: toLeader(
    { bucket },
    record({ view: optional(view) }),
    ({ state }, { bucket }) => ({ view: state.bucket(bucket) }),
  ),
  /**
   * A bucket in its home group, and the subscriptions that concern it: without links if they are
   * limited to it, otherwise with those of its streams that they name.
   */
  bucket_subscriptions: toLeader(
    { bucket },
    record({
      view: optional(view),
      subscriptions: list(record({ id: key, version: uint, revision: uint, links: list(key) })),
    }),
    ({ state }, { bucket }) => ({
      view: state.bucket(bucket),
      subscriptions: Array.from(
        state.cursorSets.ofBucket(bucket),
        ([{ id, version, revision }, links]) => ({ id, version, revision, links }),
      ),
    }),
  ),
  /** Unfinished work, or only links of forks that have ended. */
  errands: toLeader(
    { onlyUnlinks: optional(flag) },
    record({
      intents: list(view),
      reservations: list(reservation),
      unlinks: list(unlink),
      leftovers: optional(list(leftover)),
    }),
    ({ state, nowMs }, { onlyUnlinks = false }) => {
      const unlinks = state.pendingUnlinks().slice(0, ERRANDS_MAX);
      if (onlyUnlinks) return { intents: [], reservations: [], unlinks };
      return {
        intents: state.pendingIntents().slice(0, ERRANDS_MAX),
        reservations: state.pendingReservations(nowMs).slice(0, ERRANDS_MAX),
        unlinks,
        leftovers: leftovers(state).slice(0, ERRANDS_MAX),
      };
    },
  ),
  /** The link to the fork at a path whose home is another group. */
  link: toLeader(
    { key },
    record({ link: optional(record({ home: uint, token: uint })) }),
    ({ state }, { key }) => ({ link: state.linkOf(key) }),
  ),
  /**
   * A subscription, in its home group, and the streams that are linked to it by name; if `brief` is set,
   * only the last change of them, until all groups know of it.
   */
  subscription: toLeader(
    { id: key, brief: optional(flag) },
    record({
      subscription: optional(subscription),
      links: list(key),
      /** `Subscription.isSettled`, under the name that nodes of all releases know. */
      isSpread: optional(flag),
      change: optional(record({ since: uint, links: list(record(linkChange)) })),
      /** Whether groups only have to know what concerns them, as from command version 6 on. */
      isLocal: optional(flag),
    }),
    ({ state: { subscriptions, commandVersion }, time }, { id, brief = false }) => {
      const found = subscriptions.get(id);
      const links = brief ? [] : [...found?.links ?? []];
      const { isSettled, change } = found ?? {};
      const isLocal = commandVersion >= 6;
      const subscription = found && failingSince(time, viewOf(found));
      return { subscription, links, isSpread: isSettled, change, isLocal };
    },
  ),
  /**
   * All subscriptions whose home is this group, with dates instead of group time, and whether their
   * webhooks are held back: after a recovery, or `beside` the life of an older cluster.
   */
  subscriptions: toLeader(
    { beside: optional(text) },
    record({ isPaused: flag, isRecovered: flag, subscriptions: list(subscription) }),
    ({ state, time }, { beside }) => ({
      isPaused: isPaused(state, beside),
      isRecovered: isPaused(state, undefined),
      subscriptions: Array.from(state.subscriptions.all()).filter(({ isDeleted }) => !isDeleted)
        .map((found) => {
          const { untilMs, retryMs } = found;
          const view = failingSince(time, viewOf(found));
          return { ...view, untilMs: time.dateOf(untilMs), retryMs: time.dateOf(retryMs) };
        }),
    }),
  ),
  /**
   * Subscriptions with new events in this group: in how many streams, and since when. Also those that
   * have given up events.
   */
  pending: toLeader(
    {},
    record({ watches: list(pendingEvents) }),
    ({ state, nowMs, time }) => ({
      watches: pendingIn(state, nowMs).map((one) => failingSince(time, one)),
    }),
  ),
  /** What a group knows of the streams of a subscription. */
  linked: toLeader(
    { id: key, limit: uint, prefix: optional(text) },
    record({
      open: uint,
      streams: list(offeredStream),
      backlog: optional(uint),
      ...progress,
    }),
    ({ state, time }, { id, limit, prefix }) =>
      failingSince(time, linkedStreams(state, id, limit, prefix)),
  ),
  /** Subscriptions that name a path, as far as this group knows. */
  naming: toLeader(
    { key },
    record({ ids: list(key) }),
    ({ state: { cursorSets } }, { key }) => ({ ids: cursorSets.naming(key).map(({ id }) => id) }),
  ),
  /** The cluster's signing keys, in group 0. */
  keys: toLeader(
    {},
    record({ version: uint, keys: text }),
    ({ state: { subscriptions } }) => ({
      version: subscriptions.keysVersion,
      keys: subscriptions.keys,
    }),
  ),
  ...MEMBER_QUESTIONS,
  /**
   * Who needs a large body before its command, or the result of an append that the stream has
   * already. Refuses an append if there is no room for it.
   */
  large_body: toLeader(
    { append: optional(record(appendId)) },
    record({
      voters: list(text),
      leader: text,
      facts: optional(streamFacts),
      producer: optional(record({ epoch: uint, seq: uint })),
    }),
    (group, { append }, shard) => {
      const { state, member, core: { membership } } = group;
      const stored = append && storedAppend(state, append);
      // Other commands have limits of their own.
      const refusal = append === undefined || stored !== undefined
        ? undefined
        : shard.refusal(group.id) ?? shard.cold?.refusal(group);
      if (refusal !== undefined) return refusal;
      const voters = [...everyMember({ ...membership, learners: [] })];
      return { voters, leader: member, facts: stored?.facts, producer: stored?.producer };
    },
  ),
  /** Proposes a command whose body has arrived before it. */
  propose_early: {
    sent: {
      fields: record({ head: byteString, node: uint, id: uint, heldBy: list(text) }),
      result: { accepts: () => true },
    },
    changes: true,
    handle: ({ shard }: RunningShard, group: number, early: EarlyCommand): Promise<CommandResult> =>
      new Promise((resolve) => proposeEarly(shard, group, early, resolve)),
  },
  /** Reports to group 0 what senders have used on a shard. */
  usage: {
    sent: { fields: record({ from: text, uses: list(use) }), result: totals },
    since: USAGE_PROTOCOL,
    async handle({ shard, usage }: RunningShard, id: number, report: Report) {
      const group = shard.group(id);
      return await group.lead() ?? usage.add(report, group.core.term);
    },
  },
  /** The leader's group time. */
  time: toLeader({}, record({ nowMs: uint }), ({ nowMs }) => ({ nowMs })),
  /**
   * The command version that the group uses, and members that don't support `version`. If `begins` is
   * set and all support it, the group uses it from now on.
   */
  command_version: {
    sent: {
      fields: record({ version: uint, begins: flag }),
      result: record({ used: uint, outdated: list(text) }),
    },
    async handle(
      { shard }: RunningShard,
      id: number,
      { version, begins }: { version: number; begins: boolean },
    ): Promise<VersionUse | Unavailable> {
      const group = shard.group(id);
      return await group.lead() ?? await group.versions.use(version, begins, group);
    },
  },
  /** How far the fold of a stream is, and its state. */
  state: {
    sent: { fields: record(foldQuestion), result: record(foldedState) },
    async handle(
      running: RunningShard,
      id: number,
      question: FoldQuestion,
    ): Promise<FoldedState | Unavailable> {
      const group = running.shard.group(id);
      return await group.lead() ?? await running.stateOf(group, question);
    },
  },
  /** The fold of a bucket, in its home group; its version and module only if `whole` is set. */
  bucket_fold: toLeader(
    { bucket, whole: optional(flag) },
    record({
      settings: optional(record(foldSettings)),
      version: optional(uint),
      module: optional(byteString),
    }),
    ({ state: { folds } }, { bucket, whole = false }) => {
      const { settings, version } = folds.buckets.get(bucket) ?? {};
      if (settings === undefined || !whole) return { settings };
      return { settings, version, module: folds.modules.get(settings.fold)?.bytes };
    },
  ),
  /** Folds of buckets whose home is this group, of streams, and those that failed. */
  folds: toLeader(
    { limit: uint },
    record({ buckets: list(foldedBucket), streams: list(foldedStream) }),
    ({ id, state: { folds } }, { limit }, { groupCount }) => ({
      buckets: foldedBuckets(folds, (bucket) => groupOf(bucket, groupCount) === id),
      streams: foldedStreams(folds, limit),
    }),
  ),
  /** A name for a new object. */
  object: toLeader(
    {},
    record({ number: uint, term: uint }),
    (group, _, { numbers }) => numbers.allocate(group),
  ),

  /** Saves the group's state for a backup. Ask again until it is done. */
  back_up: toLeader(
    backupFields,
    record({ step: optional(backupStep) }),
    (group, fields, { backups }) => ({ step: backups?.step(group, fields) }),
  ),

  ...REPLICA_QUESTIONS,
  /** Whether this node has a replica of the group that can answer, and who leads it. */
  place: {
    by: "node",
    sent: {
      fields: record({}),
      result: record({
        serves: flag,
        leads: flag,
        leader: optional(text),
        zone: optional(text),
      }),
    },
    handle: ({ shard, zone }: RunningShard, group: number, _fields: object) =>
      placeOf(shard, group, zone),
  },
  /** Another node's question to any replica. The result is sent back. */
  here: {
    handle(
      running: RunningShard,
      group: number,
      { question, fields }: { question: string; fields: unknown },
    ): MaybePromise<Uint8Array> {
      const row = questionOf(question);
      if (row === undefined || !serves(running.shard, group)) return encodeValue(NOT_HERE);
      const pack = row.sent?.pack ?? ((result: unknown) => result);
      const result = row.handle(running, group, fields);
      if (!(result instanceof Promise)) return encodeValue(pack(result));
      return result.then((result) => encodeValue(pack(result)));
    },
  },
  ...NODE_QUESTIONS,
} as const;

type Questions = typeof QUESTIONS;

/** The name of a question. */
export type QuestionName = keyof Questions;

/** The fields of a question. */
export type FieldsOf<Q extends QuestionName> = Parameters<Questions[Q]["handle"]>[2];

/** The result of a question, unless nobody can answer it. */
export type ResultOf<Q extends QuestionName> = Exclude<
  Awaited<ReturnType<Questions[Q]["handle"]>>,
  Unavailable
>;

/** The row of a question. Only the row itself knows its types. */
export function questionOf(name: string): Question<unknown, unknown> | undefined {
  return Object.hasOwn(QUESTIONS, name)
    ? QUESTIONS[name as QuestionName] as unknown as Question<unknown, unknown>
    : undefined;
}

/** Says since when something fails, as a date. */
function failingSince<T extends { readonly failingMs?: number | undefined }>(
  time: Group["time"],
  found: T,
): T {
  const { failingMs } = found;
  return failingMs === undefined ? found : { ...found, failingMs: time.dateOf(failingMs) };
}

/** Replaces group time by dates for people, because group time can be ahead of them. */
function dated({ time }: Group, { streamId, facts }: ListedStream): ListedStream {
  const createdAtMs = time.dateOf(facts.createdAtMs);
  const lastWriteAtMs = time.dateOf(facts.lastWriteAtMs);
  return { streamId, facts: { ...facts, createdAtMs, lastWriteAtMs } };
}

/** Proposes a command whose body has arrived before it. */
function proposeEarly(
  shard: Shard,
  group: number,
  { head, node, id, heldBy }: EarlyCommand,
  done: (result: CommandResult) => void,
): void {
  const body = shard.owns(group) ? shard.bodies?.use(node, id) : undefined;
  // The sender still has everything, and can send it again.
  if (body === undefined) return done({ unavailable: "not_leader" });
  const { slab, start, end } = joinBody(head, body).space;
  const { command } = decode(slab, start, end);
  const sharedBody = { ...body, heldBy: new Set(heldBy) };
  const groups: Proposer = {
    propose: (group, command, done) => shard.propose(group, command, done, sharedBody),
  };
  proposeAdmitted(groups, shard.admission, group, command, done);
}
