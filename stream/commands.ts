/**
 * The commands in a group's log. {@linkcode COMMANDS} defines their types, their encoding, and how
 * to check commands from other nodes.
 *
 * @module
 */

import {
  flushedRange,
  foldSettings,
  forkProof,
  inputStep,
  keys,
  lastLease,
  linkChange,
  objectName,
  parallel,
  phase,
  producer,
  repackedRange,
  reservation,
  retention,
  run,
  streamReturn,
  subscription,
} from "./command_parts.ts";
import {
  bucket,
  bytes,
  type Fields,
  flag,
  type Flat,
  inline,
  type InlineField,
  integer,
  key,
  list,
  messages,
  type ObjectOf,
  oneOf,
  optional,
  record,
  rest,
  text,
  uint,
} from "./codec/fields.ts";

export type * from "./command_parts.ts";
export {
  appendId,
  foldSettings,
  KEYS_PER_COMMAND_MAX,
  linkChange,
  retention,
} from "./command_parts.ts";

/** Command versions after 2, each with the number of its first command. */
const FIRST_OF_VERSION = [[6, 40], [5, 39], [4, 34], [3, 20]] as const;

/**
 * All commands with their numbers and fields. Both are part of existing journals: never reuse a
 * number or change the order of fields. Only add optional fields at the end.
 *
 * A flush can have thousands of ranges, which don't fit into a header. So some commands have `rows`
 * instead of a body.
 */
