/**
 * What shards and nodes tell each other about subscriptions.
 *
 * @module
 */

import {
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
import {
  DELIVERY_KINDS,
  LETTER_STATES,
  type LetterState,
  loss,
  type OfferedStream,
  type PendingEvents,
  type SubscriptionView,
} from "../../stream/mod.ts";

const settings: Field<SubscriptionView["settings"]> = record({
  digest: text,
  delivery: oneOf(...DELIVERY_KINDS),
  pattern: optional(text),
  url: optional(text),
  wakeStream: optional(key),
  leaseMs: uint,
  description: optional(text),
  origin: text,
  parallel: optional(record({
    concurrency: uint,
    maxAttempts: optional(uint),
    deadLetters: optional(key),
  })),
  past: optional(uint),
});

/** The wire format of a subscription. */
export const subscription: Field<SubscriptionView> = record({
  id: key,
  version: uint,
  revision: uint,
  settings,
  createdAtMs: uint,
  generation: uint,
  wakeId: text,
  phase: oneOf("idle", "waking", "held"),
  worker: text,
  untilMs: uint,
  failures: uint,
  retryMs: uint,
  problem: text,
  work: list(uint),
  groups: optional(list(uint)),
  workers: optional(uint),
  group: optional(uint),
  loss: optional(record(loss)),
  copyOf: optional(text),
  failingMs: optional(integer),
});

/** A stream that a subscription is linked to. */
export const offeredStream: Field<OfferedStream> = record({
  key,
  explicit: flag,
  acked: uint,
  tail: uint,
  incarnation: optional(text),
  attempt: optional(uint),
  lost: optional(uint),
  retry: optional(flag),
  replay: optional(flag),
  lineage: optional(
    list(record({ incarnation: text, shift: integer, minOffset: uint, endOffset: uint })),
  ),
  error: optional(text),
  lostLeases: optional(uint),
  recovery: optional(text),
  lacksBeginning: optional(flag),
});

/** A subscription's progress in one group. */
export const progress = {
  failing: optional(uint),
  givenUp: optional(uint),
  error: optional(text),
  messages: optional(uint),
  claimed: optional(uint),
  failingMs: optional(integer),
};

/** A subscription's pending events in one group, and the events that were given up on. */
export const pendingEvents: Field<PendingEvents> = record({
  id: key,
  streams: uint,
  waitedMs: uint,
  ...progress,
  heldUp: optional(record({ streams: uint, named: list(record({ key, offset: uint })) })),
});

/** The wire format of a dead letter's state. */
export const letterState: Field<LetterState> = oneOf(...LETTER_STATES);
