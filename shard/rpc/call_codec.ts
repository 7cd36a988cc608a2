/**
 * Commands, questions and their results as nodes send them to each other. Everything that is
 * decoded comes from the network and is checked.
 *
 * A SUBMIT call consists of the group's number in 4 bytes, big-endian, and the command as it is in
 * the log. The result of an append has its own format: a byte, flags and CBOR items in a fixed
 * order. All other results are CBOR maps, which begin with a different byte.
 *
 * @module
 */

import type { CommandResult, Unavailable } from "../../group/mod.ts";
import { CborReader, CborWriter } from "../../stream/codec/cbor.ts";
import {
  type Field,
  flag,
  list,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import {
  bodyOf,
  bucketPolicy,
  type Command,
  decode,
  encodeHeader,
  type Gaps,
  isCommand,
  messageId,
  retention,
  type StreamFacts,
} from "../../stream/mod.ts";
import { streamFacts } from "../streams/fields.ts";
import { letterState, offeredStream, subscription } from "../subscriptions/fields.ts";
import { type FieldsOf, type QuestionName, questionOf, type ResultOf } from "./questions.ts";
import { encodeValue, MalformedCall, readValue } from "./sent_values.ts";

/** A command and its group. */
export interface Submit {
  readonly group: number;
  readonly command: Command;
}

/** A question and its group. */
export interface AskedQuestion {
  readonly group: number;
  readonly question: QuestionName;
  readonly fields: FieldsOf<QuestionName>;
}

const GROUP_BYTES = 4;

const APPENDED = 1, REPEATED = 2;
const JSON_STREAM = 1, CLOSED = 2, TTL = 4, EXPIRES = 8, PRODUCER = 16, GAPS = 32;
const FLAGS_MAX = 63;
/**
 * An append's result is only encoded in the compact format if its incarnation and content type
 * together have fewer characters than this, so that it fits the buffer.
 */
const SHORT_TEXTS = 1_024;

const producer = optional(record({ epoch: uint, seq: uint }));
const appended = record({ facts: streamFacts, producer });

/** The schema of each successful command result, keyed by the value of its `ok` field. */
export const OUTCOMES: ReadonlyMap<unknown, Field<unknown>> = new Map(Object.entries({
  created: appended,
  existed: appended,
  appended: record({ facts: streamFacts, producer, waiting: optional(record(messageId)) }),
  repeated: appended,
  deleted: record({ incarnation: text }),
  done: record({}),
  bucket: record({
    phase: oneOf("open", "closed"),
    version: uint,
    existed: flag,
    streams: uint,
    isFolded: optional(flag),
    retention: optional(retention),
    policy: optional(bucketPolicy),
    isEnding: optional(flag),
  }),
  reserved: record({ token: uint, isNamed: optional(flag) }),
  watched: record({ moved: list(record({ key: text, group: uint })) }),
  moved: record({ target: uint, token: uint, linked: flag }),
  stored: record({ applied: list(uint), bytes: uint }),
  published: record({ facts: streamFacts, repeated: flag, isPending: optional(flag) }),
  condemned: record({}),
  unproven: record({}),
  subscribed: record({ created: flag, subscription }),
  offered: record({
    streams: list(offeredStream),
    more: flag,
    over: uint,
    turn: optional(uint),
  }),
  acked: record({
    missing: list(text),
    run: optional(uint),
    isLost: optional(flag),
    next: optional(offeredStream),
    over: optional(uint),
    isLate: optional(flag),
  }),
  letters: record({ states: list(letterState) }),
  counted: record({ messages: uint }),
  retained: record({ facts: streamFacts }),
  folding: record({
    created: flag,
    version: uint,
    settled: flag,
    numericKeys: optional(flag),
    decimalStrings: optional(flag),
    discardedIn: optional(uint),
  }),
}));

const refusal = record({
  refused: text,
  facts: optional(streamFacts),
  producerEpoch: optional(uint),
  expectedSeq: optional(uint),
  recovered: optional(flag),
  lastStreamSeq: optional(text),
  subscription: optional(subscription),
});

const unavailable: Field<Unavailable> = record({
  unavailable: oneOf(
    "not_leader",
    "no_leader",
    "overloaded",
    "stopping",
    "cold_unavailable",
    "cold_damaged",
    "outcome_unknown",
  ),
  leader: optional(text),
  object: optional(text),
  isDiskFull: optional(flag),
  isDirectoryGone: optional(flag),
  isDamaged: optional(flag),
  isSuperseded: optional(flag),
  fullMemory: optional(record({ node: uint, use: text })),
});

const groupBytes = new Uint8Array(GROUP_BYTES);
const writer = new CborWriter(4_096);
const reader = new CborReader();

/**
 * Encodes a SUBMIT call. The parts are valid until the next call of a function in this file or in
 * the log's codec.
 */
export function encodeSubmit(group: number, command: Command): Uint8Array[] {
  putGroup(group);
  const header = encodeHeader(command, 0);
  const data = bodyOf(command)?.data;
  if (data === undefined) return [groupBytes, header];
  return [groupBytes, header, data.slab.bytes.subarray(data.start, data.end)];
}

/** Decodes a SUBMIT call. The command's body is a view of `bytes`. @throws MalformedCall */
export function decodeSubmit(bytes: Uint8Array, groupCount: number): Submit {
  const group = groupOfCall(bytes, groupCount);
  const command = readCommand(bytes);
  if (!isCommand(command)) throw new MalformedCall("command");
  return { group, command };
}

/** Encodes the result of a SUBMIT call. Valid until the next call of this function. */
export function encodeResult(result: CommandResult): Uint8Array {
  if ("ok" in result && (result.ok === "appended" || result.ok === "repeated")) {
    const { facts, producer } = result;
    const form = result.ok === "appended" ? APPENDED : REPEATED;
    if (isShort(facts) && result.waiting === undefined) return writeAppended(form, facts, producer);
  }
  return encodeValue(result);
}

/** Decodes the result of a SUBMIT call. @throws MalformedCall */
export function decodeResult(bytes: Uint8Array): CommandResult {
  const form = bytes[0];
  if (form === APPENDED || form === REPEATED) return readAppended(form, bytes);
  const value = readValue(bytes, 0, "answer");
  if (!isCommandResult(value)) throw new MalformedCall("answer");
  return value;
}

/** Encodes a QUESTION call. The parts are valid until the next call of a function in this file. */
export function encodeQuestion<Q extends QuestionName>(
  group: number,
  question: Q,
  fields: FieldsOf<Q>,
): Uint8Array[] {
  putGroup(group);
  const wireNames = questionOf(question)?.sent?.wireNames;
  const sent = wireNames ? renamed(fields as object, wireNames) : fields as object;
  return [groupBytes, encodeValue({ about: question, ...sent })];
}

/** Decodes a QUESTION call. @throws MalformedCall */
export function decodeQuestion(bytes: Uint8Array, groupCount: number): AskedQuestion {
  const group = groupOfCall(bytes, groupCount);
  const value = readValue(bytes, GROUP_BYTES, "question");
  const question = (value as { about?: unknown } | null | undefined)?.about as QuestionName;
  const sent = questionOf(question)?.sent;
  // A question without `sent` is only asked within a node, so another node must not send it.
  if (sent === undefined) throw new MalformedCall("question");
  const names = sent.wireNames?.map(([name, wireName]) => [wireName, name] as const);
  const fields = names ? renamed(value as object, names) : value;
  if (!sent.fields.accepts(fields)) throw new MalformedCall("question");
  return { group, question, fields: fields as FieldsOf<QuestionName> };
}

/** Decodes the result of a QUESTION call. @throws MalformedCall */
export function decodeQuestionResult<Q extends QuestionName>(
  question: Q,
  bytes: Uint8Array,
): ResultOf<Q> | Unavailable {
  const value = readValue(bytes, 0, "answer");
  if (unavailable.accepts(value)) return value as Unavailable;
  const { result, unpack } = questionOf(question)?.sent ?? {};
  if (result?.accepts(value) !== true) throw new MalformedCall("answer");
  return (unpack === undefined ? value : unpack(value)) as ResultOf<Q>;
}

function isCommandResult(value: unknown): value is CommandResult {
  const ok = (value as { ok?: unknown } | null | undefined)?.ok;
  return OUTCOMES.get(ok)?.accepts(value) ?? (refusal.accepts(value) || unavailable.accepts(value));
}

/** Returns a copy of an object in which some fields have other names. Keeps their order. */
function renamed(fields: object, names: readonly (readonly [from: string, to: string])[]): object {
  const rename = (name: string) => names.find(([from]) => from === name)?.[1] ?? name;
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [rename(name), value]));
}

