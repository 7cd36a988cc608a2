/**
 * Applies a PUT, for normal streams and forks (protocol §4.2, §5.1).
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CreateStream, ProducerStamp } from "../commands.ts";
import { inheritProgress } from "../folds/apply.ts";
import { gapsOfFork, positionAt } from "../gaps.ts";
import type { GroupData } from "../group_data.ts";
import { messageEnds } from "../hot/message_ends.ts";
import type { Outcome } from "../outcomes.ts";
import { noneKnown, type Unknown } from "../read/boundaries.ts";
import {
  DEFAULT_CONTENT_TYPE,
  earliestOf,
  factsOf,
  type ForkOrigin,
  rareOf,
  refuse,
  sameMediaType,
  type Stream,
  updateSize,
} from "../stream.ts";
import { copyText } from "../text.ts";
import { producerOutcome } from "./append.ts";
import { openBucket } from "./bucket_commands.ts";
import { servesSubscription } from "./bucket_policy.ts";
import { type Bucket, bucketOf } from "./buckets.ts";
import { deadlineOf } from "./deadlines.ts";
import { type Cut, cutAt, type CutRefusal } from "./fork_cut.ts";
import { changedRetention, setRetention } from "./retention.ts";

/** Applies a PUT. Checks an existing stream, the path, the bucket, and the source of a fork. */
export function applyCreate(state: GroupData, command: CreateStream): Outcome {
  const { key, reservation } = command;
  const existing = state.streams.get(key);
  if (existing !== undefined) return onExisting(state, existing, command);
  const path = state.paths.get(key);
  if (path !== undefined) {
    return path.linked ? state.absentOutcome(key) : { refused: "path_reserved" };
  }
  if (
    reservation !== undefined &&
    (reservation.deadlineMs < state.stampMs || state.paths.hasErrand(key, reservation.token))
  ) {
    return { refused: "fork_too_late" };
  }
  const known = state.buckets.of(key);
  const version = newVersionOf(state, command);
  if (known?.phase !== "open" && version === undefined) return { refused: "bucket_not_found" };
  const producer = producerOf(state, command);
  if (producer !== undefined && producer.seq !== 0) {
    return { refused: "producer_gap", expectedSeq: 0 };
  }
  let cut: Cut | undefined;
  if (command.fork !== undefined) {
    const found = cutSource(state, command, command.fork);
    if ("refused" in found) return found;
    if ("unknown" in found) return { ok: "unproven" };
    cut = found;
  }
  const bucket = version === undefined && known !== undefined
    ? known
    : openBucket(state, bucketOf(key), version ?? 0);
  const stream = make(state, bucket, command, cut);
  setDefaultTtl(state, stream);
  if (command.replaces && producer !== undefined) return replaced(state, stream, producer);
  return created("created", stream, producer);
}

/**
 * Returns the version with which to open the bucket, if the admission is newer than what this group
 * knows. A stale admission is ignored, as the bucket may have been deleted since it was sent.
 */
function newVersionOf(state: GroupData, { key, admission }: CreateStream): number | undefined {
  if (admission?.group !== state.group || state.commandVersion < SINCE.lazyBuckets) {
    return undefined;
  }
  const { bucketVersion } = admission;
  return bucketVersion > state.buckets.versionOf(bucketOf(key)) ? bucketVersion : undefined;
}

/** Returns the producer of a `create` command. Command version 1 ignores producers here. */
function producerOf(state: GroupData, command: CreateStream): ProducerStamp | undefined {
  return state.commandVersion < SINCE.producerOnCreate ? undefined : command.producer;
}

function created(
  ok: "created" | "existed",
  stream: Stream,
  producer: { readonly epoch: number; readonly seq: number } | undefined,
): Outcome {
  const facts = factsOf(stream);
  if (producer === undefined) return { ok, facts };
  return { ok, facts, producer: { epoch: producer.epoch, seq: producer.seq } };
}

/** Confirms that an existing stream has the requested configuration, or returns a conflict. */
function onExisting(state: GroupData, stream: Stream, command: CreateStream): Outcome {
  if (stream.softDeleted) return { refused: "stream_exists" };
  const writer = state.commandVersion >= SINCE.replacingStreams && command.replaces
    ? command.producer
    : undefined;
  if (writer !== undefined) {
    const streamSeq = state.commandVersion >= SINCE.seqOnReplace ? command.streamSeq : undefined;
    return replace(state, stream, writer, streamSeq);
  }
  const { reservation } = command;
  const otherLife = reservation !== undefined && stream.rare?.link?.token !== reservation.token;
  if (otherLife || !matches(stream, command)) return refuse("stream_exists", stream);
  const producer = producerOf(state, command);
  if (producer === undefined) return created("existed", stream, undefined);
  const outcome = producerOutcome(stream, producer, state.stampMs, state.commandVersion);
  if (outcome !== undefined && "ok" in outcome) return created("existed", stream, outcome.producer);
  if (stream.closed) return created("existed", stream, undefined);
  if (outcome !== undefined) return outcome;
  // A create adds no data to an existing stream. If the producer's number were accepted for a body,
  // the producer would continue as if its data was stored. Without this, its next request fails and
  // says which number to repeat.
  if (command.body !== undefined) return created("existed", stream, undefined);
  state.exportHook?.preserve(stream);
  state.acceptProducer(stream, producer);
  return created("existed", stream, producer);
}

