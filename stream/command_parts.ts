/**
 * Objects in commands, with the fields of their encoding. Some occur in several commands.
 *
 * @module
 */

import {
  flag,
  integer,
  key,
  list,
  type ObjectOf,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "./codec/fields.ts";

/** Maximum number of keys in a `touch` or `expire`, so that the header isn't too large. */
export const KEYS_PER_COMMAND_MAX = 60;

export const keys = list(key, KEYS_PER_COMMAND_MAX);

/** Whether streams can be created in a bucket. Its home group decides this for all groups. */
export type BucketPhase = "open" | "closed";
export const phase = oneOf<BucketPhase>("open", "closed");

/** The idempotent producer of an append (protocol §5.2.1). */
export type ProducerStamp = ObjectOf<typeof producer>;
export const producer = { id: text, epoch: uint, seq: uint };

/** An append answers the events of another stream, see `write/inputs.ts`. */
export type InputStep = ObjectOf<typeof inputStep>;
export const inputStep = {
  input: key,
  /** The position that the stream must have for this input. */
  from: text,
  to: text,
};

/** What identifies an append, without its body. */
export type AppendId = ObjectOf<typeof appendId>;
export const appendId = {
  key,
  closed: flag,
  producer: optional(record(producer)),
  incarnation: optional(text),
  input: optional(record(inputStep)),
};

/**
 * Says what the proposer of a fork has found in a cold range: `anchor` is the end of a message
 * where this is required, and the fork ends at `end`. Valid as long as the source's incarnation
 * exists.
 */
export type ForkProof = ObjectOf<typeof forkProof>;
export const forkProof = { incarnation: text, anchor: uint, end: uint };

/**
 * Proof that a fork's path is reserved in its home group.
 *
 * If a create has the outcome `moved`, it is sent again to the group of the fork, with the home and
 * token of the link and the deadline 0. There it either finds the same fork or fails with
 * `fork_too_late`. It never creates a stream in a group that its path doesn't belong to.
 */
export type Reservation = ObjectOf<typeof reservation>;
export const reservation = {
  /** The group with the reservation. */
  home: uint,
  /** Index of the log entry with the reservation. */
  token: uint,
  /** Deadline for creating the fork, in ms of group time in the source's group. */
  deadlineMs: integer,
};

/** The name of an object. */
export type ObjectName = ObjectOf<typeof objectName>;
export const objectName = {
  /** Unique in the group, starting with 1. */
  number: uint,
  /** A random number, because two leaders can use the same `number`. */
  term: uint,
  /** Size in bytes. */
  length: uint,
};

/** A part of a stream that moves to an object. */
export type FlushedRange = ObjectOf<typeof flushedRange>;
export const flushedRange = {
  key,
  incarnation: text,
  /** The first hot byte. */
  from: uint,
  /** The end of a message. */
  to: uint,
  /** Where the packed range starts in the object. */
  at: uint,
};

/** A part of a stream that moves from objects to another one. */
export type RepackedRange = ObjectOf<typeof repackedRange>;
export const repackedRange = {
  ...flushedRange,
  /** Size of the message lengths at its start. */
  rowBytes: uint,
};

/** How much is kept of a stream, or of each stream in a bucket. */
export type Retention = ObjectOf<typeof retentionFields>;
const retentionFields = {
  /** Older messages are deleted. */
  maxAgeSeconds: optional(uint),
  /** If there are more bytes of messages, the oldest ones are deleted. */
  maxBytes: optional(uint),
};
export const retention = record(retentionFields);

/** `bucket/id`. The bucket is empty for a subscription of all buckets. */
export const subscription = key;

/** New events of a group for a subscription, see `subscriptions/cursor_table.ts`. */
export type WorkRun = ObjectOf<typeof run>;
export const run = { id: subscription, version: uint, since: uint };

/** A stream that was added to a subscription by name, or removed. */
export type LinkChange = ObjectOf<typeof linkChange>;
export const linkChange = { key, linked: flag };

/** How a subscription gives streams to several workers at a time, see `subscriptions/queue.ts`. */
export type ParallelSettings = ObjectOf<typeof parallel>;
export const parallel = {
  /** Maximum number of workers. */
  concurrency: uint,
  /** An event is given up after so many failures. Absent if it's tried for ever. */
  maxAttempts: optional(uint),
  /** Stream for events that were given up. */
  deadLetters: optional(key),
};

/** The last lease of a worker that asks for another stream. */
export type LastLease = ObjectOf<typeof lastLease>;
export const lastLease = {
  generation: uint,
  group: uint,
  /** The run of that group if it has streams for further workers, and the one that has ended there. */
  run: optional(uint),
  over: optional(uint),
  /** Whether the group had no stream for it. */
  unused: optional(flag),
};

/** How a worker gives a stream back. */
export type StreamReturn = ObjectOf<typeof streamReturn>;
export const streamReturn = {
  /** `failed`: its next event can't be processed. `expired`: its lease has ended. */
  as: oneOf("done", "failed", "expired"),
  error: optional(text),
  /** Offset of the end of the failed event, if known. */
  until: optional(uint),
};

/** How to fold a stream into a state, see `folds/folds.ts`. */
export type FoldSettings = ObjectOf<typeof foldSettings>;
export const foldSettings = {
  /** The name of a built-in fold, or the digest of a module. */
  fold: text,
  contentType: text,
  /** Which streams it supports. */
  takes: oneOf("json", "bytes", "all"),
  /** The state is stored after this many bytes of new messages. */
  storeEvery: uint,
  /** Whether to publish the state as a StreamSnapshot, which trims the stream. */
  trims: flag,
};
