/**
 * Looks for messages in many streams. It begins with those that were written last, and searches each
 * one like its own page does.
 *
 * @module
 */

import { isJson } from "../../client/encoding/content.ts";
import { UrsulaError } from "../../client/mod.ts";
import { ursula } from "../api/server.ts";
import { readFacts, readTimes, type StreamName } from "../api/streams.ts";
import { createStore, type Store } from "../ui/store.ts";
import type { Filter } from "./filter.ts";
import { ExpressionError, Matcher } from "./matcher.ts";
import { NOTHING_FOUND, Search, type SearchState } from "./search.ts";
import type { Match } from "./worker.ts";

/** A message that was found. */
export interface Hit extends Match {
  readonly stream: string;
  readonly contentType: string;
  /** When it was appended; if that isn't known, the last write of its stream. */
  readonly atMs: number;
}

/** What was found until now. */
export interface BucketSearchState {
  /** The newest first. */
  readonly hits: readonly Hit[];
  /** How many messages match, including those that aren't among the hits. */
  readonly count: number;
  /** Whether a stream had so many that its search ended early. */
  readonly hasMore: boolean;
  /** How many streams and bytes were looked through, and how many there are. */
  readonly streams: number;
  readonly allStreams: number;
  readonly bytes: number;
  readonly allBytes: number;
  /** Streams that couldn't be read, and why one of them couldn't. */
  readonly skipped: number;
  readonly problem: unknown;
  /** Why the search as a whole has failed. */
  readonly failure: unknown;
  readonly isRunning: boolean;
  /** Whether all streams had their turn. */
  readonly isComplete: boolean;
}

/** The state before the streams are listed. */
export const NO_HITS: BucketSearchState = {
  hits: [],
  count: 0,
  hasMore: false,
  streams: 0,
  allStreams: 0,
  bytes: 0,
  allBytes: 0,
  skipped: 0,
  problem: undefined,
  failure: undefined,
  isRunning: true,
  isComplete: false,
};

/** Streams at the same time. Browsers have six connections to a server, and the page needs some. */
const STREAMS_AT_ONCE = 3;
/** The search ends with this number of messages. */
export const HITS_MAX = 500;
/** Only the newest ones of each stream are shown, so that one stream can't hide all others. */
const HITS_PER_STREAM_MAX = 20;

/** Searches the streams below a prefix, until all are done or the signal aborts. Never rejects. */
export async function searchBucket(
  bucket: string,
  prefix: string,
  filter: Filter,
  store: Store<BucketSearchState>,
  stopped: AbortSignal,
): Promise<void> {
  const end = new AbortController();
  const signal = AbortSignal.any([stopped, end.signal]);
  const show = (changes: Partial<BucketSearchState>) => {
    if (!signal.aborted) store.value = { ...store.value, ...changes };
  };
  const matchers = Array.from({ length: STREAMS_AT_ONCE }, () => new Matcher(filter, signal));
  /** For each stream, why the expression has failed for all of its messages. */
  const problems: (string | undefined)[] = [];
  show(NO_HITS);
  try {
    await Promise.all(matchers.map(({ ready }) => ready));
    const streams = [];
    for await (const found of ursula.bucket(bucket).streams({ prefix, signal })) {
      if (found.bytes > 0) streams.push(found);
    }
    streams.sort((one, other) => other.lastWriteAt.getTime() - one.lastWriteAt.getTime());
    const allBytes = streams.reduce((sum, { bytes }) => sum + bytes, 0);
    show({ allStreams: streams.length, allBytes });
    const left = streams.values();
    await Promise.all(matchers.map(async (matcher) => {
      for (const { name: path, lastWriteAt } of left) {
        if (signal.aborted || store.value.hits.length >= HITS_MAX) return;
        const name = { bucket, stream: path.slice(bucket.length + 1) };
        const onRead = (more: number) => show({ bytes: store.value.bytes + more });
        try {
          const found = await searchStream(name, { matcher, onRead, signal });
          problems.push(found.problem);
          const hits = found.hits.map((hit) => ({
            ...hit,
            atMs: hit.atMs || lastWriteAt.getTime(),
          }));
          const all = [...store.value.hits, ...hits].sort((one, other) => other.atMs - one.atMs);
          show({
            hits: all.slice(0, HITS_MAX),
            count: store.value.count + found.count,
            hasMore: store.value.hasMore || found.bytes < found.allBytes,
          });
        } catch (problem) {
          if (problem instanceof ExpressionError) throw problem;
          const isGone = problem instanceof UrsulaError && [404, 410].includes(problem.status);
          if (!isGone) show({ skipped: store.value.skipped + 1, problem });
        }
        show({ streams: store.value.streams + 1 });
      }
    }));
    // Not all streams have the same fields.
    if (problems[0] !== undefined && !problems.includes(undefined)) throw new Error(problems[0]);
    show({ isComplete: store.value.streams === streams.length });
  } catch (failure) {
    show({ failure });
  }
  show({ isRunning: false });
  end.abort();
}

/** Searches a stream. Its hits are the newest matches, whose time is 0 if it isn't known. */
async function searchStream(name: StreamName, { matcher, onRead, signal }: {
  readonly matcher: Matcher;
  readonly onRead: (bytes: number) => void;
  readonly signal: AbortSignal;
}): Promise<SearchState & { readonly hits: readonly Hit[] }> {
  const facts = await readFacts(name, signal);
  const store = createStore<SearchState>(NOTHING_FOUND);
  const search = new Search(name, facts, true, store, matcher);
  const ended = Promise.withResolvers<void>();
  const stop = () => search.stop();
  let read = 0;
  store.follow(() => {
    const { bytes, isRunning } = store.value;
    onRead(bytes - read);
    read = bytes;
    if (!isRunning) ended.resolve();
  });
  signal.addEventListener("abort", stop);
  await ended.promise;
  signal.removeEventListener("abort", stop);
  stop();
  const { messages, error, mistake } = store.value;
  if (mistake !== undefined) throw mistake;
  if (error !== undefined) throw error;
  const { contentType, incarnation } = facts;
  const hits: Hit[] = [];
  for (const match of messages.slice(-HITS_PER_STREAM_MAX).reverse()) {
    const { offset, bytes } = match;
    // The server stores a comma after each JSON message.
    const until = offset + bytes.length + Number(isJson(contentType));
    const times = await readTimes(name, { last: 1, until, incarnation, signal }).catch(() =>
      undefined
    );
    hits.push({ ...match, stream: name.stream, contentType, atMs: times?.get(offset) ?? 0 });
  }
  return { ...store.value, hits };
}
