/**
 * Notices that a job was cancelled: somebody other than its handler has deleted its stream.
 *
 * @module
 */

import type { Connection } from "../transport/connection.ts";
import { deletions } from "../transport/deletions.ts";
import { UrsulaError } from "../errors.ts";
import { pathsOf, type StreamPaths } from "../encoding/path.ts";
import { after } from "./time_limits.ts";

/** How often to look for the stream while a handler runs. Shorter jobs cost no request. */
const CHECK_MS = 1_000;

/** The part of `AsyncLocalStorage` that is needed here. */
interface Storage<T> {
  run<R>(value: T, call: () => R): R;
  getStore(): T | undefined;
}

/** Where runtimes have it. An import would break bundles for browsers. */
interface Runtime {
  readonly AsyncLocalStorage?: new <T>() => Storage<T>;
  readonly process?: { getBuiltinModule?(name: string): unknown };
}

const runtime = globalThis as Runtime;
const { AsyncLocalStorage } = (runtime.process?.getBuiltinModule?.("node:async_hooks") ??
  runtime) as Runtime;
/** Tells a handler's own requests from others of the same program, such as those of a web route. */
const current = AsyncLocalStorage && new AsyncLocalStorage<Cancellation>();
/** Without that, a deletion by this program can be that of any handler that is running. */
const running = new Set<Cancellation>();

function onSend(path: string, response: Promise<unknown>): void {
  for (const job of current ? [current.getStore()] : running) job?.noteDeletion(path, response);
}

/** Watches the stream whose events a worker processes. */
export class Cancellation {
  /** The one that has the events, once that is known. */
  incarnation: string | undefined;
  readonly #connection: Connection;
  readonly #name: string;
  readonly #paths: StreamPaths;
  readonly #control = new AbortController();
  /** Whether the end of the stream doesn't cancel the job. Pending while the handler deletes it. */
  #isExempt: Promise<boolean>;
  #hasTtl = false;

  constructor(connection: Connection, name: string, isEnabled: boolean) {
    this.#connection = connection;
    this.#name = name;
    this.#paths = pathsOf(name);
    this.#isExempt = Promise.resolve(!isEnabled);
  }

  /** Aborted once the job is known to be cancelled. */
  get signal(): AbortSignal {
    return this.#control.signal;
  }

  /** Calls a handler, and looks for the stream until that call has ended. */
  async watch<R>(handler: () => Promise<R>): Promise<R> {
    let end: AbortController | undefined;
    const look = async () => {
      const { signal } = end ??= new AbortController();
      // An outage cancels nothing.
      await this.check(signal).catch(() => {});
      if (!signal.aborted && !this.signal.aborted) cancel = after(CHECK_MS, look);
    };
    let cancel = after(CHECK_MS, look);
    deletions.onSend = onSend;
    running.add(this);
    try {
      return await (current ? current.run(this, handler) : handler());
    } finally {
      running.delete(this);
      cancel();
      end?.abort();
    }
  }

  /** @throws {UrsulaError} `job_cancelled`, or why the server can't tell */
  async check(signal: AbortSignal | undefined): Promise<void> {
    const isNeeded = !this.signal.aborted && !await this.#isExempt;
    if (isNeeded && await this.#isGone(signal)) await this.noteEnd();
    this.signal.throwIfAborted();
  }

  /** The stream is gone. */
  async noteEnd(): Promise<void> {
    if (await this.#isExempt) return;
    const message = `the job was cancelled: its stream ${this.#name} was deleted`;
    this.#control.abort(new UrsulaError("job_cancelled", message));
  }

  /** The handler deletes or replaces whatever has this path. */
  noteDeletion(path: string, response: Promise<unknown>): void {
    const { flat, bucketed } = this.#paths;
    if (path !== flat && !bucketed.startsWith(`${path}/`)) return;
    // If there was nothing to delete, somebody else was faster.
    const isOwn = response.then(() => true, (reason) => Object(reason).maybeApplied !== false);
    this.#isExempt = this.#isExempt.then((isExempt) => isExempt || isOwn);
  }

  async #isGone(signal: AbortSignal | undefined): Promise<boolean> {
    // Only a read starts a TTL again, and a stream must not expire because its job takes long.
    const request = this.#hasTtl ? { query: { offset: "now" } } : { method: "HEAD", collect: true };
    try {
      const { headers } = await this.#connection.send(this.#paths.flat, { ...request, signal });
      this.#hasTtl ||= headers.has("stream-ttl");
      const found = headers.get("stream-incarnation");
      return !!found && !!this.incarnation && found !== this.incarnation;
    } catch (reason) {
      const { status } = Object(reason);
      if (status === 404 || status === 410) return true;
      throw reason;
    }
  }
}
