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
import type { Message } from "../messages/message.ts";
import { createStore, type Store } from "../ui/store.ts";
import type { Filter } from "./filter.ts";
import { NOTHING_FOUND, Search, type SearchState, startWorker } from "./search.ts";

/** A message that was found. */
export interface Hit extends Message {
  readonly stream: string;
  readonly contentType: string;
  /** When it was appended; if that isn't known, the last write of its stream. */
  readonly atMs: number;
}

/** What was found until now. */
export interface BucketSearchState {
  /** The newest first. */
  readonly hits: readonly Hit[];
  /** How many streams and bytes were looked through, and how many there are. */
  readonly streams: number;
  readonly allStreams: number;
  readonly bytes: number;
  readonly allBytes: number;
  /** Streams that couldn't be read, and why one of them couldn't. */
  readonly skipped: number;
  readonly problem: unknown;
  readonly isRunning: boolean;
}

/** The state before the streams are listed. */
export const NO_HITS: BucketSearchState = {
  hits: [],
  streams: 0,
  allStreams: 0,
  bytes: 0,
  allBytes: 0,
  skipped: 0,
  problem: undefined,
  isRunning: true,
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
  signal: AbortSignal,
): Promise<void> {
  const show = (changes: Partial<BucketSearchState>) => {
    if (!signal.aborted) store.value = { ...store.value, ...changes };
  };
  const workers = Array.from({ length: STREAMS_AT_ONCE }, startWorker);
  // An expression may never end.
  const terminate = () => workers.forEach((worker) => worker.terminate());
  signal.addEventListener("abort", terminate);
  show(NO_HITS);
  try {
    const streams = [];
    for await (const found of ursula.bucket(bucket).streams({ prefix, signal })) {
      if (found.bytes > 0) streams.push(found);
    }
    streams.sort((one, other) => other.lastWriteAt.getTime() - one.lastWriteAt.getTime());
    const allBytes = streams.reduce((sum, { bytes }) => sum + bytes, 0);
    show({ allStreams: streams.length, allBytes });
    const left = streams.values();
    await Promise.all(workers.map(async (worker) => {
      for (const { name: path, lastWriteAt } of left) {
        if (signal.aborted || store.value.hits.length >= HITS_MAX) return;
        const name = { bucket, stream: path.slice(bucket.length + 1) };
        const onRead = (more: number) => show({ bytes: store.value.bytes + more });
        try {
          const found = await searchStream(name, { filter, worker, onRead, signal });
          const hits = found.map((hit) => ({ ...hit, atMs: hit.atMs || lastWriteAt.getTime() }));
          const all = [...store.value.hits, ...hits];
          if (hits.length > 0) show({ hits: all.sort((one, other) => other.atMs - one.atMs) });
        } catch (problem) {
          const isGone = problem instanceof UrsulaError && [404, 410].includes(problem.status);
          if (!isGone) show({ skipped: store.value.skipped + 1, problem });
        }
        show({ streams: store.value.streams + 1 });
      }
    }));
  } catch (problem) {
    show({ problem });
  }
  terminate();
  show({ isRunning: false });
}

/** The newest messages of a stream that match. Their time is 0 if it isn't known. */
async function searchStream(name: StreamName, { filter, worker, onRead, signal }: {
  readonly filter: Filter;
  readonly worker: Worker;
  readonly onRead: (bytes: number) => void;
  readonly signal: AbortSignal;
}): Promise<Hit[]> {
  const facts = await readFacts(name, signal);
  const store = createStore<SearchState>(NOTHING_FOUND);
  const search = new Search(name, facts, "newest", filter, store, worker);
  const ended = Promise.withResolvers<void>();
  const stop = () => search.stop();
  let read = 0;
  store.follow(() => {
    const { bytes, isRunning, messages } = store.value;
    onRead(bytes - read);
    read = bytes;
    if (!isRunning || messages.length >= HITS_PER_STREAM_MAX) ended.resolve();
  });
  signal.addEventListener("abort", stop);
  await ended.promise;
  signal.removeEventListener("abort", stop);
  stop();
  await search.ended;
  const { messages, error, problem } = store.value;
  if (error !== undefined) throw error;
  if (problem?.startsWith("SyntaxError")) throw new Error(problem);
  const { contentType, incarnation } = facts;
  const hits: Hit[] = [];
  for (const { offset, bytes } of messages.slice(-HITS_PER_STREAM_MAX).reverse()) {
    // The server stores a comma after each JSON message.
    const until = offset + bytes.length + Number(isJson(contentType));
    const times = await readTimes(name, { last: 1, until, incarnation, signal }).catch(() =>
      undefined
    );
    hits.push({ offset, bytes, stream: name.stream, contentType, atMs: times?.get(offset) ?? 0 });
  }
  return hits;
}
