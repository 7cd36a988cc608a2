/** Follows a stream despite crashes, and compares all data with its model. @module */

import { pause } from "../http/expect.ts";
import { EventReader, type SseEvent } from "../http/sse.ts";
import { compare } from "./operations.ts";
import { broken, type Server } from "./requests.ts";
import type { StreamModel } from "./stream_model.ts";

const RETRY_MS = 50;
const EVENT_MS_MAX = 60_000;
const ANSWER_MS_MAX = 30_000;

/** How to follow the stream. */
export type Following = "long-poll" | "sse";

/** A reader that begins at the earliest offset. */
export class LiveReader {
  readonly model: StreamModel;
  /** The end of what it has read. */
  offset: number;
  readonly #following: Following;
  readonly #nodeOf: () => Server | undefined;
  #isOver = false;

  /** @param nodeOf chooses the node for each request */
  constructor(model: StreamModel, following: Following, nodeOf: () => Server | undefined) {
    this.model = model;
    this.offset = model.earliest;
    this.#following = following;
    this.#nodeOf = nodeOf;
  }

  /** Reads until `stop` is aborted, or its data is deleted. @throws Error if a response is wrong */
  async run(stop: AbortSignal): Promise<void> {
    while (!stop.aborted && !this.#isOver) {
      const { path, incarnation } = this.model, node = this.#nodeOf();
      const url = `${node?.url}${path}?offset=${this.offset}&incarnation=${incarnation}`;
      try {
        if (node === undefined || incarnation === "") await pause(RETRY_MS);
        else if (this.#following === "sse") await this.#events(`${url}&live=sse`, stop);
        else await this.#poll(`${url}&live=long-poll&timeout_ms=200`);
      } catch (error) {
        if (!broken(error)) throw error;
        await pause(RETRY_MS);
      }
    }
  }

  async #poll(url: string): Promise<void> {
    const response = await fetch(url, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    const { status, headers } = response, text = await response.text();
    if (status === 200) this.#take(url, text, Number(headers.get("stream-next-offset")));
    else if (status !== 204) await this.#refused(url, status);
  }

  async #events(url: string, stop: AbortSignal): Promise<void> {
    await using reader = await EventReader.open(url);
    const { status } = reader.response, { json } = this.model;
    if (status !== 200) return await this.#refused(url, status);
    while (!stop.aborted) {
      const event = await nextOf(reader, stop);
      if (event === undefined) return;
      if (event.event === "data") {
        // Long events consist of several lines. Stored JSON has no line breaks.
        const text = json ? event.data.replaceAll("\n", "") : event.data;
        // `[a,b]` is stored as `a,b,`.
        this.#take(url, text, this.offset + text.length - (json ? 1 : 0));
      } else if (event.event === "control") {
        const { streamNextOffset } = JSON.parse(event.data);
        if (Number(streamNextOffset) === this.offset) continue;
        throw new Error(`${url}: control event says ${streamNextOffset} at ${this.offset}`);
      }
    }
  }

  #take(url: string, text: string, end: number): void {
    compare(`${url}, at ${this.offset}`, text, this.model.body(this.offset, end));
    this.offset = end;
  }

  async #refused(url: string, status: number): Promise<void> {
    if (status === 503) return await pause(RETRY_MS);
    const isDeleted = this.model.isEnding && [404, 410, 412].includes(status);
    const isTrimmed = status === 410 && this.offset < this.model.earliestMax;
    if (!isDeleted && !isTrimmed) throw new Error(`${url}: ${status}`);
    this.#isOver = true;
  }
}

/** Returns the next event, or undefined when `stop` is aborted. */
async function nextOf(reader: EventReader, stop: AbortSignal): Promise<SseEvent | undefined> {
  const leave = () => reader[Symbol.asyncDispose]();
  stop.addEventListener("abort", leave);
  try {
    return await reader.next(EVENT_MS_MAX);
  } catch (error) {
    if (!stop.aborted) throw error;
  } finally {
    stop.removeEventListener("abort", leave);
  }
}
