import { useEffect, useRef, useState } from "preact/hooks";
import { hasStatus } from "../../client/errors.ts";
import { connection, token } from "../api/server.ts";
import type { ListPage } from "../api/streams.ts";
import { useStore } from "./store.ts";

/** A list that is loaded page by page as you scroll. */
export interface Listing<T> {
  readonly items: readonly T[];
  readonly hasMore: boolean;
  readonly isLoading: boolean;
  readonly error: Error | undefined;
  /** Loads the next page, unless it is already loading. */
  readonly more: () => void;
  /** Loads all loaded pages again. */
  readonly reload: () => void;
}

/** Maximum number of items in memory. To find others, look for their names. */
const ITEMS_MAX = 200_000;
/** Interval for reloading a list. */
const REFRESH_MS = 5000;
/** A long list is reloaded less often: the pause is at least this many times as long as a reload. */
const PAUSE_FACTOR = 5;

interface State<T> {
  readonly of: string;
  readonly items: readonly T[];
  readonly pages: number;
  readonly next: string | null;
  readonly isLoading: boolean;
  readonly error: Error | undefined;
}

/** Recently shown lists, so that the back button shows them immediately. */
const shownBefore = new Map<string, State<unknown>>();
const SHOWN_BEFORE_MAX = 8;
token.follow(() => shownBefore.clear());

function remember(state: State<unknown>): void {
  shownBefore.delete(state.of);
  shownBefore.set(state.of, state);
  const [oldest] = shownBefore.keys();
  if (shownBefore.size > SHOWN_BEFORE_MAX && oldest !== undefined) shownBefore.delete(oldest);
}

/** Loads a list. Reloads its pages regularly, so that deleted items leave it. */
export function useListing<T>(
  load: (after: string, signal: AbortSignal) => Promise<ListPage<T>>,
  inputs: readonly unknown[],
): Listing<T> {
  const { returns } = useStore(connection);
  const credentials = useStore(token);
  const of = JSON.stringify([credentials, inputs]);
  const empty: State<T> = {
    of,
    items: [],
    pages: 0,
    next: null,
    isLoading: true,
    error: undefined,
  };
  const [state, setState] = useState(shownBefore.get(of) as State<T> | undefined ?? empty);
  const [reloads, setReloads] = useState(0);
  const shown = state.of === of ? state : empty;
  const latest = useRef({ load, shown });
  latest.current = { load, shown };
  const abort = useRef<AbortController | undefined>(undefined);
  /** When the next reload may start. */
  const dueMs = useRef(0);

  const show = (state: State<T>) => {
    remember(state);
    setState(state);
  };
  /** Adds pages to `start` until there are `wanted` of them. */
  const read = async (start: Pick<State<T>, "items" | "pages" | "next">, wanted: number) => {
    abort.current?.abort();
    const { signal } = abort.current = new AbortController();
    const { load } = latest.current;
    const startMs = performance.now();
    dueMs.current = Infinity;
    try {
      let { items, pages, next } = start;
      for (; next !== null && pages < wanted; pages++) {
        const page: ListPage<T> = await load(next, signal);
        if (signal.aborted) return;
        items = items.concat(page.items);
        next = items.length >= ITEMS_MAX ? null : page.next;
      }
      show({ of, items, pages, next, isLoading: false, error: undefined });
      dueMs.current = performance.now() + (performance.now() - startMs) * PAUSE_FACTOR;
    } catch (reason) {
      if (signal.aborted) return;
      const error = reason instanceof Error ? reason : new Error(String(reason));
      // The whole list may be deleted, or not for this token.
      const kept = hasStatus(error, 401, 403, 404, 410) ? empty : latest.current.shown;
      show({ ...kept, isLoading: false, error });
      dueMs.current = 0;
    }
  };

  useEffect(() => {
    // Fewer pages would be shorter than the current scroll position.
    const refresh = () =>
      read({ items: [], pages: 0, next: "" }, Math.max(1, latest.current.shown.pages));
    refresh();
    const timer = setInterval(() => {
      if (performance.now() >= dueMs.current && !document.hidden) refresh();
    }, REFRESH_MS);
    return () => {
      abort.current?.abort();
      clearInterval(timer);
    };
  }, [of, returns, reloads]);

  const more = () => {
    const { shown } = latest.current;
    if (shown.next === null || shown.isLoading) return;
    setState(latest.current.shown = { ...shown, isLoading: true });
    read(shown, shown.pages + 1);
  };
  return {
    ...shown,
    hasMore: shown.next !== null,
    more,
    reload: () => setReloads((count) => count + 1),
  };
}
