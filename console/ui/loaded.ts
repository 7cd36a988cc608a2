import { useEffect, useRef, useState } from "preact/hooks";
import { connection, token } from "../api/server.ts";
import { isTransient } from "./problem.tsx";
import { useStore } from "./store.ts";

/** Data from the server for a component. */
export interface Loaded<T> {
  /** The last value. It stays while a newer one is loaded, and after an error. */
  readonly value: T | undefined;
  readonly error: Error | undefined;
  readonly reload: () => void;
}

/** When to reload the data, in addition to when the server becomes available again. */
export interface ReloadOptions {
  /** Reload interval while the page is visible. */
  readonly everyMs?: number;
  /** Reload when this value changes. */
  readonly version?: unknown;
  /** Name for caching the last value for other components. */
  readonly keep?: string;
}

/** Pause after a temporary error. */
const RETRY_MS = 2000;

/** Cached values by name. Cleared with each new token, which can belong to somebody else. */
const kept = new Map<string, unknown>();
token.follow(() => kept.clear());

/**
 * Loads data for a component.
 *
 * @param inputs identifies the data; after a change, and with another token, the value is undefined
 * until the new data is loaded
 */
export function useLoaded<T>(
  load: (signal: AbortSignal) => Promise<T>,
  inputs: readonly unknown[],
  { everyMs, version, keep }: ReloadOptions = {},
): Loaded<T> {
  const { returns } = useStore(connection);
  const credentials = useStore(token);
  const [reloads, setReloads] = useState(0);
  const of = JSON.stringify([credentials, inputs]);
  const [loaded, setLoaded] = useState<{ of: string; value?: T; error?: Error }>(() => {
    const value = kept.get(`${keep} ${of}`) as T | undefined;
    return value === undefined ? { of } : { of, value };
  });
  const latest = useRef(load);
  latest.current = load;
  useEffect(() => {
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const run = async () => {
      let againMs = everyMs;
      try {
        const value = await latest.current(abort.signal);
        if (abort.signal.aborted) return;
        setLoaded({ of, value });
        if (keep !== undefined) kept.set(`${keep} ${of}`, value);
      } catch (reason) {
        if (abort.signal.aborted) return;
        const error = reason instanceof Error ? reason : new Error(String(reason));
        setLoaded((before) => before.of === of ? { ...before, error } : { of, error });
        if (isTransient(error)) againMs ??= RETRY_MS;
      }
      if (againMs !== undefined) timer = setTimeout(runWhenVisible, againMs);
    };
    const runWhenVisible = () => {
      if (!document.hidden) run();
      else document.addEventListener("visibilitychange", run, { once: true, signal: abort.signal });
    };
    run();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [of, returns, reloads, everyMs, version]);
  const { value, error } = loaded.of === of ? loaded : {};
  return { value, error, reload: () => setReloads((count) => count + 1) };
}
