/**
 * A chat on simulated time. Its backend only responds when a test says so.
 *
 * @module
 */

import assert from "node:assert/strict";
import { ChatSession, type ChatSessionOptions } from "../../adapters/ai.ts";
import type { Change } from "../../adapters/ai/changes.ts";
import type { ChatEvent } from "../../adapters/ai/log.ts";
import { type Access, Ursula } from "../../client/mod.ts";
import { JSON_STREAM } from "../client/answers.ts";
import { VirtualTime } from "../client/virtual_time.ts";

/** A request to the backend. */
export interface Post {
  readonly body: string;
  readonly headers: Headers;
  readonly change: Change;
  readonly signal: AbortSignal;
  readonly respond: (response: Response) => void;
}

/** Replaces the global timers until it is disposed. */
export class SimulatedChat implements AsyncDisposable {
  readonly posts: Post[] = [];
  /** What `onError` has got in all pages. */
  readonly errors: Error[] = [];
  /** Whether Ursula is unreachable. */
  isOffline = false;
  readonly #time = new VirtualTime();
  readonly #log: ChatEvent[] = [];
  readonly #pages = new Map<ChatSession, () => void>();
  #appended = Promise.withResolvers<void>();

  /** Returns a client that reads the chat's log. */
  client(token?: Access["token"]): Ursula {
    const fetch: typeof globalThis.fetch = (url, init) => this.#read(new Request(url, init));
    return new Ursula("http://ursula.test", { token, fetch });
  }

  /** Opens a page, and gives it time to load. */
  async open(options: Partial<ChatSessionOptions> = {}): Promise<ChatSession> {
    const page = new ChatSession({
      ursula: this.client(),
      stream: "chats/one",
      api: "http://app.test/api/chat",
      fetch: (_, init) => this.#post(init ?? {}),
      onError: (error) => this.errors.push(error),
      ...options,
    });
    this.#pages.set(page, page.subscribe(() => {}));
    await this.pass(100);
    return page;
  }

  /** Lets simulated time pass. */
  pass(ms: number): Promise<void> {
    return this.#time.until(new Promise((resolve) => setTimeout(resolve, ms)));
  }

  /** Returns a request to the backend. The first one is 0. */
  post(index: number): Post {
    const post = this.posts[index];
    assert.ok(post, `the backend has got request ${index}`);
    return post;
  }

  async respond(index: number, response: Response): Promise<void> {
    this.post(index).respond(response);
    await this.pass(10);
  }

  /** Appends the question of a request to the log, with an answer that keeps running. */
  async store(index: number, beatMs = 3_600_000): Promise<void> {
    const { change } = this.post(index);
    assert.ok("message" in change);
    const { id, message } = change;
    const messages = [message, { id, role: "assistant" as const, parts: [] }];
    const { sender } = JSON.parse(this.post(index).body);
    this.#log.push({ type: "change", id, messages, attempt: { id, key: id, beatMs, sender } });
    this.#appended.resolve();
    this.#appended = Promise.withResolvers();
    await this.pass(100);
  }

  #post({ body, headers, signal }: RequestInit): Promise<Response> {
    assert.ok(typeof body === "string" && signal);
    const { change } = JSON.parse(body);
    return new Promise((respond, reject) => {
      this.posts.push({ body, headers: new Headers(headers), change, signal, respond });
      signal.addEventListener("abort", () => reject(signal.reason));
    });
  }

  async #read({ url, signal }: Request): Promise<Response> {
    if (this.isOffline) throw new TypeError("Failed to fetch");
    const { pathname, searchParams } = new URL(url);
    if (!pathname.endsWith("/chats/one")) return new Response(null, { status: 404 });
    const from = Math.max(0, Number(searchParams.get("offset")));
    if (searchParams.has("live") && from === this.#log.length) {
      await new Promise((resolve, reject) => {
        this.#appended.promise.then(resolve);
        signal.addEventListener("abort", () => reject(signal.reason));
      });
    }
    const position = { "stream-next-offset": `${this.#log.length}`, "stream-up-to-date": "true" };
    return Response.json(this.#log.slice(from), { headers: { ...JSON_STREAM, ...position } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // A page only ends when it has nothing left to send.
    const fetch = () => Promise.resolve(Response.json({ result: "outdated" }));
    for (const [page, leave] of this.#pages) {
      page.options = { ...page.options, fetch };
      leave();
    }
    await this.pass(200_000);
    this.#time[Symbol.dispose]();
  }
}
