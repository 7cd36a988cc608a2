import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { connection, token } from "../api/server.ts";
import type { StreamFacts, StreamName } from "../api/streams.ts";
import type { FeedStart } from "../messages/feed.ts";
import { filterOf } from "../search/filter.ts";
import { Matcher } from "../search/matcher.ts";
import { NOTHING_FOUND, Search, type SearchState } from "../search/search.ts";
import { formatCount } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { explainError } from "../ui/problem.tsx";
import { SearchInput } from "../ui/search_input.tsx";
import { createStore, useStore } from "../ui/store.ts";

/** Expressions that were entered here. Those of a link only run when somebody asks for it. */
const approved = new Set<string>();

/** Lets an entry run from now on. */
export function approve(find: string): void {
  approved.add(find);
}

/** Whether an entry is a text, or an expression that may run. */
export function isApproved(find: string): boolean {
  return "text" in filterOf(find) || approved.has(find);
}

/** A search in a stream. */
export interface Searching {
  readonly state: SearchState;
  /** Starts a search with an expression that somebody else may have written. */
  readonly start: (() => void) | undefined;
  readonly stop: () => void;
}

/** Looks through the whole stream while there is something to find. `from` only sets the order. */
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
  const mayRun = find !== undefined && isApproved(find);
  const isNewestFirst = from === "newest";
  useEffect(() => {
    if (facts === undefined || !mayRun) return;
    const abort = new AbortController();
    const matcher = new Matcher(filterOf(find), abort.signal);
    const started = new Search(name, facts, isNewestFirst, store, matcher);
    const stop = () => {
      started.stop();
      abort.abort();
    };
    search.current = { started, stop };
    return stop;
  }, [
    name.bucket,
    name.stream,
    isNewestFirst,
    find,
    mayRun,
    facts?.incarnation,
    returns,
    credentials,
  ]);
  useEffect(() => {
    if (search.current !== undefined && facts !== undefined) {
      search.current.started.tail = facts.tail;
    }
  }, [facts?.tail]);
  if (find === undefined) return undefined;
  const start = () => {
    approve(find);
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
        approve(text);
        onFind(text === "" ? undefined : text);
      }}
    />
  );
}

/** How far a search is, with a button to stop it. */
export function SearchProgress({ state, start, stop }: Searching) {
  const { bytes, allBytes, isRunning, messages, count, problem, mistake, error } = state;
  if (start !== undefined) return <Approval onRun={start} />;
  const found = `${formatCount(count)} found in ${formatSize(bytes)}`;
  if (isRunning) {
    return (
      <Progress action="Stop" onAction={stop} isBusy>
        <progress value={bytes} max={allBytes} aria-label="Searched" />
        {found}
      </Progress>
    );
  }
  const why = mistake?.message ?? problem;
  if (why !== undefined) return <Progress>{visibleLine(why)}</Progress>;
  // An empty list shows the error itself.
  if (error !== undefined && count > 0) {
    return <Progress>{`Stopped: ${found}. ${explainError(error)}`}</Progress>;
  }
  const text = found + shownOf(messages.length, count);
  if (state.isUpToDate) return <Progress>{text}</Progress>;
  return <Progress>{`Stopped: ${count > 0 ? "at least " : ""}${text}`}</Progress>;
}

/** The end of a summary, if the list doesn't have all matches. */
export function shownOf(shown: number, count: number): string {
  return shown < count ? `, ${formatCount(shown)} shown` : "";
}

/** Asks before an expression of a link runs. */
export function Approval({ onRun }: { onRun: () => void }) {
  return (
    <Progress action="Run" onAction={onRun}>
      This link contains an expression. Your browser only runs it if you want that.
    </Progress>
  );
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
