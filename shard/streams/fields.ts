import {
  bucket,
  type Field,
  flag,
  integer,
  list,
  nonNegative,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { bucketPolicy, type BucketView, retention, type StreamFacts } from "../../stream/mod.ts";

/** What is known about a stream. */
export const streamFacts: Field<StreamFacts> = record({
  incarnation: text,
  contentType: text,
  json: flag,
  tail: uint,
  earliest: uint,
  closed: flag,
  ttlSeconds: optional(uint),
  expiresAtMs: optional(integer),
  createdAtMs: uint,
  lastWriteAtMs: uint,
  gaps: optional(list(nonNegative)),
  streamSeq: optional(text),
  input: optional(text),
  inputOwner: optional(text),
  inputRecovery: optional(text),
  retention: optional(retention),
  origin: optional(record({ key: text, anchor: uint })),
  firstPosition: optional(uint),
  pendingSnapshot: optional(uint),
});

/** What a group knows about a bucket. */
export const bucketView: Field<BucketView> = record({
  bucket,
  phase: oneOf("open", "closed"),
  version: uint,
  streams: uint,
  listed: uint,
  bytes: uint,
  intent: optional(record({ action: oneOf("create", "delete", "end", "retain"), version: uint })),
  groups: optional(list(uint)),
  policy: optional(bucketPolicy),
  retention: optional(retention),
});
