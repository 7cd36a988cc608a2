import { urlOf } from "../api/server.ts";
import type { Filter } from "./filter.ts";
import type { Answer, Found, Part } from "./worker.ts";

/** An expression usually needs less than a second for a part. */
const EXPRESSION_MS_MAX = 10_000;
const NO_PART: Part = { first: 0, next: 0, content: [], contentType: "" };

/** An expression is wrong, whatever the messages are. */
export class ExpressionError extends Error {}

/** A thread that looks through one part of a stream at a time, until the signal aborts. */
export class Matcher {
  readonly filter: Filter;
  readonly #worker = new Worker(urlOf("/__ursula/console/search.js"), { type: "module" });
  /** Rejects if the expression can't be compiled. */
  readonly ready: Promise<unknown>;
  readonly #signal: AbortSignal;
  #answer = Promise.withResolvers<Answer>();

  constructor(filter: Filter, signal: AbortSignal) {
    this.filter = filter;
    this.#signal = signal;
    this.#worker.onmessage = ({ data }) => this.#answer.resolve(data);
    this.#worker.onerror = () => this.#end(new Error("the browser couldn't start the search"));
    signal.addEventListener("abort", () => this.#end(signal.reason));
    this.ready = this.#ask(NO_PART);
  }

  /**
   * Returns what is in a part.
   *
   * @throws {ExpressionError}
   */
  async match(part: Part): Promise<Found> {
    await this.ready;
    if ("text" in this.filter) return await this.#ask(part);
    const why = "The expression takes too long. It may have an endless loop.";
    const timer = setTimeout(() => this.#end(new ExpressionError(why)), EXPRESSION_MS_MAX);
    return await this.#ask(part).finally(() => clearTimeout(timer));
  }

  async #ask(part: Part): Promise<Found> {
    this.#signal.throwIfAborted();
    const { content } = part;
    this.#answer = Promise.withResolvers();
    const transfer = content instanceof Uint8Array ? [content.buffer] : [];
    this.#worker.postMessage({ part, filter: this.filter }, transfer);
    const answer = await this.#answer.promise;
    if ("mistake" in answer) throw new ExpressionError(answer.mistake);
    return answer;
  }

  #end(reason: unknown): void {
    this.#worker.terminate();
    this.#answer.reject(reason);
  }
}
