import {
  headOf,
  joinSlices,
  type MaybePromise,
  type RangeReadBroken,
  type RangeReadRequest,
  type RangeReadResult,
  type ReadRequest,
  type ReadResult,
  type Stretch,
} from "../../group/mod.ts";
import {
  byteString,
  type Field,
  flag,
  key,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { type ReadFrom, type ReadPlan, sliceOf } from "../../stream/mod.ts";
import type { PlannedStretch } from "../cold/stretch_reads.ts";
import {
  bytesOfNumbers,
  coldReadField,
  countField,
  numbersIn,
  packColdRead,
  packStretch,
  packTimes,
  type SentColdRead,
  type SentStretch,
  soughtField,
  stretchField,
  unpackColdRead,
  unpackStretch,
  unpackTimes,
} from "../cold/plan_codec.ts";
import { objectName } from "../cold/questions.ts";
import { type Question, toAnyReplica, type Validator } from "../rpc/question.ts";
import { streamFacts } from "./fields.ts";

/** Most bytes of a stream that another node gets at once. It reads the rest later. */
export const SENT_BYTES_MAX = 8 << 20;

function either(...checks: readonly Validator[]): Validator {
  return { accepts: (value) => checks.some((check) => check.accepts(value)) };
}

const nothing: Validator = { accepts: (value) => value === undefined };
const refused = record({ refused: text, facts: optional(streamFacts) });
const moved = record({ ok: text, target: uint, token: uint, linked: flag });
const snapshot = { offset: uint, contentType: text };

const from: Field<ReadFrom> = {
  ...uint as Field<never>,
  accepts: (value) => value === "start" || value === "now" || uint.accepts(value),
};

const readRequest = {
  key,
  from,
  isOffset: optional(flag),
  last: optional(record({
    messages: uint,
    bytesMax: optional(uint),
    goesOn: optional(flag),
    counted: optional(countField),
  })),
  since: optional(record({ ms: uint, isAgo: optional(flag), sought: optional(soughtField) })),
  maxBytes: uint,
  incarnation: optional(text),
  input: optional(key),
  midMessage: optional(flag),
  omitBytes: optional(flag),
  refuseIfCompacted: optional(flag),
  touch: flag,
  skipColdFetch: optional(flag),
  wantsCheckpoint: optional(flag),
};

const streamSnapshot = record({
  ...snapshot,
  number: uint,
  term: uint,
  length: uint,
  digest: text,
});

const plan = record({
  facts: streamFacts,
  from: uint,
  next: uint,
  messageEnd: optional(uint),
  upToDate: flag,
  snapshot: optional(streamSnapshot),
  checkpoint: optional(streamSnapshot),
  bytes: byteString,
  cold: optional(coldReadField),
});

/** A plan with its bytes, as nodes send it to each other. */
type SentPlan =
  & { readonly bytes: Uint8Array; readonly cold?: SentColdRead }
  & Omit<ReadPlan, "slices" | "cold">;

/** Reads and range reads. Any replica can serve them, so a node without one asks another. */
export const READ_QUESTIONS = {
  /** Reads one stream for another node. */
  read: {
    by: "replica",
    sent: {
      fields: record(readRequest),
      wireNames: [
        ["midMessage", "within"],
        ["omitBytes", "measures"],
        ["refuseIfCompacted", "compacts"],
        ["skipColdFetch", "refers"],
      ],
      result: either(record({ plan }), refused, moved),
      pack(result: ReadResult): unknown {
        if (!("plan" in result)) return result;
        const { slices, cold } = result.plan, bytes = joinSlices(slices);
        return { plan: { ...headOf(result.plan), bytes, cold: cold && packColdRead(cold) } };
      },
      unpack(sent: unknown): ReadResult {
        if (!("plan" in (sent as object))) return sent as ReadResult;
        const { bytes, cold, ...plan } = (sent as { plan: SentPlan }).plan;
        const slices = bytes.length === 0 ? [] : [sliceOf(bytes)];
        return { plan: { ...plan, slices, ...cold && { cold: unpackColdRead(cold) } } };
      },
    },
    handle: ({ shard }, group, request) => {
      const maxBytes = Math.min(request.maxBytes, SENT_BYTES_MAX);
      return shard.read(group, { ...request, maxBytes });
    },
  } satisfies Question<ReadRequest, ReadResult>,
  /** Begins a range read. The caller must end it. */
  begin_bootstrap: toAnyReplica(
    {
      key,
      incarnation: optional(text),
      part: optional(record({ from: uint, to: uint })),
      touch: flag,
    },
    either(
      record({
        bootstrap: record({
          session: uint,
          facts: streamFacts,
          snapshot: optional(record({ ...snapshot, object: objectName })),
        }),
      }),
      refused,
      moved,
    ),
    (group, request: RangeReadRequest): MaybePromise<RangeReadResult> =>
      group.beginRangeRead(request),
  ),
  /** The next stretch of a range read. Wait for it before you ask again. */
  next_stretch: {
    by: "replica",
    sent: {
      fields: record({ session: uint }),
      result: either(
        record({ bytes: byteString, ends: byteString, times: byteString, isLast: flag }),
        record({ broken: text }),
      ),
      pack(result: Stretch | RangeReadBroken): unknown {
        if (!("ends" in result)) return result;
        const { ends, times } = result;
        return { ...result, ends: bytesOfNumbers(ends), times: packTimes(times) };
      },
      unpack(sent: unknown): Stretch | RangeReadBroken {
        const result = sent as RangeReadBroken | {
          ends: Uint8Array;
          times: Uint8Array;
          bytes: Uint8Array;
          isLast: boolean;
        };
        if (!("ends" in result)) return result;
        const { ends, times } = result;
        return { ...result, ends: numbersIn(ends), times: unpackTimes(times) };
      },
    },
    handle: ({ shard }, group, { session }) => shard.stretches.next(shard.group(group), session),
  } satisfies Question<{ session: number }, Stretch | RangeReadBroken>,
  /** Where the next stretch of a range read is stored, for a node that reads the objects itself. */
  plan_stretch: {
    by: "replica",
    sent: {
      fields: record({ session: uint }),
      result: either(stretchField, record({ broken: text })),
      pack: (result: PlannedStretch | RangeReadBroken): unknown =>
        "broken" in result ? result : packStretch(result),
      unpack: (sent: unknown): PlannedStretch | RangeReadBroken =>
        "broken" in (sent as object) ? sent as RangeReadBroken : unpackStretch(sent as SentStretch),
    },
    handle: ({ shard }, group, { session }) => shard.stretches.plan(shard.group(group), session),
  } satisfies Question<{ session: number }, PlannedStretch | RangeReadBroken>,
  /** Tells the replica that the client is still reading, so that the range read goes on. */
  renew_bootstrap: toAnyReplica(
    { session: uint },
    nothing,
    ({ rangeReads }, { session }, shard) => rangeReads.renew(session, shard.nowMs),
  ),
  /** Ends a range read, so that the group no longer keeps data for it. */
  end_bootstrap: toAnyReplica(
    { session: uint },
    nothing,
    ({ rangeReads }, { session }) => rangeReads.end(session),
  ),
} as const;
