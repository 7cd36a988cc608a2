/**
 * The client and `ursulactl` use global timers, time, random numbers and `fetch`. For the time of a
 * run, these are simulated:
 *
 * ```ts
 * using _globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
 * const reader = new SimProcess("reader");
 * await clock.until(reader.run(() => stream.read()));
 * ```
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { createHash, createPublicKey, type KeyObject, verify } from "node:crypto";
import type { Clock, Timer } from "../../io/mod.ts";
import type { SimRandom } from "./random.ts";

/** The real `performance.now()`, also during a run. */
export const realNowMs: () => number = performance.now.bind(performance);

const running = new AsyncLocalStorage<SimProcess | undefined>();

/** A program outside the cluster. All programs share the globals, which tell them apart by this. */
export class SimProcess {
  readonly name: string;
  /** Called when the process is killed. */
  readonly onKill = new Set<() => void>();
  #isKilled = false;

  constructor(name: string) {
    this.name = name;
  }

  /** The process whose code runs now. */
  static get current(): SimProcess | undefined {
    return running.getStore();
  }

  /** Calls `work` as a part of no process, so that it outlives the current one. */
  static outside<T>(work: () => T): T {
    return running.run(undefined, work);
  }

  get isKilled(): boolean {
    return this.#isKilled;
  }

  /** Calls `work`. Its timers and requests belong to this process, also after an `await`. */
  run<T>(work: () => T): T {
    return running.run(this, work);
  }

  /** Calls `work`. Never settles if the process is killed before or meanwhile. */
  unlessKilled<T>(work: () => Promise<T>): Promise<T> {
    const never = () => new Promise<never>(() => {});
    return this.#isKilled ? never() : work().finally(() => this.#isKilled ? never() : undefined);
  }

  /** Closes its connections. Its timers never fire, and its requests never end. */
  kill(): void {
    this.#isKilled = true;
    for (const call of this.onKill) call();
    this.onKill.clear();
  }
}

/** Replaces `Date.now()`, `setTimeout()` and `setInterval()` until it is disposed. */
export class GlobalTimers implements Disposable {
  readonly #clock: Clock;
  readonly #timers = new Map<unknown, Timer>();
  readonly #restores: (() => void)[];
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    const clearReal = clearTimeout;
    const clear = (id: number) => {
      // Real timers from before are objects.
      if (typeof id === "object") return clearReal(id);
      this.#timers.get(id)?.cancel();
      this.#timers.delete(id);
    };
    const starter = (repeats: boolean) => (call: Callback, ms = 0, ...args: unknown[]) =>
      this.#start(++this.#count, () => call(...args), Number(ms) || 0, repeats);
    this.#restores = [
      replace(Date, { now: () => Math.floor(clock.wallMs()) }),
      replace(globalThis, {
        setTimeout: starter(false),
        setInterval: starter(true),
        clearTimeout: clear,
        clearInterval: clear,
      }),
    ];
  }

  /** Number of active timers. */
  get pending(): number {
    return this.#timers.size;
  }

  [Symbol.dispose](): void {
    for (const timer of this.#timers.values()) timer.cancel();
    this.#timers.clear();
    for (const restore of this.#restores) restore();
  }

  #start(id: number, call: () => void, ms: number, repeats: boolean): number {
    const owner = SimProcess.current;
    const fire = () => {
      this.#timers.delete(id);
      if (owner?.isKilled) return;
      running.run(owner, () => {
        // An interval of 0 would keep time from passing.
        if (repeats) this.#start(id, call, Math.max(ms, 1), repeats);
        call();
      });
    };
    this.#timers.set(id, this.#clock.setTimer(ms, fire));
    return id;
  }
}

type Callback = (...args: unknown[]) => void;

/** What takes the place of the globals. */
export interface SimGlobals {
  readonly clock: Clock;
  readonly random: SimRandom;
  readonly fetch: typeof fetch;
}

let isSimulated = false;

/**
 * Replaces the globals until the result is disposed, which cancels the timers that are left.
 * @throws Error if another run has replaced them
 */
export function simulateGlobals({ clock, random, fetch }: SimGlobals): Disposable {
  if (isSimulated) throw new Error("only one run at a time can simulate the globals");
  isSimulated = true;
  const timers = new GlobalTimers(clock);
  const restores = [
    replace(globalThis, {
      fetch,
      Date: new Proxy(Date, {
        construct: (real, args, target) =>
          Reflect.construct(real, args.length === 0 ? [Date.now()] : args, target),
      }),
    }),
    replace(performance, { now: () => clock.monotonicMs() }),
    replace(Math, { random: () => random.next() }),
    replace(AbortSignal, { timeout: timeoutSignal }),
    replace(crypto, {
      subtle: SUBTLE,
      randomUUID: () => uuidOf(random.bytes(16)),
      getRandomValues(view: ArrayBufferView) {
        bytesOf(view).set(random.bytes(view.byteLength));
        return view;
      },
    }),
  ];
  return {
    [Symbol.dispose]() {
      for (const restore of restores) restore();
      timers[Symbol.dispose]();
      isSimulated = false;
    },
  };
}

/**
 * The parts of WebCrypto that the client uses. The real ones end on another thread, at a moment
 * that no seed decides. The server signs webhooks with `node:crypto`, which is synchronous.
 */
const SUBTLE = {
  digest: (algorithm: string, data: BufferSource) =>
    Promise.try(() => {
      const hash = createHash(algorithm.replace("-", "")).update(bytesOf(data));
      return Uint8Array.from(hash.digest()).buffer;
    }),
  importKey: (format: "jwk", key: { kty: string }) =>
    Promise.try(() => createPublicKey({ format, key })),
  verify: (_: "Ed25519", key: KeyObject, signature: BufferSource, data: BufferSource) =>
    Promise.try(() => verify(null, bytesOf(data), key, bytesOf(signature))),
};

function timeoutSignal(ms: number): AbortSignal {
  const control = new AbortController();
  setTimeout(() => control.abort(new DOMException("Signal timed out.", "TimeoutError")), ms);
  return control.signal;
}

function uuidOf(bytes: Uint8Array): string {
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return hex.replace(/(.{8})(.{4}).(.{3}).(.{3})(.{12})/, "$1-$2-4$3-8$4-$5");
}

function bytesOf(data: ArrayBuffer | ArrayBufferView): Uint8Array {
  if (!ArrayBuffer.isView(data)) return new Uint8Array(data);
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

/** Gives properties other values. Returns how to undo that. */
function replace(target: object, values: Record<string, unknown>): () => void {
  const before = Object.entries(values).map(([name, value]) => {
    const descriptor = Object.getOwnPropertyDescriptor(target, name);
    Object.defineProperty(target, name, { value, configurable: true, writable: true });
    return { name, descriptor };
  });
  return () => {
    for (const { name, descriptor } of before) {
      if (descriptor === undefined) Reflect.deleteProperty(target, name);
      else Object.defineProperty(target, name, descriptor);
    }
  };
}
