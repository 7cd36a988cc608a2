/**
 * Calls a handler, and stops waiting for it when its time is up.
 *
 * @module
 */

import { after, onAbort } from "../abort.ts";
import { abort, namedError, reasonOf, throwIfAborted } from "../runtime.ts";

/** How long a handler can take to end after its signal was aborted. */
const END_MS = 1_000;

/** When a handler has to end. */
export interface HandlerLimits {
  /** How long it can take. */
  readonly timeoutMs?: number | undefined;
  /** Aborted if another worker may have the same events. */
  readonly lost: AbortSignal;
  /** Aborted if the job is cancelled. */
  readonly cancelled?: AbortSignal | undefined;
  /** Aborted if the worker has no more time. */
  readonly over?: AbortSignal | undefined;
  /** Whether a call is unfinished if it returns after its signal was aborted. */
  readonly failsOnAbort?: boolean;
}

/** One call of a handler. */
export class HandlerCall {
  #control: AbortController | undefined;
  #isSignalUsed = false;

  /** Created on demand, because a signal costs more than all the rest of a call. */
  get signal(): AbortSignal {
    this.#isSignalUsed = true;
    return (this.#control ??= new AbortController()).signal;
  }

  /** @throws the reason of the abort, if the handler may have returned because of it */
  checkUndisturbed(): void {
    if (this.#isSignalUsed) throwIfAborted(this.signal);
  }

  abort(reason: unknown): void {
    this.#control ??= new AbortController();
    abort(this.#control, reason);
  }
}

/** Makes one call after another, each with its own signal and timeout. */
export class TimeLimits {
  readonly #failsOnAbort: boolean;
  readonly #timeoutMs: number;
  readonly #listeners: (() => void)[];
  #running: { readonly call: HandlerCall; fail(reason: unknown): void } | undefined;
  #cancelEnd: (() => void) | undefined;

  constructor(
    { timeoutMs = Infinity, lost, cancelled, over, failsOnAbort = false }: HandlerLimits,
  ) {
    this.#failsOnAbort = failsOnAbort;
    this.#timeoutMs = timeoutMs;
    this.#listeners = [
      onAbort(lost, () => this.#running?.call.abort(reasonOf(lost))),
      onAbort(cancelled, () => this.#running?.call.abort(reasonOf(cancelled))),
      onAbort(over, () => this.#end(reasonOf(over))),
    ];
  }

  /**
   * Calls a handler, and waits for the result. If its time is up, it has a last second to end.
   *
   * @throws the reason if its time is up
   */
  async call<R>(handler: (call: HandlerCall) => Promise<R>): Promise<R> {
    const call = new HandlerCall();
    let timeout: Error | undefined;
    const cancelTimeout = this.#timeoutMs === Infinity ? undefined : after(this.#timeoutMs, () => {
      const message = `the handler has not finished within ${this.#timeoutMs} ms (timeoutMs)`;
      timeout = namedError("TimeoutError", message);
      this.#end(timeout);
    });
    try {
      const result = await new Promise<R>((resolve, fail) => {
        this.#running = { call, fail };
        handler(call).then(resolve, fail);
      });
      if (timeout) throw timeout;
      if (this.#failsOnAbort) call.checkUndisturbed();
      return result;
    } catch (reason) {
      throw timeout ?? reason;
    } finally {
      this.#running = undefined;
      cancelTimeout?.();
      this.#cancelEnd?.();
    }
  }

  close(): void {
    for (const forget of this.#listeners) forget();
  }

  #end(reason: unknown): void {
    const running = this.#running;
    if (!running) return;
    running.call.abort(reason);
    this.#cancelEnd?.();
    this.#cancelEnd = after(END_MS, () => running.fail(reason));
  }
}
