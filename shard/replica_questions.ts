import {
  type BootstrapAnswer,
  type BootstrapBroken,
  type BootstrapRequest,
  type BootstrapStretch,
  type Eventually,
  type Group,
  joinSlices,
  type ReadAnswer,
  type ReadRequest,
  type Unavailable,
} from "../group/mod.ts";
import {
  byteString,
  type Field,
  type Fields,
  flag,
  key,
  type ObjectOf,
  optional,
  record,
  text,
  whole,
} from "../stream/fields.ts";
import { type ReadFrom, type ReadPlan, sliceOf } from "../stream/mod.ts";
import type { PlannedStretch } from "./cold/bootstrap_reads.ts";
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
} from "./cold/plan_codec.ts";
import type { Check, Question } from "./question.ts";
import type { Shard } from "./shard.ts";
import { streamFacts } from "./stream_facts.ts";

/** Most bytes of a stream that another node gets at once. It reads the rest later. */
export const SENT_BYTES_MAX = 8 << 20;

function toAnyReplica<F extends Fields, A>(
  fields: F,
  answer: Check,
  reply: (group: Group, fields: ObjectOf<F>, shard: Shard) => Eventually<A | Unavailable>,
): Question<ObjectOf<F>, A> {
  return {
    by: "replica",
    sent: { fields: record(fields), answer },
    answer: ({ shard }, group, fields) => reply(shard.group(group), fields, shard),
  };
}

function either(...checks: readonly Check[]): Check {
  return { accepts: (value) => checks.some((check) => check.accepts(value)) };
}

const nothing: Check = { accepts: (value) => value === undefined };
const refused = record({ refused: text, facts: optional(streamFacts) });
const moved = record({ ok: text, target: whole, token: whole, linked: flag });
const object = record({ number: whole, term: whole, length: whole });
const snapshot = { offset: whole, contentType: text };

const from: Field<ReadFrom> = {
  ...whole as Field<never>,
  accepts: (value) => value === "start" || value === "now" || whole.accepts(value),
};

const readRequest = {
  key,
  from,
  isOffset: optional(flag),
  last: optional(record({
    messages: whole,
    bytesMax: optional(whole),
    goesOn: optional(flag),
    counted: optional(countField),
  })),
  since: optional(record({ ms: whole, isAgo: optional(flag), sought: optional(soughtField) })),
  maxBytes: whole,
  incarnation: optional(text),
  input: optional(key),
  within: optional(flag),
  measures: optional(flag),
  beginning: optional(flag),
  compacts: optional(flag),
  touch: flag,
  refers: optional(flag),
};

const plan = record({
  facts: streamFacts,
  from: whole,
  next: whole,
  messageEnd: optional(whole),
  upToDate: flag,
  snapshot: optional(
    record({ ...snapshot, number: whole, term: whole, length: whole, digest: text }),
  ),
  bytes: byteString,
  cold: optional(coldReadField),
});

/** A plan with its bytes, as nodes send it to each other. */
type SentPlan =
  & { readonly bytes: Uint8Array; readonly cold?: SentColdRead }
  & Omit<ReadPlan, "slices" | "cold">;
/**
 * Questions that every replica can answer. If this node has none, the question goes to another node.
 */