/**
 * Replaces an open stream with an empty one that has the same settings. Of several processes that do
 * this for the same data, such as a model's answer, the producer's epoch decides which one is the newest.
 */
function replace(
  state: GroupData,
  stream: Stream,
  producer: ProducerStamp,
  streamSeq: string | undefined,
): Outcome {
  const { closed, bucket, type, rare, tail } = stream;
  // Never replace a fork, because its path can belong to another group. Never replace a stream that
  // has forks, because they use its data.
  if (rare?.fork || rare?.forks) return refuse("stream_exists", stream);
  if (closed) return refuse("stream_closed", stream);
  if (bucket.phase !== "open") return { refused: "bucket_not_found" };
  const outcome = producerOutcome(stream, producer, state.stampMs, state.commandVersion);
  if (outcome !== undefined) {
    return "ok" in outcome ? created("existed", stream, outcome.producer) : outcome;
  }
  if (tail === 0 && rare?.producers === undefined && stream.waitingBytes === 0) {
    // The stream was never written to, so reuse it instead of replacing it. This way, readers that
    // are waiting for data aren't interrupted.
    state.exportHook?.preserve(stream);
    setWriter(state, stream, { closed, producer, streamSeq });
    return replaced(state, stream, producer);
  }
  state.endStream(stream);
  const { ttlSeconds, expiresAtMs, retention } = rare ?? {};
  const settings = { contentType: type.text, ttlSeconds, expiresAtMs, retention, streamSeq };
  const again = { type: "create", key: stream.key, closed: false, producer, ...settings } as const;
  const next = make(state, bucket, again, undefined);
  rareOf(next).hasDefaultTtl = rare?.hasDefaultTtl;
  return replaced(state, next, producer);
}

/** Records the request with `Stream-Replace` that has begun a stream, and returns its outcome. */
function replaced(state: GroupData, stream: Stream, producer: ProducerStamp): Outcome {
  if (state.commandVersion >= SINCE.rememberingReplacements) {
    rareOf(stream).replacedBy = { ...producer, id: copyText(producer.id) };
  }
  return created("created", stream, producer);
}

function matches(stream: Stream, command: CreateStream): boolean {
  const origin = stream.rare?.fork;
  const inherits = command.contentType === undefined && command.fork !== undefined;
  return command.closed === stream.closed &&
    (inherits || sameMediaType(stream.type, command.contentType ?? DEFAULT_CONTENT_TYPE)) &&
    originMatches(origin, command.fork) &&
    lifetimeMatches(stream, command) &&
    retentionMatches(stream, command);
}

/**
 * Whether a create request asks for the same source and offset as the existing fork has. If both
 * requests omitted the offset, they match, because both meant the tail.
 */
function originMatches(origin: ForkOrigin | undefined, fork: CreateStream["fork"]): boolean {
  if (origin === undefined || fork === undefined) return origin === fork;
  return origin.source.key === fork.source && origin.subOffset === fork.subOffset &&
    (fork.offset === undefined
      ? !origin.anchorAsked
      : origin.anchor === positionAt(origin.source.gaps, fork.offset));
}

/**
 * Whether a create request asks for the stream's TTL or expiry date. A request with neither matches
 * a fork that inherited its lifetime from its source.
 */
function lifetimeMatches(stream: Stream, command: CreateStream): boolean {
  const { ttlSeconds, expiresAtMs } = command;
  if (ttlSeconds === undefined && expiresAtMs === undefined && stream.rare?.fork !== undefined) {
    return stream.rare.fork.lifetimeInherited;
  }
  if ((ttlSeconds ?? expiresAtMs) === undefined && stream.rare?.hasDefaultTtl) return true;
  return ttlSeconds === stream.rare?.ttlSeconds && expiresAtMs === stream.rare?.expiresAtMs;
}

/**
 * Whether a create request asks for the stream's retention limits. A request without limits always
 * matches, because limits can be changed after the stream is created.
 */
function retentionMatches({ rare }: Stream, { retention: asked }: CreateStream): boolean {
  const own = rare?.retention, wanted = changedRetention(own, asked);
  return own?.maxAgeSeconds === wanted?.maxAgeSeconds && own?.maxBytes === wanted?.maxBytes;
}

/**
 * Returns the part of the source that a new fork inherits, or a refusal. A request with a body but
 * no content type doesn't count as JSON, so it can't fork a JSON stream.
 */
