/**
 * The code in the browser. Readers and writers use each interface as documented, and store their
 * results in `seen` and `written`.
 *
 * @module
 */

import { stream as follow } from "@durable-streams/client";
import { Ursula, UrsulaError } from "../../client/mod.ts";

/** A message of a stream. */
export interface Message {
  /** How often the stream was created. */
  readonly life?: number;
  readonly writer: string;
  readonly count: number;
}

/** The messages that a reader got from the current stream. */
export interface Seen {
  messages: Message[];
  /** How often it was informed about a new stream. */
  restarts: number;
  readonly errors: string[];
}

/** The result of an append. */
export interface Written {
  readonly count: number;
  readonly error?: string;
  readonly maybeApplied?: boolean;
}

/** Commands for a page. */
export interface Page {
  readonly seen: Record<string, Seen>;
  readonly written: Record<string, Written[]>;
  /** Reads a stream with the client. */
  read(name: string, urls: string[], stream: string): void;
  /** Reads the URL of a stream with an `EventSource`. */
  listen(name: string, url: string): void;
  /** Reads the URL of a stream with the official client. */
  follow(name: string, url: string, live: "long-poll" | "sse"): void;
  /** Appends a message every `paceMs` until `stop()`. */
  write(name: string, urls: string[], stream: string, paceMs: number): void;
  /** Returns a function that appends one message. */
  sayer(urls: string[], stream: string): (count: number) => Promise<unknown>;
  /** Resolves when all appends have ended. */
  stop(): Promise<void>;
}

const REPLACED = /^(stream_not_found|stream_gone|incarnation_mismatch)$/;
const PAUSE_MS = 100;
/** Longer than the server is ever silent. */
const SILENCE_MS = 20_000;
const FIRST_MS = 5_000;

const seen: Page["seen"] = {};
const written: Page["written"] = {};
const writing: Promise<void>[] = [];
let isOver = false;

function start(name: string): Seen {
  return seen[name] = { messages: [], restarts: 0, errors: [] };
}

function startOver(state: Seen): void {
  state.messages = [];
  state.restarts++;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

async function read(name: string, urls: string[], path: string): Promise<void> {
  const state = start(name);
  const stream = new Ursula(urls).stream<Message>(path);
  for (;;) {
    try {
      for await (const message of stream.open()) state.messages.push(message);
      return;
    } catch (error) {
      state.errors.push(String(error));
      if (!(error instanceof UrsulaError) || !REPLACED.test(error.code)) throw error;
      startOver(state);
      await pause(PAUSE_MS);
    }
  }
}

function listen(name: string, url: string): void {
  const state = start(name);
  let id = "-1";
  let source: EventSource | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const connect = () => {
    if (source?.readyState === EventSource.CLOSED) return;
    source?.close();
    source = new EventSource(`${url}?offset=${id}&live=sse`);
    source.addEventListener("data", ({ data }) => state.messages.push(...JSON.parse(data)));
    source.addEventListener("control", ({ data }) => {
      const { error, streamRecreated } = JSON.parse(data);
      if (streamRecreated) startOver(state);
      if (error) state.errors.push(error.code);
    });
    for (const type of ["data", "control", "alive"]) source.addEventListener(type, heard);
    wait(FIRST_MS);
  };
  const heard = (event: MessageEvent) => {
    id = event.lastEventId || id;
    wait(SILENCE_MS);
  };
  const wait = (ms: number) => {
    clearTimeout(timer);
    timer = setTimeout(connect, ms);
  };
  for (const type of ["online", "resume", "visibilitychange"]) {
    addEventListener(type, connect, true);
  }
  connect();
}

async function followAll(name: string, url: string, live: "long-poll" | "sse"): Promise<void> {
  const state = start(name);
  let offset = "-1";
  for (;;) {
    const response = await follow<Message>({ url, offset, live });
    response.subscribeJson((batch) => {
      state.messages.push(...batch.items);
      offset = batch.offset;
    });
    // The official client stops after an incomplete event.
    await response.closed.catch((error) => state.errors.push(String(error)));
    await pause(PAUSE_MS);
  }
}

async function write(name: string, urls: string[], path: string, paceMs: number): Promise<void> {
  const results: Written[] = written[name] = [];
  const stream = new Ursula(urls).stream<Message>(path);
  const waiting: Promise<unknown>[] = [];
  for (let count = 0; !isOver; count++) {
    waiting.push(
      stream.append({ writer: name, count }).then(
        () => results.push({ count }),
        (error) => results.push({ count, error: String(error), maybeApplied: error.maybeApplied }),
      ),
    );
    await pause(paceMs);
  }
  await Promise.all(waiting);
}

const page: Page = {
  seen,
  written,
  read: (...args) => void read(...args),
  listen,
  follow: (...args) => void followAll(...args),
  write: (...args) => {
    writing.push(write(...args));
  },
  sayer: (urls, path) => {
    const stream = new Ursula(urls).stream<Message>(path);
    return (count) => stream.append({ writer: "page", count });
  },
  stop: async () => {
    isOver = true;
    await Promise.all(writing);
  },
};
Object.assign(globalThis, { page });
