import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { connection, token } from "../api/server.ts";
import { kindOfType, previewOf } from "../messages/preview.ts";
import { goTo, hashOf, type Route } from "../route.ts";
import {
  type BucketSearchState,
  type Hit,
  HITS_MAX,
  NO_HITS,
  searchBucket,
} from "../search/bucket_search.ts";
import { filterOf } from "../search/filter.ts";
import { formatCount, formatMoment, formatTime, plural } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Heading } from "../ui/heading.tsx";
import { explainError } from "../ui/problem.tsx";
import { createStore, useStore } from "../ui/store.ts";
import { ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import { Approval, approve, isApproved, Progress, shownOf } from "./search.tsx";

type FindRoute = Route & { readonly page: "find" };

/** The search whose result was opened, so that the back button shows it at once. */
let last: { readonly hash: string; readonly state: BucketSearchState } | undefined;
token.follow(() => last = undefined);

/** Finds messages in all streams of a bucket, or below a prefix. */
export function FindPage(route: FindRoute) {
  const { bucket } = route;
  const [prefix, setPrefix] = useState(route.prefix);
  const [find, setFind] = useState(route.find);
  const hash = hashOf(route);
  useLayoutEffect(() => {
    setPrefix(route.prefix);
    setFind(route.find);
  }, [hash]);
  const { state, restart, stop } = useBucketSearch(route);
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (route.find === "") input.current?.focus();
  }, []);
  const start = (to: FindRoute) => {
    approve(to.find);
    goTo(to, true);
    restart();
  };
  const hits = state?.hits ?? [];
  const placeOf = ({ stream, offset }: Hit): Route => (
    { page: "stream", bucket, stream, from: offset, beside: offset }
  );
  const open = (hit: Hit) => {
    last = state?.isRunning === false ? { hash, state } : undefined;
    goTo(placeOf(hit));
  };
  return (
    <section class="page">
      <Heading
        path={[
          { name: "Buckets", to: { page: "buckets" } },
          { name: bucket, to: { page: "bucket", bucket, find: "" } },
        ]}
        title="Find messages"
      />
      <form
        class="toolbar find"
        onSubmit={(event) => {
          event.preventDefault();
          start({ ...route, prefix, find });
        }}
      >
        <input
          ref={input}
          required
          aria-label="Text or expression"
          placeholder='Text, or m.user === "u7"'
          autocapitalize="none"
          spellcheck={false}
          value={find}
          onInput={(event) => setFind(event.currentTarget.value)}
        />
        <input
          aria-label="Only streams that start with"
          placeholder="Prefix of streams"
          autocapitalize="none"
          spellcheck={false}
          value={prefix}
          onInput={(event) => setPrefix(event.currentTarget.value)}
        />
        <button type="submit" class="primary">Find</button>
        {!isApproved(route.find)
          ? <Approval onRun={() => start(route)} />
          : state === undefined || state.failure !== undefined
          ? null
          : <Summary state={state} onStop={stop} />}
      </form>
      {state === undefined ? null : <Trouble state={state} />}
      <VirtualList
        label="Messages"
        place={hash}
        columns={["Stream", "Message", "Time"]}
        class="hits"
        rowCount={hits.length}
        rowHeight={ROW_HEIGHT}
        item={(index) => hits[index]}
        cells={(hit) =>
          hit && (
            <>
              <span role="gridcell" class="name" title={visibleLine(hit.stream)}>
                <a tabIndex={-1} href={hashOf(placeOf(hit))}>
                  <bdi>{visibleLine(hit.stream)}</bdi>
                </a>
              </span>
              <span role="gridcell">{excerptOf(hit)}</span>
              <span role="gridcell" class="number minor" title={formatTime(hit.atMs)}>
                {formatMoment(hit.atMs, Date.now())}
              </span>
            </>
          )}
        onOpen={(index) => hits[index] && open(hits[index])}
      >
        <p class="empty">
          {state === undefined
            ? "Your browser reads the streams, beginning with those that were written last."
            : state.isRunning
            ? "Nothing found yet."
            : state.isComplete && state.skipped === 0
            ? "Nothing found."
            : ""}
        </p>
      </VirtualList>
    </section>
  );
}

/** Searches for what the URL says, and again with a new token or when the server is back. */
function useBucketSearch(route: FindRoute): {
  readonly state: BucketSearchState | undefined;
  readonly restart: () => void;
  readonly stop: () => void;
} {
  const { bucket, prefix, find } = route;
  const hash = hashOf(route);
  const { returns } = useStore(connection);
  const credentials = useStore(token);
  const [restarts, setRestarts] = useState(0);
  const { store, abort, isNew } = useMemo(() => {
    const kept = last?.hash === hash ? last.state : undefined;
    last = undefined;
    const store = createStore(kept ?? NO_HITS);
    return { store, abort: new AbortController(), isNew: kept === undefined };
  }, [hash, returns, credentials, restarts]);
  const state = useStore(store);
  const mayRun = find !== "" && isApproved(find);
  useEffect(() => {
    if (mayRun && isNew) searchBucket(bucket, prefix, filterOf(find), store, abort.signal);
    return () => abort.abort();
  }, [store]);
  return {
    state: mayRun ? state : undefined,
    restart: () => setRestarts((count) => count + 1),
    stop: () => {
      abort.abort();
      store.value = { ...store.value, isRunning: false };
    },
  };
}

/** Why the search has failed, or has left out streams. */
function Trouble({ state: { failure, skipped, problem } }: { state: BucketSearchState }) {
  if (failure === undefined && skipped === 0) return null;
  const text = failure !== undefined
    ? explainError(failure)
    : `${plural(skipped, "stream")} couldn't be searched: ${explainError(problem)}`;
  return <p class="outdated" role="alert">{visibleLine(text)}</p>;
}

function Summary({ state, onStop }: { state: BucketSearchState; onStop: () => void }) {
  const { hits, count, hasMore, streams, allStreams, bytes, allBytes, isRunning } = state;
  const text = `${hasMore ? "At least " : ""}${formatCount(count)} found in ` +
    `${formatCount(streams - state.skipped)} of ${plural(allStreams, "stream")}, ` +
    `${formatSize(bytes)} read${shownOf(hits.length, count)}`;
  if (!isRunning) {
    const why = hits.length >= HITS_MAX ? "Stopped, since that is enough" : "Stopped";
    return <Progress>{state.isComplete ? text : `${why}: ${text}`}</Progress>;
  }
  return (
    <Progress action="Stop" onAction={onStop} isBusy>
      <progress value={bytes} max={allBytes} aria-label="Searched" />
      {text}
    </Progress>
  );
}

/** The part of a message around what was found. */
function excerptOf({ bytes, contentType, excerpt }: Hit) {
  if (excerpt === undefined) {
    return previewOf(bytes, kindOfType(contentType)).map(([, piece]) => piece).join("");
  }
  const [before, found, after] = excerpt.map(visibleLine);
  return (
    <>
      <span class="long">{before}</span>
      <mark>{found}</mark>
      {after}
    </>
  );
}