export const COMMANDS = {
  /** PUT (protocol §5.1), also for forks. */
  create: command(1, {
    key,
    /** As written by the client. Default: the source's type for a fork, or binary data. */
    contentType: optional(text),
    closed: flag,
    body: messages,
    ttlSeconds: optional(uint),
    expiresAtMs: optional(integer),
    fork: optional(record({
      source: key,
      /** As written by the client, see `gaps.ts`. Default: the tail of the source. */
      offset: optional(uint),
      /** Number of bytes or JSON messages after `offset`. */
      subOffset: uint,
      /** Required if the offsets are in an object, see `ColdState.proveFork`. */
      proof: optional(record(forkProof)),
    })),
    /** Set if the path of the fork belongs to another group. */
    reservation: optional(record(reservation)),
    /** Like in an append. Ignored before command version 2, like `streamSeq`. */
    producer: optional(record(producer)),
    streamSeq: optional(text),
    /**
     * The bucket's home has noted that this group can have streams of it: if the group doesn't know the
     * bucket yet, it does from now on. Counts from command version 6 on.
     */
    admission: optional(record({ group: uint, bucketVersion: uint })),
    /** Needs command version 6. */
    retention: optional(retention),
    /** Replaces an open stream if the producer is newer. Needs command version 7. */
    replaces: optional(flag),
  }),

  /** POST (protocol §5.2, §5.3). With an empty body and `closed`, only closes the stream. */
  append: command(2, {
    key,
    contentType: optional(text),
    closed: flag,
    body: messages,
    producer: optional(inline(producer)),
    streamSeq: optional(text),
    /** If-Match: the expected tail. */
    ifMatch: optional(uint),
    /** The expected incarnation. */
    incarnation: optional(text),
    /** Since command version 6. */
    input: optional(record(inputStep)),
  }),

  /** DELETE (protocol §5.4). */
  delete: command(3, { key, incarnation: optional(text) }),

  /** Extends the TTL of streams that were read. */
  touch: command(4, { keys }),

  /** Ends those of the streams that have expired at the time of the entry. */
  expire: command(5, { keys }),

  /** In the home group: creates or deletes a bucket. Returns its new version. */
  intend_bucket: command(6, {
    bucket,
    /**
     * `join` only lets the group have streams of a bucket that exists. `retain` sets the limits of
     * its streams, and needs command version 6.
     */
    action: oneOf("create", "delete", "join", "retain"),
    /** The group that is about to get a stream of the bucket. Counts from command version 6 on. */
    group: optional(uint),
    /** For `retain`: the limits to change. 0 removes one. */
    retention: optional(retention),
  }),

  /** In the groups of a bucket: changes its phase if `version` is higher than the current one. */
  set_bucket: command(7, {
    bucket,
    phase,
    version: uint,
    /** The limits of its streams. Need command version 6. */
    retention: optional(retention),
  }),

  /**
   * In the home group: all groups have applied the intent with this version. With the phase
   * `closed`, the bucket is deleted, and only its version is kept.
   */
  settle_bucket: command(8, { bucket, phase, version: uint }),

  /** In a fork's home group: reserves its path while it is created in the group `target`. */
  reserve: command(9, { key, target: uint, deadlineMs: integer }),

  /** In a fork's home group: the fork was created, and the reservation becomes a link to it. */
  link: command(10, { key, token: uint }),

  /** In a fork's home group: removes a reservation or link with this token, if there is one. */
  unlink: command(11, { key, token: uint }),

  /** In a fork's own group: the fork has ended, and its home group has removed the link. */
  forget_unlink: command(12, { key, token: uint }),

  /**
   * Replaces hot data with references to an object. Each range is only applied if it is at the
   * start of the stream's hot data. Nothing is applied if the object's number was already used or
   * condemned.
   */
  flush: command(13, { object: inline(objectName) }, { ranges: rest(record(flushedRange)) }),

  /**
   * Replaces references with references to another object. Each range is only applied if existing
   * ranges in `sources` cover it exactly. Nothing is applied if the object's number was already
   * used or condemned.
   */
  repack: command(14, { object: inline(objectName) }, {
    /** Numbers of the objects that must still contain the ranges. */
    sources: list(uint),
    ranges: rest(record(repackedRange)),
  }),

  /** Prevents new objects with these numbers, or with numbers below `below`. */
  condemn: command(15, { below: uint }, { numbers: rest(uint) }),

  /** Removes objects from the state that were deleted, if they are condemned and unused. */
  forget: command(16, {}, { numbers: rest(uint) }),

  /**
   * A part of an object, replicated before the object is used. Only if each node has its own store.
   * The parts come in order, and the first one uses up the number. Unless the object is published,
   * it will be deleted.
   */
  stage: command(17, {
    object: inline(objectName),
    /** Where the part starts in the object. */
    at: uint,
    body: bytes,
  }),

  /** Publishes a StreamSnapshot, which is a whole object, and trims the stream. */
  publish: command(18, {
    key,
    /** As written by the client, see `gaps.ts`. The snapshot replaces all data before it. */
    offset: uint,
    contentType: text,
    /** A new object, or one that was staged completely. */
    object: inline(objectName),
    /** Digest of the data, to recognize a repeated request. */
    digest: text,
    incarnation: optional(text),
    /** The incarnation in which the offset is the end of a message, according to the proposer. */
    provenIn: optional(text),
  }),

  /** All later entries follow the rules of this command version. */
  use_version: command(19, { version: uint }),

  /** In the home group: creates a subscription, or confirms that it exists as requested. */
  subscribe: command(20, {
    id: subscription,
    /** Digest of the client's settings. */
    digest: text,
    delivery: oneOf("webhook", "pull-wake"),
    pattern: optional(text),
    /** For webhooks. */
    url: optional(text),
    /** Stream for wake events. */
    wakeStream: optional(key),
    leaseMs: uint,
    description: optional(text),
    /** URL of this server for callbacks. */
    origin: text,
    /** Name of the token that has created it. Ignored before command version 5. */
    creator: optional(text),
    /** With several leases. Needs command version 6. */
    parallel: optional(record(parallel)),
    /** Includes existing messages since this group time, all with 0. Needs command version 6. */
    past: optional(uint),
  }, { links: rest(key) }),

  /** In the home group: adds or removes streams by name. */
  relink: command(
    21,
    {
      id: subscription,
      revision: optional(uint),
      /** Tells groups again whether these paths are linked. Counts from command version 6 on. */
      again: optional(flag),
    },
    { links: rest(record(linkChange)) },
  ),

  /** In the home group: deletes a subscription. */
  unsubscribe: command(22, { id: subscription, revision: optional(uint) }),

  /** In the home group: all groups that need this revision have it. */
  settle_subscription: command(23, {
    id: subscription,
    revision: uint,
    /** Those groups; absent if they are all. Counts from command version 6 on. */
    groups: optional(list(uint)),
  }),

  /** In the home group: a group has new events for subscriptions. */
  report_pending: command(24, { group: uint }, { runs: rest(record(run)) }),

  /** In the home group: a group has no more events, up to this run. */
  report_drained: command(25, { id: subscription, version: uint, group: uint, since: uint }),

  /** In the home group: changes which worker has the subscription. */
  lease: command(26, {
    id: subscription,
    action: oneOf("wake", "claim", "extend", "finish", "fail", "expire", "reach"),
    generation: uint,
    /** The current wake id, or the new one for `wake` and `claim`. */
    wakeId: text,
    worker: optional(text),
    /** For `fail`: how long to wait before the next delivery. */
    delayMs: optional(uint),
    /** For `fail`: the reason, in one line. */
    problem: optional(text),
    /** For `claim` with several leases: the worker's last one, which this one replaces. */
    last: optional(record(lastLease)),
  }),

  /** In the streams' groups: applies a revision of a subscription. */
  open_cursors: command(27, {
    id: subscription,
    version: uint,
    revision: uint,
    home: uint,
    pattern: optional(text),
    wakeStream: optional(key),
    parallel: optional(record(parallel)),
    /** For a new subscription that includes existing messages: since this group time. */
    past: optional(uint),
  }, {
    /** Streams that were added by name, if the group needs them. */
    links: rest(key),
  }),

  /** In the streams' groups: removes a subscription. */
  close_cursors: command(28, { id: subscription, revision: uint }),

  /** In the streams' groups: the home groups know about these runs. */
  mark_reported: command(29, {}, { runs: rest(record(run)) }),

  /** In the streams' groups: returns the streams with new events for a generation. */
  offer_streams: command(30, { id: subscription, version: uint, generation: uint, limit: uint }),

  /** In the streams' groups: a generation has processed events. Offsets are the client's. */
  ack: command(
    31,
    {
      id: subscription,
      version: uint,
      generation: uint,
      /** With several leases: gives the stream back. */
      end: optional(record(streamReturn)),
      /** With several leases: the worker begins to process the events. */
      begun: optional(flag),
      /** How many streams the generation has had before this one. Needs command version 8. */
      turn: optional(uint),
      /** The generation gets the next stream of this group. Needs command version 8. */
      next: optional(flag),
    },
    { acks: rest(record({ key, offset: uint })) },
  ),

  /**
   * In group 0: sets the cluster's signing keys, as JSON. Only applied if the version is still the
   * current one.
   */
  set_signing_keys: command(32, { version: uint, keys: text }),

  /** In the home groups: sends webhooks again, after a recovery or next to a copy. */
  resume: command(33, {
    /** The life of the other cluster, see `storage/cold/lives.ts`. Empty without one. */
    beside: text,
  }),

  /** Starts to fold a stream, or stops it without `settings`. The body is the module, if any. */
  fold: command(34, {
    key,
    incarnation: optional(text),
    settings: optional(record(foldSettings)),
    body: bytes,
  }),

  /** Like `fold`, for all streams of a bucket that have no own fold. */
  fold_bucket: command(35, {
    bucket,
    /** Version of the change. 0 in the home group, which decides on it. */
    version: uint,
    settings: optional(record(foldSettings)),
    body: bytes,
  }),

  /** In the home group: all groups have this version of the bucket's fold. */
  settle_fold: command(36, { bucket, version: uint }),

  store_state: command(37, {
    key,
    incarnation: text,
    fold: uint,
    /** Number of the StreamSnapshot that the fold started with, see `originOf()` in `folds/folds.ts`. */
    origin: uint,
    /** The state contains all messages before this position. */
    position: uint,
    object: inline(objectName),
    digest: text,
  }),

  fail_fold: command(38, {
    key,
    incarnation: text,
    fold: uint,
    origin: uint,
    /** Start of the message that it can't fold. */
    position: uint,
    reason: text,
    /** More details, in one line. */
    detail: text,
  }),

  /** In the streams' groups: applies a change to the streams of a subscription. */
  relink_cursors: command(39, {
    id: subscription,
    version: uint,
    /** The previous revision. Before command version 6, groups with another one reject this. */
    since: uint,
    revision: uint,
    /** For groups that don't know the subscription yet. Absent if it has a pattern: all groups do then. */
    home: optional(uint),
    wakeStream: optional(key),
    parallel: optional(record(parallel)),
    past: optional(uint),
  }, { links: rest(record(linkChange)) }),

  /**
   * In group 0: sets the table of nodes and groups, as text. Only applied if the version is still
   * the current one.
   */
  place: command(40, { version: uint }, { table: text }),

  /** In the streams' groups: ends the pause of streams whose next event has failed. */
  end_pauses: command(41, { id: subscription, version: uint }),

  /** In the streams' groups: skips an event that is in the stream for failures now. */
  give_up: command(42, {
    id: subscription,
    version: uint,
    key,
    incarnation: text,
    /** Positions where the event begins and ends. */
    from: uint,
    to: uint,
  }),

  /** Changes the limits of a stream. 0 removes one. */
  retain: command(43, { key, incarnation: optional(text), retention }),

  /** Deletes all data before `to`, the end of a message, from streams that have reached a limit. */
  trim: command(44, {}, { cuts: rest(record({ key, incarnation: text, to: uint })) }),

  /** In the home group: changes the settings of a subscription, if the revision is the current one. */
  configure: command(45, {
    id: subscription,
    revision: uint,
    digest: text,
    url: optional(text),
    leaseMs: uint,
    description: optional(text),
    parallel: optional(record(parallel)),
  }),

  /** In the streams' groups: finds existing messages for a new subscription, see `past.ts`. */
  backfill: command(46, { id: subscription, version: uint, mark: uint }),

  /** In the streams' groups: lets workers have events once more. Offsets are the client's. */
  retry: command(47, { id: subscription, version: uint }, {
    events: rest(record({ key, incarnation: text, from: uint, until: uint })),
  }),
};