function putGroup(group: number): void {
  for (let i = 0; i < GROUP_BYTES; i++) groupBytes[i] = group >>> (8 * (GROUP_BYTES - 1 - i));
}

/** Returns the group of a SUBMIT or QUESTION call. @throws MalformedCall */
export function groupOfCall(bytes: Uint8Array, groupCount: number): number {
  let group = 0;
  for (let i = 0; i < GROUP_BYTES; i++) group = group * 256 + (bytes[i] ?? 0xff);
  if (group >= groupCount) throw new MalformedCall("group");
  return group;
}

function readCommand(bytes: Uint8Array): Command {
  try {
    return decode({ bytes }, GROUP_BYTES, bytes.length).command;
  } catch (reason) {
    throw new MalformedCall(`command (${(reason as Error).message})`);
  }
}

/**
 * Whether a stream's metadata fits the compact encoding of append results. That encoding only
 * allows short texts, and no negative numbers.
 */
function isShort(facts: StreamFacts): boolean {
  return facts.incarnation.length + facts.contentType.length < SHORT_TEXTS &&
    (facts.expiresAtMs === undefined || facts.expiresAtMs >= 0);
}

function writeAppended(
  form: number,
  facts: StreamFacts,
  producer: { readonly epoch: number; readonly seq: number } | undefined,
): Uint8Array {
  const { ttlSeconds, expiresAtMs, gaps } = facts;
  writer.restart(2);
  const { bytes } = writer;
  bytes[0] = form;
  bytes[1] = (facts.json ? JSON_STREAM : 0) | (facts.closed ? CLOSED : 0) |
    (ttlSeconds === undefined ? 0 : TTL) | (expiresAtMs === undefined ? 0 : EXPIRES) |
    (producer === undefined ? 0 : PRODUCER) | (gaps === undefined ? 0 : GAPS);
  writer.text(facts.incarnation);
  writer.text(facts.contentType);
  writer.number(facts.tail);
  writer.number(facts.earliest);
  writer.number(facts.createdAtMs);
  writer.number(facts.lastWriteAtMs);
  if (ttlSeconds !== undefined) writer.number(ttlSeconds);
  if (expiresAtMs !== undefined) writer.number(expiresAtMs);
  if (producer !== undefined) {
    writer.number(producer.epoch);
    writer.number(producer.seq);
  }
  if (gaps !== undefined) {
    writer.array(gaps.length);
    for (const value of gaps) writer.number(value);
  }
  return writer.bytes.subarray(0, writer.at);
}

