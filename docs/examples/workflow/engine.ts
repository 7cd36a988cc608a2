// Durable workflows, with one stream for each run. See docs/workflows.md.
//
// Each entry in the stream wakes a worker. The worker replays the workflow's function with the
// recorded results, up to the first call that has none. It performs that call, and appends the
// outcome, which wakes a worker again. So a crash can only interrupt one step.

import {
  GiveUp,
  hasCode,
  RetryLater,
  type Stream,
  type Ursula,
  type WorkOptions,
} from "@ursula/client";

/** A message of a run's stream. If a step or a wait has several outcomes, the first one counts. */
export type Entry =
  | { type: "started"; version: number; key: string; value: unknown }
  | { type: "done" | "received"; name: string; value?: unknown }
  | { type: "retrying" | "failed"; name: string; error: string }
  | { type: "waiting"; name: string; until?: number }
  | { type: "elapsed"; name: string }
  | { type: "ended"; value?: unknown; error?: string };

/** The work of a step. `key` is its idempotency key, which is the same in every attempt. */
export type Effect<T> = (key: string, signal: AbortSignal) => T | Promise<T>;

/** What a workflow's function can do. Each call needs a name that is unique within the run. */
export interface Run {
  readonly id: string;
  /**
   * Calls `effect` until its result is recorded, and returns that result as JSON has stored it.
   * Throws `StepFailed` once the effect has thrown `GiveUp`, or any error `attempts` times.
   */
  step<T>(name: string, effect: Effect<T>, options?: { attempts?: number }): Promise<T>;
  /** Returns the value of `Workflow.send()`, or undefined after the timeout. */
  waitFor<T>(name: string, timeoutMs: number): Promise<T | undefined>;
  sleep(name: string, ms: number): Promise<void>;
}

/** A workflow's function. It runs many times, so all I/O, clocks and random numbers belong in steps. */
export type Body<Input> = (run: Run, input: Input) => Promise<unknown>;

/** A step has failed for good. Catch this to compensate for earlier steps. */
export class StepFailed extends Error {}

const RETRY_MS_MIN = 1_000, RETRY_MS_MAX = 600_000;

/** The runs of one workflow, in the streams `NAME/ID`. */
export class Workflow<Input> {
  readonly #ursula: Ursula;
  readonly #name: string;
  readonly #versions: Record<number, Body<Input>>;

  /** A run keeps the version that was the highest at its start. */
  constructor(ursula: Ursula, name: string, versions: Record<number, Body<Input>>) {
    this.#ursula = ursula;
    this.#name = name;
    this.#versions = versions;
  }

  /** The stream of a run. It is closed when the run has ended. */
  stream(id: string): Stream<Entry> {
    // The workers' pattern wouldn't match such a name.
    if (!id || id.includes("/")) throw new TypeError(`the id "${id}" is empty or has a slash`);
    return this.#ursula.stream(`${this.#name}/${id}`);
  }

