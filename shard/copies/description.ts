/**
 * Describes streams for a copy. A leader does this for a running cluster, and `ursulactl` for a backup.
 *
 * @module
 */

import { type FoldJson, formatOffset, type StreamDescription } from "../../protocol/mod.ts";
import { COPY_INPUT } from "../../stream/copies/commands.ts";
import {
  COMPACTING_FOLD,
  DISCARDED,
  extrasJsonOf,
  factsOf,
  type FoldSettings,
  type GroupState,
  type ObjectName,
  offsetAt,
  snapshotFor,
  type SpareState,
  type Stream,
} from "../../stream/mod.ts";

/**
 * A stream's description, and the object that holds its base: the StreamSnapshot or stored fold
 * state that precedes its messages.
 */
export interface DescribedStream {
  readonly description: StreamDescription;
  readonly object: ObjectName | undefined;
}

/** Describes a stream that isn't deleted. */
export function describeStream(state: GroupState, stream: Stream): DescribedStream {
  const { rare } = stream, facts = factsOf(stream);
  const offsetOf = (position: number) => formatOffset(offsetAt(facts.gaps, position));
  const settings = state.folds.of(stream)?.settings;
  const { folded } = rare ?? {};
  // The copy's fold would start from any snapshot, so it must not get one that this fold ignores.
  const snapshot = settings ? snapshotFor(stream, settings.fold) : rare?.snapshot;
  // A copy only needs the fold's stored state if it can't recompute that state, either from a
  // StreamSnapshot or because the stream still has all its messages.
  const stored = snapshot !== undefined || facts.earliest === 0
    ? undefined
    : folded?.stored && settings
    ? {
      ...folded.stored,
      position: Math.max(folded.stored.position, facts.earliest),
      fold: settings.fold,
    }
    : spareOf(stream);
  const base = snapshot
    ? { position: snapshot.offset, content_type: snapshot.contentType }
    : stored && { position: stored.position, fold: stored.fold };
  const object = snapshot ?? stored;
  return {
    description: {
      incarnation: facts.incarnation,
      content_type: facts.contentType,
      closed: facts.closed,
      first_offset: offsetOf(facts.earliest),
      tail_offset: offsetOf(facts.tail),
      first_position: facts.earliest,
      tail_position: facts.tail,
      ttl: facts.ttlSeconds,
      expires_at: facts.expiresAtMs === undefined
        ? undefined
        : new Date(facts.expiresAtMs).toISOString(),
      max_age: facts.retention?.maxAgeSeconds,
      max_bytes: facts.retention?.maxBytes,
      seq: facts.streamSeq,
      fold: settings && foldJsonOf(state, settings),
      has_own_fold: rare?.fold !== undefined,
      has_forks: (rare?.forks ?? 0) > 0,
      messages_for_later: state.waiting.countOf(stream),
      base: base && { ...base, offset: offsetOf(base.position) },
      progress: rare?.inputs?.get(COPY_INPUT),
    },
    object: object && { number: object.number, term: object.term, length: object.length },
  };
}

/** Returns the state of a stream's earlier fold, unless it is discarded. */
export function spareOf({ rare }: Stream): SpareState | undefined {
  return rare?.spare?.fold === DISCARDED ? undefined : rare?.spare;
}

/** Returns the JSON form of a fold's settings. */
export function foldJsonOf(
  { folds }: GroupState,
  settings: FoldSettings,
): FoldJson {
  const { fold, storeEvery, trims } = settings;
  const which = fold === COMPACTING_FOLD
    ? { builtin: "state-protocol", compact: true as const }
    : folds.modules.has(fold)
    ? { module: fold }
    : { builtin: fold };
  return { ...which, snapshot_every: storeEvery, trim: trims, ...extrasJsonOf(settings) };
}
