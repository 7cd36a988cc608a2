import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { token } from "../api/server.ts";
import { kindOfType, previewOf } from "../messages/preview.ts";
import { goTo, hashOf, type Route } from "../route.ts";
import {
  type BucketSearchState,
  type Hit,
  HITS_MAX,
  NO_HITS,
  searchBucket,
} from "../search/bucket_search.ts";
import { type Filter, filterOf } from "../search/filter.ts";
import { formatCount, formatMoment, formatTime, plural } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Heading } from "../ui/heading.tsx";
import { explainError } from "../ui/problem.tsx";
import { createStore, useStore } from "../ui/store.ts";
import { ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import { Progress } from "./search.tsx";

/** How many characters to show before the text that was found. */
const BEFORE_LENGTH = 24;

/** The last search, so that the back button shows it at once. */
let last: { readonly hash: string; readonly state: BucketSearchState } | undefined;
token.follow(() => last = undefined);

/** Finds messages in all streams of a bucket, or below a prefix. */
export function FindPage(route: Route & { readonly page: "find" }) {
  const { bucket } = route;
  const [prefix, setPrefix] = useState(route.prefix);
  const [find, setFind] = useState(route.find);
  const store = useMemo(() => {
    return createStore<BucketSearchState | undefined>(
      last?.hash === hashOf(route) ? last.state : undefined,
    );
  }, []);
  const state = useStore(store);
  const running = useRef<AbortController | undefined>(undefined);
  const input = useRef<HTMLInputElement>(null);
  const stop = () => {
    running.current?.abort();
    if (store.value !== undefined) store.value = { ...store.value, isRunning: false };
  };
  const start = () => {
    stop();
    const to = { ...route, prefix, find };
    goTo(to, true);
    const found = createStore(NO_HITS);
    found.follow(() => {
      store.value = found.value;
      last = { hash: hashOf(to), state: { ...found.value, isRunning: false } };
    });
    running.current = new AbortController();
    searchBucket(bucket, prefix, filterOf(find), found, running.current.signal);
  };
  useEffect(() => {
    // An expression in a link only runs when somebody asks for it.
    if (state === undefined && find !== "" && "text" in filterOf(find)) start();
    else if (state === undefined) input.current?.focus();
    return () => running.current?.abort();
  }, []);
  const hits = state?.hits ?? [];
  const placeOf = ({ stream, offset }: Hit): Route => (
    { page: "stream", bucket, stream, from: offset, beside: offset }
  );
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
          start();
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
        {state === undefined ? null : <Summary state={state} onStop={stop} />}
      </form>
      {state?.problem === undefined ? null : (
        <p class="outdated" role="alert">
          {state.skipped > 0 ? `${plural(state.skipped, "stream")} couldn't be searched: ` : ""}
          {explainError(state.problem)}
        </p>
      )}
      <VirtualList
        label="Messages"
        place={hashOf(route)}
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
              <span role="gridcell">{excerptOf(hit, filterOf(route.find))}</span>
              <span role="gridcell" class="number minor" title={formatTime(hit.atMs)}>
                {formatMoment(hit.atMs, Date.now())}
              </span>
            </>
          )}
        onOpen={(index) => hits[index] && goTo(placeOf(hits[index]))}
      >
        <p class="empty">
          {state === undefined
            ? "Your browser reads the streams, beginning with those that were written last."
            : state.isRunning
            ? "Nothing found yet."
            : "Nothing found."}
        </p>
      </VirtualList>
    </section>
  );
}

function Summary({ state, onStop }: { state: BucketSearchState; onStop: () => void }) {
  const { hits, streams, allStreams, bytes, allBytes, isRunning } = state;
  const text = `${formatCount(hits.length)} found in ${formatCount(streams)} of ` +
    `${plural(allStreams, "stream")}, ${formatSize(bytes)} read`;
  if (!isRunning) {
    const why = hits.length >= HITS_MAX ? "Stopped, since that is enough" : "Stopped";
    return <Progress>{streams < allStreams ? `${why}: ${text}` : text}</Progress>;
  }
  return (
    <Progress action="Stop" onAction={onStop} isBusy>
      <progress value={bytes} max={allBytes} aria-label="Searched" />
      {text}
    </Progress>
  );
}

/** The part of a message around what was found. */
function excerptOf({ bytes, contentType }: Hit, filter: Filter) {
  const text = new TextDecoder().decode(bytes);
  const at = "text" in filter ? text.toLowerCase().indexOf(filter.text.toLowerCase()) : -1;
  if (at < 0 || !("text" in filter)) {
    return previewOf(bytes, kindOfType(contentType)).map(([, piece]) => piece).join("");
  }
  const [start, end] = [Math.max(0, at - BEFORE_LENGTH), at + filter.text.length];
  return (
    <>
      {start > 0 ? "…" : ""}
      <span class="long">{visibleLine(text.slice(start, at))}</span>
      <mark>{visibleLine(text.slice(at, end))}</mark>
      {visibleLine(text.slice(end, end + 200))}
    </>
  );
}
