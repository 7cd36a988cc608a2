import {
  amount,
  type Field,
  flag,
  integer,
  list,
  optional,
  record,
  text,
  whole,
} from "../stream/fields.ts";
import { retention, type StreamFacts } from "../stream/mod.ts";

/** What is known about a stream. */
export const streamFacts: Field<StreamFacts> = record({
  incarnation: text,
  contentType: text,
  json: flag,
  tail: whole,
  earliest: whole,
  closed: flag,
  ttlSeconds: optional(whole),
  expiresAtMs: optional(integer),
  createdAtMs: whole,
  lastWriteAtMs: whole,
  gaps: optional(list(amount)),
  streamSeq: optional(text),
  input: optional(text),
  retention: optional(retention),
  origin: optional(record({ key: text, anchor: whole })),
});