function readAppended(form: number, bytes: Uint8Array): CommandResult {
  const flags = bytes[1] ?? 0xff;
  reader.seek(bytes, 2);
  const incarnation = reader.text();
  const contentType = reader.text();
  const tail = reader.number();
  const earliest = reader.number();
  const createdAtMs = reader.number();
  const lastWriteAtMs = reader.number();
  const ttlSeconds = (flags & TTL) === 0 ? undefined : reader.number();
  const expiresAtMs = (flags & EXPIRES) === 0 ? undefined : reader.number();
  const named = (flags & PRODUCER) !== 0;
  const epoch = named ? reader.number() : 0;
  const seq = named ? reader.number() : 0;
  const gaps = (flags & GAPS) === 0 ? undefined : readGaps(bytes.length);
  const sound = flags <= FLAGS_MAX && reader.at === bytes.length && isWhole(tail) &&
    isWhole(earliest) && isWhole(createdAtMs) && isWhole(lastWriteAtMs) &&
    isWhole(ttlSeconds ?? 0) && isWhole(expiresAtMs ?? 0) && isWhole(epoch) && isWhole(seq) &&
    gaps?.length !== 0;
  if (!sound || incarnation === undefined || contentType === undefined) {
    throw new MalformedCall("answer");
  }
  const facts: StreamFacts = {
    incarnation,
    contentType,
    json: (flags & JSON_STREAM) !== 0,
    tail,
    earliest,
    closed: (flags & CLOSED) !== 0,
    gaps,
    ttlSeconds,
    expiresAtMs,
    createdAtMs,
    lastWriteAtMs,
  };
  const ok = form === APPENDED ? "appended" : "repeated";
  return named ? { ok, facts, producer: { epoch, seq } } : { ok, facts };
}

/** Decodes a stream's offset gaps (see `stream/gaps.ts`). Returns an empty list if malformed. */
function readGaps(end: number): Gaps {
  const gaps: number[] = [];
  for (let left = reader.array(); left > 0; left--) {
    const value = reader.at < end ? reader.number() : NaN;
    if (!(value >= 0)) return [];
    gaps.push(value);
  }
  return gaps;
}

function isWhole(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