function cutSource(
  state: GroupData,
  command: CreateStream,
  fork: NonNullable<CreateStream["fork"]>,
): Cut | CutRefusal | Unknown {
  const source = state.streams.get(fork.source);
  if (source === undefined) return { refused: "fork_source_not_found" };
  if (source.softDeleted) return { refused: "fork_source_gone" };
  const { json } = source.type;
  const typeFits = command.contentType === undefined
    ? !json || command.body === undefined
    : sameMediaType(source.type, command.contentType);
  if (!typeFits) return { refused: "content_type_mismatch" };
  return cutAt(source, fork, noneKnown);
}

function make(
  state: GroupData,
  bucket: Bucket,
  command: CreateStream,
  cut: Cut | undefined,
): Stream {
  const contentType = command.contentType ?? cut?.source.type.text ?? DEFAULT_CONTENT_TYPE;
  const stream = state.addStream(
    copyText(command.key),
    bucket,
    state.index,
    contentType,
    state.stampMs,
  );
  if (cut !== undefined) inherit(state, stream, command, cut);
  setLifetime(stream, command, cut?.source, state.stampMs);
  setRetention(state, stream, command.retention);
  if (command.reservation !== undefined) {
    const { home, token } = command.reservation;
    rareOf(stream).link = { home, token };
  }
  if (command.body !== undefined && command.body.data.end > command.body.data.start) {
    const { tail } = stream;
    state.addBytes(stream, command.body.data, messageEnds(command.body.lengths));
    if (state.cursorSets.size > 0) {
      state.cursorSets.appended(stream, tail, state.index, state.stampMs);
    }
  }
  stream.closed = command.closed;
  if (state.commandVersion >= SINCE.producerOnCreate) setWriter(state, stream, command);
  if (deadlineOf(stream.rare) < Infinity) state.deadlines.add(stream);
  return stream;
}

/** Records the producer and `Stream-Seq` of a create, as an append does. */
function setWriter(
  state: GroupData,
  stream: Stream,
  { closed, producer, streamSeq }: Pick<CreateStream, "closed" | "producer" | "streamSeq">,
): void {
  if (producer !== undefined) {
    state.acceptProducer(stream, producer);
    if (closed) rareOf(stream).closedBy = { ...producer };
  }
  if (streamSeq !== undefined) rareOf(stream).lastStreamSeq = copyText(streamSeq);
}

/** Shares the data and the snapshot of the source without copying them. */
function inherit(
  state: GroupData,
  stream: Stream,
  command: CreateStream,
  cut: Cut,
): void {
  rareOf(cut.source).forks++;
  rareOf(stream).fork = {
    source: cut.source,
    anchor: cut.anchor,
    anchorAsked: command.fork?.offset !== undefined,
    subOffset: command.fork?.subOffset ?? 0,
    lifetimeInherited: command.ttlSeconds === undefined && command.expiresAtMs === undefined,
    inheritedBytes: cut.end,
  };
  rareOf(stream).earliest = earliestOf(cut.source);
  stream.gaps = gapsOfFork(cut.source.gaps, cut.end, state.recoveries.number);
  const { snapshot, checkpoint } = rareOf(cut.source);
  state.cold.setSnapshot(stream, snapshot);
  if (checkpoint && checkpoint.offset <= cut.end) state.cold.setCheckpoint(stream, checkpoint);
  const inherited = cut.end === 0 ? undefined : cut.source.log;
  if (inherited !== undefined) state.cold.inherit(stream, inherited, cut.end);
  updateSize(stream);
  if (inherited === undefined) return;
  inheritProgress(state, stream, cut.source);
  if (state.folds.any) state.folds.refresh(stream);
}

/**
 * Sets a new stream's TTL or expiry time, from the request or else from a fork's source. See the
 * table in protocol §4.2.
 */
function setLifetime(
  stream: Stream,
  command: CreateStream,
  source: Stream | undefined,
  stampMs: number,
): void {
  const asked = command.ttlSeconds !== undefined || command.expiresAtMs !== undefined;
  const from = asked ? command : source?.rare;
  if (from?.ttlSeconds === undefined && from?.expiresAtMs === undefined) return;
  const rare = rareOf(stream);
  rare.ttlSeconds = from.ttlSeconds;
  rare.expiresAtMs = from.expiresAtMs;
  rare.touchedMs = stampMs;
}

/** Gives a new stream without a lifetime the TTL of its bucket. */
function setDefaultTtl(state: GroupData, stream: Stream): void {
  const ttlSeconds = stream.bucket.policy?.ttlSeconds;
  if (ttlSeconds === undefined || deadlineOf(stream.rare) < Infinity) return;
  if (servesSubscription(state, stream.key)) return;
  Object.assign(rareOf(stream), { ttlSeconds, hasDefaultTtl: true, touchedMs: state.stampMs });
  state.deadlines.add(stream);
}
