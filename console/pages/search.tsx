import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { connection, token } from "../api/server.ts";
import type { StreamFacts, StreamName } from "../api/streams.ts";
import type { FeedStart } from "../messages/feed.ts";
import { filterOf } from "../search/filter.ts";
import { NOTHING_FOUND, Search, type SearchState, startWorker } from "../search/search.ts";
import { formatCount } from "../text/numbers.ts";
import { SearchInput } from "../ui/search_input.tsx";
import { createStore, useStore } from "../ui/store.ts";

/** Expressions that were entered here. Those of a link only run when somebody asks for it. */
const approved = new Set<string>();

/** A search in a stream. */
export interface Searching {
  readonly state: SearchState;
  /** Starts a search with an expression that somebody else may have written. */
  readonly start: (() => void) | undefined;
  readonly stop: () => void;
}

/** Looks for messages while there is something to find. */
export function useSearch(
  name: StreamName,
  from: FeedStart,
  find: string | undefined,
  facts: StreamFacts | undefined,
): Searching | undefined {
  const store = useMemo(() => createStore<SearchState>(NOTHING_FOUND), []);
  const state = useStore(store);
  const search = useRef<{ started: Search; stop: () => void } | undefined>(undefined);
  const [, render] = useState(0);
  const { returns } = useStore(connection);
  const credentials = useStore(token);
  const filter = find === undefined ? undefined : filterOf(find);
  const mayRun = filter !== undefined && ("text" in filter || approved.has(filter.expression));
  useEffect(() => {
    if (filter === undefined || facts === undefined || !mayRun) return;
    const worker = startWorker();
    const started = new Search(name, facts, from, filter, store, worker);
    const stop = () => {
      started.stop();
      worker.terminate();
    };
    search.current = { started, stop };
    return stop;
  }, [name.bucket, name.stream, from, find, mayRun, facts?.incarnation, returns, credentials]);
  useEffect(() => {
    if (search.current !== undefined && facts !== undefined) {
      search.current.started.tail = facts.tail;
    }
  }, [facts?.tail]);
  if (find === undefined) return undefined;
  const start = () => {
    approved.add(find);
    render((count) => count + 1);
  };
  return {
    state: mayRun ? state : { ...NOTHING_FOUND, isLoading: false, isRunning: false },
    start: mayRun ? undefined : start,
    stop: () => search.current?.stop(),
  };
}

/** An input to find messages. */
export function MessageSearch(
  { find, onFind }: { find: string | undefined; onFind: (find: string | undefined) => void },
) {
  return (
    <SearchInput
      label="Find messages"
      placeholder='Find text, or m.user === "u7"'
      value={find ?? ""}
      onChange={(text) => {
        const filter = filterOf(text);
        if ("expression" in filter) approved.add(text);
        onFind(text === "" ? undefined : text);
      }}
    />
  );
}

/** How far a search is, with a button to stop it. */
export function SearchProgress({ state, start, stop }: Searching) {
  const { bytes, allBytes, isRunning, messages, problem } = state;
  if (start !== undefined) {
    return (
      <Progress action="Run" onAction={start}>
        This link contains an expression. Your browser only runs it if you want that.
      </Progress>
    );
  }
  const found = `${formatCount(messages.length)} found in ${formatSize(bytes)}`;
  if (isRunning) {
    return (
      <Progress action="Stop" onAction={stop} isBusy>
        <progress value={bytes} max={allBytes} aria-label="Searched" />
        {found}
      </Progress>
    );
  }
  if (problem !== undefined) return <Progress>{problem}</Progress>;
  return <Progress>{bytes < allBytes ? `Stopped: ${found}` : found}</Progress>;
}

/** The state of a search, with a button. */
export function Progress(
  { action, onAction, isBusy = false, children }: {
    readonly action?: string;
    readonly onAction?: () => void;
    /** Whether the text changes all the time. Screen readers wait for its last change. */
    readonly isBusy?: boolean;
    readonly children: ComponentChildren;
  },
) {
  return (
    <div class="live finding">
      <span role="status" aria-busy={isBusy}>{children}</span>
      {action === undefined ? null : <button type="button" onClick={onAction}>{action}</button>}
    </div>
  );
}
