/**
 * What shards and nodes tell each other about subscriptions.
 *
 * @module
 */

import {
  among,
  type Field,
  flag,
  integer,
  key,
  list,
  optional,
  record,
  text,
  whole,
} from "../stream/fields.ts";
import type { OfferedStream, PendingEvents, SubscriptionView } from "../stream/mod.ts";

const settings: Field<SubscriptionView["settings"]> = record({
  digest: text,
  delivery: among("webhook", "pull-wake"),
  pattern: optional(text),
  url: optional(text),
  wakeStream: optional(key),
  leaseMs: whole,
  description: optional(text),
  origin: text,
  parallel: optional(record({
    concurrency: whole,
    maxAttempts: optional(whole),
    deadLetters: optional(key),
  })),
  past: optional(whole),
});

/** A subscription, as others learn of it. */
export const subscription: Field<SubscriptionView> = record({
  id: key,
  version: whole,
  revision: whole,
  settings,
  createdAtMs: whole,
  generation: whole,
  wakeId: text,
  phase: among("idle", "waking", "held"),
  worker: text,
  untilMs: whole,
  failures: whole,
  retryMs: whole,
  problem: text,
  work: list(whole),
  groups: optional(list(whole)),
  workers: optional(whole),
  group: optional(whole),
  failingMs: optional(integer),
});

/** A stream that a subscription is linked to. */
export const offeredStream: Field<OfferedStream> = record({
  key,
  explicit: flag,
  acked: whole,
  tail: whole,
  incarnation: optional(text),
  attempt: optional(whole),
  lost: optional(whole),
  retry: optional(flag),
  error: optional(text),
});

/** How the events of a subscription in a group are. Older releases leave out the last three. */
export const progress = {
  failing: optional(whole),
  givenUp: optional(whole),
  error: optional(text),
  messages: optional(whole),
  claimed: optional(whole),
  failingMs: optional(integer),
};

/** What a group knows of the new events of a subscription, and of those that were given up. */
export const pendingEvents: Field<PendingEvents> = record({
  id: key,
  streams: whole,
  waitedMs: whole,
  ...progress,
});