export const REPLICA_QUESTIONS = {
  /** `GroupAccess.read()`, as other nodes ask for it. */
  read: {
    by: "replica",
    sent: {
      fields: record(readRequest),
      answer: either(record({ plan }), refused, moved),
      pack(answer: ReadAnswer): unknown {
        if (!("plan" in answer)) return answer;
        // Some plans inherit these fields, and inherited fields are not sent.
        const { slices, facts, from, next, messageEnd, upToDate, snapshot, cold } = answer.plan;
        const bytes = joinSlices(slices);
        const same = { facts, from, next, messageEnd, upToDate, snapshot };
        return { plan: { ...same, bytes, cold: cold && packColdRead(cold) } };
      },
      unpack(sent: unknown): ReadAnswer {
        if (!("plan" in (sent as object))) return sent as ReadAnswer;
        const { bytes, cold, ...plan } = (sent as { plan: SentPlan }).plan;
        const slices = bytes.length === 0 ? [] : [sliceOf(bytes)];
        return { plan: { ...plan, slices, ...cold && { cold: unpackColdRead(cold) } } };
      },
    },
    answer: ({ shard }, group, request) => {
      const maxBytes = Math.min(request.maxBytes, SENT_BYTES_MAX);
      return shard.read(group, { ...request, maxBytes });
    },
  } satisfies Question<ReadRequest, ReadAnswer>,
  /** Bytes of an object, at most `FETCH_BYTES_MAX`, from memory or the store. */
  fetch: toAnyReplica(
    { object, offset: whole, length: whole },
    byteString,
    (group, { object, offset, length }, shard): Promise<Uint8Array | Unavailable> =>
      shard.fetch(group, object, offset, length),
  ),
  /** Begins a bootstrap. The caller must end it. */
  begin_bootstrap: toAnyReplica(
    {
      key,
      incarnation: optional(text),
      part: optional(record({ from: whole, to: whole })),
      touch: flag,
    },
    either(
      record({
        bootstrap: record({
          session: whole,
          facts: streamFacts,
          snapshot: optional(record({ ...snapshot, object })),
        }),
      }),
      refused,
      moved,
    ),
    (group, request: BootstrapRequest): Eventually<BootstrapAnswer> => group.bootstrap(request),
  ),
  /** The next part of a bootstrap. Wait for it before you ask again. */
  next_stretch: {
    by: "replica",
    sent: {
      fields: record({ session: whole }),
      answer: either(
        record({ bytes: byteString, ends: byteString, times: byteString, isLast: flag }),
        record({ broken: text }),
      ),
      pack(answer: BootstrapStretch | BootstrapBroken): unknown {
        if (!("ends" in answer)) return answer;
        const { ends, times } = answer;
        return { ...answer, ends: bytesOfNumbers(ends), times: packTimes(times) };
      },
      unpack(sent: unknown): BootstrapStretch | BootstrapBroken {
        const answer = sent as BootstrapBroken | {
          ends: Uint8Array;
          times: Uint8Array;
          bytes: Uint8Array;
          isLast: boolean;
        };
        if (!("ends" in answer)) return answer;
        const { ends, times } = answer;
        return { ...answer, ends: numbersIn(ends), times: unpackTimes(times) };
      },
    },
    answer: ({ shard }, group, { session }) => shard.bootstraps.next(shard.group(group), session),
  } satisfies Question<{ session: number }, BootstrapStretch | BootstrapBroken>,
  /** The same for a node that reads the objects itself. */
  plan_stretch: {
    by: "replica",
    sent: {
      fields: record({ session: whole }),
      answer: either(stretchField, record({ broken: text })),
      pack: (answer: PlannedStretch | BootstrapBroken): unknown =>
        "broken" in answer ? answer : packStretch(answer),
      unpack: (sent: unknown): PlannedStretch | BootstrapBroken =>
        "broken" in (sent as object) ? sent as BootstrapBroken : unpackStretch(sent as SentStretch),
    },
    answer: ({ shard }, group, { session }) => shard.bootstraps.plan(shard.group(group), session),
  } satisfies Question<{ session: number }, PlannedStretch | BootstrapBroken>,
  /** Says that the client is still reading its bootstrap. */
  renew_bootstrap: toAnyReplica(
    { session: whole },
    nothing,
    ({ bootstraps }, { session }, shard) => bootstraps.renew(session, shard.nowMs),
  ),
  end_bootstrap: toAnyReplica(
    { session: whole },
    nothing,
    ({ bootstraps }, { session }) => bootstraps.end(session),
  ),
} as const;
