import {
  type Field,
  flag,
  integer,
  list,
  nonNegative,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { retention, type StreamFacts } from "../../stream/mod.ts";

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
  retention: optional(retention),
  origin: optional(record({ key: text, anchor: uint })),
});