/** The number and the encoding of a command. */
export interface CommandKind<H = unknown, R = unknown> {
  readonly number: number;
  /** The command version that has introduced it. */
  readonly since: number;
  readonly header: InlineField<H>;
  readonly rows: InlineField<R> | undefined;
}

function command<H extends Fields, R extends Fields = Record<never, never>>(
  number: number,
  header: H,
  rows?: R,
): CommandKind<ObjectOf<H>, ObjectOf<R>> {
  const since = FIRST_OF_VERSION.find(([, first]) => number >= first)?.[0] ?? 1;
  return { number, since, header: inline(header), rows: rows && inline(rows) };
}

type Kinds = typeof COMMANDS;

/** The type of a command, such as `CommandOf<"touch">`. */
export type CommandOf<T extends keyof Kinds> = Kinds[T] extends CommandKind<infer H, infer R>
  ? Flat<{ readonly type: T } & H & R>
  : never;

/** Any command in a group's log. */
export type Command = { [T in keyof Kinds]: CommandOf<T> }[keyof Kinds];

export type CreateStream = CommandOf<"create">;
export type AppendStream = CommandOf<"append">;
export type DeleteStream = CommandOf<"delete">;
export type RetainStream = CommandOf<"retain">;
export type StageObject = CommandOf<"stage">;
export type StoreState = CommandOf<"store_state">;
export type TrimStreams = CommandOf<"trim">;
export type PublishSnapshot = CommandOf<"publish">;

/** Whether another node may send this command. Doesn't check the body. */
export function isCommand(value: unknown): value is Command {
  if (typeof value !== "object" || value === null) return false;
  const { type } = value as { readonly type?: unknown };
  // Only leaders add `use_version`, to their own log.
  if (typeof type !== "string" || type === "use_version") return false;
  if (!Object.hasOwn(COMMANDS, type)) return false;
  const { header, rows }: CommandKind = COMMANDS[type as Command["type"]];
  return header.accepts(value) && (rows === undefined || rows.accepts(value));
}
