/**
 * Browser tabs on simulated time, whose timers can be throttled, and a server for their signals.
 *
 * @module
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { type ConnectOptions, Ursula } from "../../client/mod.ts";
import { JSON_STREAM } from "../client/answers.ts";
import { VirtualTime } from "../client/virtual_time.ts";

/** The stream whose default channel the server knows. */
export const ROOM = "rooms/1";

/** The conditions in a tab, which a test can change at any time. */
export interface Tab {
  /** Timers only run once in this time. 0 in a visible tab. */
  throttleMs: number;
  /** Replaces the server's responses. While it is set, the tab receives no signals. */
  failure?: (() => Response) | undefined;
  requests: number;
}

/** A {@linkcode Tab.failure} without a response. */
export function offline(): never {
  throw new TypeError("Failed to fetch");
}

/** Replaces the global timers until it is disposed. Unlike Chromium, it throttles every timer. */
export class Tabs implements AsyncDisposable {
  readonly #time = new VirtualTime();
  readonly #setTimeout = globalThis.setTimeout;
  readonly #current = new AsyncLocalStorage<{ tab: Tab; phaseMs: number }>();
  readonly #listeners = new Map<ReadableStreamDefaultController<Uint8Array>, Tab>();
  readonly #stop = new AbortController();
  #count = 0;

  constructor() {
    const active = new Set<number>();
    let lastId = 0;
    const timer = (repeats: boolean) => (call: () => void, ms = 0): number => {
      const id = ++lastId;
      const arm = (): void =>
        this.#schedule(ms, () => {
          if (active.has(id)) call();
          if (active.has(id) && repeats) arm();
        });
      active.add(id);
      arm();
      return id;
    };
    const clear = (id: number): boolean => active.delete(id);
    Object.assign(globalThis, { setTimeout: timer(false), clearTimeout: clear });
    Object.assign(globalThis, { setInterval: timer(true), clearInterval: clear });
  }

  /** Runs a program in a new tab. Its signal is aborted by `close()`, or at the end of the test. */
  open<T extends object>(
    program: (ursula: Ursula, signal: AbortSignal) => T,
    options: ConnectOptions = {},
  ): T & Tab & { close(): void } {
    const closed = new AbortController();
    const tab = { throttleMs: 0, requests: 0, close: () => closed.abort() };
    this.#stop.signal.addEventListener("abort", tab.close);
    const fetch: typeof globalThis.fetch = (url, init) =>
      this.#respond(tab, new Request(url, init));
    const ursula = new Ursula("http://one.test", { fetch, retryMs: 1_000, ...options });
    const context = { tab, phaseMs: this.#count++ * 23_300 };
    return Object.assign(tab, this.#current.run(context, program, ursula, closed.signal));
  }

  /** Lets simulated time pass. */
  pass(ms: number): Promise<void> {
    return this.#time.until(new Promise((resolve) => void this.#setTimeout(resolve, ms)));
  }

  #schedule(ms: number, call: () => void): void {
    const context = this.#current.getStore();
    if (!context) return void this.#setTimeout(call, ms);
    const run = (): void => this.#current.run(context, call);
    this.#setTimeout(() => {
      const { tab: { throttleMs }, phaseMs } = context;
      if (throttleMs === 0) run();
      else this.#setTimeout(run, throttleMs - (Date.now() + phaseMs) % throttleMs);
    }, ms);
  }

  async #respond(tab: Tab, request: Request): Promise<Response> {
    tab.requests++;
    await new Promise((resolve) => this.#setTimeout(resolve, 20));
    if (tab.failure) return tab.failure();
    if (request.url.endsWith("/live")) return this.#listen(tab);
    if (!request.url.includes("/signals/")) return new Response("[]", { headers: JSON_STREAM });
    const content = request.headers.get("content-type") === "application/json"
      ? { encoding: "json", data: [await request.text()] }
      : { encoding: "base64", data: btoa(String.fromCharCode(...await request.bytes())) };
    for (const [listener, { failure }] of this.#listeners) {
      if (!failure) listener.enqueue(eventOf("data", { stream: `${ROOM}//default`, ...content }));
    }
    return new Response(null, { status: 204 });
  }

  #listen(tab: Tab): Response {
    let listener: ReadableStreamDefaultController<Uint8Array>;
    const keepAlive = (): void => {
      if (!this.#listeners.has(listener)) return;
      if (!tab.failure) listener.enqueue(eventOf("control", { upToDate: true }));
      this.#setTimeout(keepAlive, 10_000);
    };
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        listener = controller;
        this.#listeners.set(listener, tab);
        keepAlive();
      },
      cancel: () => void this.#listeners.delete(listener),
    });
    return new Response(body, { headers: { "content-type": "text/event-stream" } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.pass(120_000);
    this.#time[Symbol.dispose]();
  }
}

function eventOf(type: string, data: object): Uint8Array {
  return new TextEncoder().encode(`event:${type}\ndata:${JSON.stringify(data)}\n\n`);
}
