/**
 * Tells the requests of a job's handler from those of the rest of the program. A handler that deletes
 * its own stream, with any client, doesn't cancel its job, but a web route that deletes it does.
 *
 * @module
 */

/** A job whose handler is running. */
export interface RunningJob {
  /** Called when the handler deletes whatever has this path. */
  noteDeletion(path: string, reply: Promise<unknown>): void;
}

/** The part of `AsyncLocalStorage` that is needed here. */
interface Storage<T> {
  run<R>(value: T, call: () => R): R;
  getStore(): T | undefined;
}

/** Where runtimes have `AsyncLocalStorage`. An import would break bundles for browsers. */
interface Runtime {
  readonly AsyncLocalStorage?: new <T>() => Storage<T>;
  readonly process?: { getBuiltinModule?(name: string): unknown };
}

/** Created for the first job, because some edge runtimes throw for `getBuiltinModule()`. */
let context: Storage<RunningJob> | undefined;
/** Without `AsyncLocalStorage`, a request can be that of any job that is running. */
const running = new Set<RunningJob>();

/** Calls the handler of a job. */
export async function runAsJob<R>(job: RunningJob, handler: () => Promise<R>): Promise<R> {
  context ??= createStorage();
  if (context) return await context.run(job, handler);
  running.add(job);
  return await handler().finally(() => running.delete(job));
}

/** Returns the jobs whose handlers may be the caller. */
export function callingJobs(): Iterable<RunningJob> {
  const job = context?.getStore();
  return job ? [job] : running;
}

function createStorage(): Storage<RunningJob> | undefined {
  const runtime = globalThis as Runtime;
  const AsyncLocalStorage = runtime.AsyncLocalStorage ??
    (runtime.process?.getBuiltinModule?.("node:async_hooks") as Runtime)?.AsyncLocalStorage;
  return AsyncLocalStorage && new AsyncLocalStorage();
}