  /** Starts a run. Returns false, and changes nothing, if the id has a run, even an ended one. */
  async start(id: string, input: Input): Promise<boolean> {
    const version = Math.max(...Object.keys(this.#versions).map(Number));
    const first: Entry = { type: "started", version, key: crypto.randomUUID(), value: input };
    const isNew = await this.stream(id).create({ messages: [first] }).catch((error) => {
      if (!hasCode(error, "stream_exists")) throw error; // as for a closed stream
      return false;
    });
    if (!isNew) await historyOf(this.stream(id)); // It throws if the stream is no run.
    return isNew;
  }

  /** Answers a `waitFor()`, even in advance. Returns false if its timeout or another value was first. */
  async send(id: string, name: string, value: NonNullable<unknown> | null): Promise<boolean> {
    if (value === undefined) throw new TypeError("undefined stands for a timeout");
    const stream = this.stream(id);
    await stream.append({ type: "received", name, value }).catch((error) => {
      if (!hasCode(error, "stream_closed")) throw error;
    });
    const first = find(await historyOf(stream), name, "received", "elapsed");
    return first?.type === "received" && JSON.stringify(first.value) === JSON.stringify(value);
  }

  /** Works on runs until `options.signal` is aborted. Any number of processes can call this. */
  async work({ leaseMs, ...options }: WorkOptions & { leaseMs?: number } = {}): Promise<void> {
    const workers = this.#ursula.subscription(this.#name);
    await workers.createOrUpdate({ pattern: `${this.#name}/*`, since: "beginning", leaseMs });
    await workers.work(async ({ stream: name, incarnation, signal }) => {
      const stream = this.#ursula.stream<Entry>(name, { incarnation });
      const history = await historyOf(stream, signal), [{ version, value }] = history;
      if (history.at(-1)?.type === "ended") return void await stream.close();
      const body = this.#versions[version];
      if (!body) throw new Error(`${name} needs version ${version}, which this worker lacks`);
      const turn = new Turn(name.slice(this.#name.length + 1), stream, history, signal);
      await turn.play((run) => body(run, value as Input));
    }, { concurrency: 10, ...options });
  }
}

type History = [Entry & { type: "started" }, ...Entry[]];

/** Reads a run up to its end. Without all of its entries, recorded steps would run again. */
async function historyOf(stream: Stream<Entry>, signal?: AbortSignal): Promise<History> {
  const entries = await Array.fromAsync(stream.open({ live: false, signal }));
  if (entries[0]?.type !== "started") throw new Error(`${stream.name} lacks the start of a run`);
  const end = entries.findIndex((entry) => entry?.type === "ended");
  return (end < 0 ? entries : entries.slice(0, end + 1)) as History;
}

/** Returns the first entry of a step or a wait that has one of these types. */
function find<T extends Entry["type"]>(history: Entry[], name: string, ...types: T[]) {
  return history.find((entry): entry is Entry & { type: T } =>
    types.includes(entry?.type as T) && "name" in entry && entry.name === name
  );
}

/** One replay of a run, and the one action that follows it. */
class Turn implements Run {
  readonly id: string;
  readonly #stream: Stream<Entry>;
  readonly #history: History;
  readonly #signal: AbortSignal;
  readonly #names = new Set<string>();
  readonly #suspended = Promise.withResolvers<void>();
  /** What the first call without a recorded outcome needs. */
  #action: (() => Promise<unknown>) | undefined;
  #isActing = false;

  constructor(id: string, stream: Stream<Entry>, history: History, signal: AbortSignal) {
    this.id = id;
    this.#stream = stream;
    this.#history = history;
    this.#signal = signal;
  }

  /** Throws any error of the function but `StepFailed`, so that the run waits for a fix of the bug. */
  async play(body: (run: Run) => Promise<unknown>): Promise<void> {
    const end = (outcome: object) => () => this.#stream.append({ type: "ended", ...outcome });
    const ending = body(this).then((value) => end({ value }), (error) => {
      if (error instanceof StepFailed) return end({ error: error.message });
      throw error;
    });
    await Promise.race([this.#suspended.promise, ending]);
    await new Promise((resolve) => setTimeout(resolve)); // for other branches of `Promise.all()`
    const act = this.#action ?? await ending;
    this.#signal.throwIfAborted();
    this.#isActing = true;
    await act();
  }

  async step<T>(name: string, effect: Effect<T>, { attempts = Infinity } = {}): Promise<T> {
    await this.#claim(name);
    const outcome = find(this.#history, name, "done", "failed");
    if (!outcome) return await this.#suspend(() => this.#attempt(name, effect, attempts));
    if ("error" in outcome) throw new StepFailed(`${name}: ${outcome.error}`);
    return outcome.value as T;
  }

  async waitFor<T>(name: string, timeoutMs: number): Promise<T | undefined> {
    const outcome = await this.#wait(name, timeoutMs, "received", "elapsed");
    return outcome.type === "received" ? outcome.value as T : undefined;
  }

  async sleep(name: string, ms: number): Promise<void> {
    await this.#wait(name, ms, "elapsed");
  }

  async #attempt(name: string, effect: Effect<unknown>, attempts: number): Promise<unknown> {
    let value: unknown;
    try {
      value = await effect(`${this.#history[0].key}/${encodeURIComponent(name)}`, this.#signal);
    } catch (cause) {
      // A shutdown is no failure. Nor is a crash, which is why the job's `attempt` is of no use here.
      if (this.#signal.aborted || cause instanceof RetryLater) throw cause;
      const error = cause instanceof Error ? cause.message : String(cause);
      const retries = this.#history.filter((entry) => find([entry], name, "retrying")).length;
      const isFinal = cause instanceof GiveUp || retries + 1 >= attempts;
      await this.#stream.append({ type: isFinal ? "failed" : "retrying", name, error });
      if (isFinal) return;
      throw new RetryLater(Math.min(RETRY_MS_MIN * 2 ** retries, RETRY_MS_MAX), { cause });
    }
    return await this.#stream.append({ type: "done", name, value }).catch((cause) => {
      const problem = `the result of "${name}" in ${this.#stream.name} isn't stored: ${cause}`;
      throw cause instanceof TypeError ? new TypeError(problem, { cause }) : cause;
    });
  }

  async #wait(name: string, ms: number, ...endings: ("received" | "elapsed")[]): Promise<Entry> {
    await this.#claim(name);
    if (typeof ms !== "number" || Number.isNaN(ms)) {
      await this.#fail(new TypeError(`"${name}" needs a number of milliseconds, or Infinity`));
    }
    return find(this.#history, name, ...endings) ?? await this.#suspend(async () => {
      const waiting = find(this.#history, name, "waiting");
      if (!waiting) {
        const until = ms === Infinity ? undefined : Date.now() + ms;
        await this.#stream.append({ type: "waiting", name, until });
      } else if (waiting.until !== undefined) {
        // The key replaces a timer that still waits. One that has just fired gets a harmless twin.
        const timer = {
          deliverAt: new Date(waiting.until),
          key: `${this.#history.indexOf(waiting)}`,
        };
        await this.#stream.append({ type: "elapsed", name }, timer);
      }
    });
  }

  async #claim(name: string): Promise<void> {
    if (this.#isActing) throw new Error(`a step can't contain "${name}"`);
    if (this.#names.has(name)) await this.#fail(new Error(`the name "${name}" is used twice`));
    this.#names.add(name);
  }

  /** Never settles, because an exception would run the function's `catch` and `finally` blocks. */
  #suspend(act: () => Promise<unknown>): Promise<never> {
    this.#action ??= act;
    this.#suspended.resolve();
    return new Promise(() => {});
  }

  #fail(error: unknown): Promise<never> {
    return this.#suspend(() => Promise.reject(error));
  }
}
