/**
 * A reader that follows a stream despite crashes, and stores everything that it gets.
 *
 * @module
 */

import { EventReader } from "../http/sse.ts";
import { pause } from "./random.ts";
import { broken } from "./writer.ts";

/** Pause before a failed request is repeated. */
const RETRY_MS = 50;

/** How to follow the stream. */
export type Following = "long-poll" | "sse";

/** The data that a reader got from a text stream. */
export class Reader {
  /** All text from the start of the stream. */
  seen = "";
  /** Incarnation of the stream. Another one is an error. */
  #incarnation: string | undefined;
  readonly #server: { readonly url: string };
  readonly #path: string;
  readonly #following: Following;

  /** Reads the stream at `path` from the start. */
  constructor(server: { readonly url: string }, path: string, following: Following) {
    this.#server = server;
    this.#path = path;
    this.#following = following;
  }

  /** Follows the stream until `stop` is aborted. */
  async run(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      try {
        await (this.#following === "sse" ? this.#events(stop) : this.#poll());
      } catch (error) {
        if (!broken(error) && !stop.aborted) throw error;
        await pause(RETRY_MS);
      }
    }
  }

  get #url(): string {
    return `${this.#server.url}${this.#path}?offset=${new TextEncoder().encode(this.seen).length}`;
  }

  async #poll(): Promise<void> {
    const response = await fetch(`${this.#url}&live=long-poll&timeout_ms=200`);
    const text = await response.text();
    if (response.status === 200) {
      this.#check(response);
      this.seen += text;
    } else if (response.status !== 204) await this.#refused(response.status, text);
  }

  async #events(stop: AbortSignal): Promise<void> {
    await using reader = await EventReader.open(`${this.#url}&live=sse`);
    if (reader.response.status !== 200) return await this.#refused(reader.response.status, "");
    this.#check(reader.response);
    while (!stop.aborted) {
      const event = await next(reader, stop);
      if (event === undefined) return;
      if (event.event === "data") this.seen += event.data;
    }
  }

  /** Handles an error. The stream may not exist yet, and a stopping server rejects readers. */
  async #refused(status: number, text: string): Promise<void> {
    const early = status === 404 && this.seen === "";
    if (!early && status !== 503) throw new Error(`${this.#path}: ${status} ${text}`);
    await pause(RETRY_MS);
  }

  #check(response: Response): void {
    const incarnation = response.headers.get("stream-incarnation") ?? "";
    this.#incarnation ??= incarnation;
    if (incarnation !== this.#incarnation) {
      throw new Error(`${this.#path}: incarnation ${incarnation}, was ${this.#incarnation}`);
    }
  }
}

/** Returns the next event, or undefined when `stop` is aborted. */
async function next(reader: EventReader, stop: AbortSignal) {
  const leave = () => reader[Symbol.asyncDispose]();
  stop.addEventListener("abort", leave);
  try {
    return await reader.next(60_000);
  } finally {
    stop.removeEventListener("abort", leave);
  }
}
