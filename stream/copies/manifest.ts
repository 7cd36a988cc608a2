/**
 * What a `copy_step` does besides appending messages. It is too large for a header, so it is the first
 * message of the body, as JSON. Field names are part of existing journals. `CopyStep` in
 * `protocol/copy_state.ts` documents them.
 *
 * @module
 */

import {
  type Field,
  flag,
  integer,
  key,
  list,
  type ObjectOf,
  optional,
  record,
  text,
  uint,
} from "../codec/fields.ts";
import type { Body } from "../types.ts";

/**
 * Maximum number of segments in a copy's lineage (see `lineage.ts`). Each failover, restore and
 * recovery of the stream can add one.
 */
const SEGMENTS_MAX = 1_024;
/**
 * Maximum length of each list (producers, inputs, scheduled messages) in one `copy_step`. The limit
 * is needed because a command is applied without yielding to the event loop.
 */
const ROWS_MAX = 10_000;

const producer = record({ id: text, epoch: uint, seq: uint });
const segment = record({ incarnation: text, shift: uint, to: uint, recovery: optional(text) });
const input = record({
  input: key,
  position: text,
  owner: optional(text),
  recovery: optional(text),
});
const messageId = { at_ms: uint, index: uint };
const letter = {
  from: uint,
  to: uint,
  retried: flag,
  replay: flag,
  incarnation: text,
  offset: uint,
};

export type CopiedCursor = ObjectOf<typeof cursor>;
const cursor = {
  subscription: key,
  position: uint,
  letters: list(record(letter)),
  adopted: list(uint),
  exact: optional(flag),
  skips_snapshot: optional(flag),
};

export type Publication = ObjectOf<typeof publication>;
const publication = {
  replaces: optional(
    record({ incarnation: text, tail: uint, written_ms: uint, fingerprint: optional(text) }),
  ),
  ttl: optional(uint),
  has_default_ttl: optional(flag),
  expires_ms: optional(integer),
  max_age: optional(uint),
  max_bytes: optional(uint),
};

export type Manifest = ObjectOf<typeof manifest>;
const manifest = {
  incarnation: text,
  revision: uint,
  tail: uint,
  written_ms: optional(uint),
  progress: text,
  note: text,
  times: optional(list(uint)),
  lineage: optional(list(segment, SEGMENTS_MAX)),
  seq: optional(text),
  closed: optional(flag),
  closed_by: optional(producer),
  producers: optional(list(producer, ROWS_MAX)),
  inputs: optional(list(input, ROWS_MAX)),
  cancelled: optional(list(record(messageId))),
  scheduled: optional(list(
    record({
      ...messageId,
      key: optional(text),
      sender: optional(text),
      /**
       * In the Raft log, this field holds `WaitingMessage.data`: the message lengths followed by
       * the data. `lengths_bytes` is the size of the lengths.
       */
      body: text,
      lengths_bytes: optional(uint),
    }),
    ROWS_MAX,
  )),
  cursors: optional(list(record(cursor))),
  shared: optional(flag),
  live: optional(flag),
  wakes: optional(flag),
  publish: optional(record(publication)),
  extends: optional(
    record({ incarnation: text, revision: uint, tail: uint, written_ms: optional(uint) }),
  ),
  splice: optional(flag),
};
const MANIFEST: Field<Manifest> = record(manifest);

/** Whether a value has the fields of a manifest. */
export function isManifest(value: unknown): value is Manifest {
  return MANIFEST.accepts(value);
}

/** Encodes a manifest and messages as the body of a `copy_step` command. */
export function packStep(manifest: Manifest, messages: Body | undefined): Body {
  const json = new TextEncoder().encode(JSON.stringify(manifest));
  const { slab, start = 0, end = 0 } = messages?.data ?? {};
  const bytes = new Uint8Array(json.length + end - start);
  bytes.set(json);
  bytes.set(slab?.bytes.subarray(start, end) ?? [], json.length);
  const data = { slab: { bytes }, start: 0, end: bytes.length };
  return messages
    ? { data, lengths: [json.length, ...messages.lengths ?? [end - start]] }
    : { data };
}

/** Splits the body of a `copy_step` command into its manifest and its messages. */
export function unpackStep({ data, lengths }: Body): [Manifest, Required<Body>] {
  const start = data.start + (lengths?.[0] ?? data.end - data.start);
  const json = new TextDecoder().decode(data.slab.bytes.subarray(data.start, start));
  return [JSON.parse(json), { data: { ...data, start }, lengths: lengths?.slice(1) ?? [] }];
}
