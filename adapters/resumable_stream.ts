/**
 * The functions of the package `resumable-stream`, without Redis.
 *
 * @module
 */

import { hasCode, type Stream, type Ursula } from "@ursula/client";
import { isMissing } from "./errors.ts";
import { readableOf, storeTexts } from "./readable.ts";

/** Options of {@linkcode createResumableStreamContext}. */
export interface ResumableStreamOptions {
  /** The client for the server that stores the answers. */
  readonly ursula: Ursula;
  /**
   * A namespace for ids. Answers with different prefixes can have the same id.
   *
   * @default "resumable-stream"
   */
  readonly keyPrefix?: string | undefined;
  /** Keeps the process alive until an answer is complete. */
  readonly waitUntil?: ((promise: Promise<unknown>) => void) | null | undefined;
  /** Delete an answer after this many seconds without a read. @default one day */
  readonly ttlSeconds?: number | undefined;
  /**
   * Whether `createNewResumableStream()` begins a new answer if its id has one, as the package
   * does. The earlier answer continues for its current readers. Set this option in the contexts
   * that only resume, too.
   *
   * @default false
   */
  readonly replace?: boolean | undefined;
}

/** Starts answers, and resumes them after a reload. */
export interface ResumableStreamContext {
  /** Returns true if an answer is being written, and null if there is none. */
  hasExistingStream(id: string): Promise<null | true | "DONE">;
  /** Resumes an answer. Returns null if it is complete, and undefined if there is none. */
  resumeExistingStream(
    id: string,
    skipCharacters?: number,
  ): Promise<ReadableStream<string> | null | undefined>;
  /** Starts an answer, or resumes it. Returns null if it is complete. */
  resumableStream(
    id: string,
    makeStream: () => ReadableStream<string>,
    skipCharacters?: number,
  ): Promise<ReadableStream<string> | null>;
  /** Starts an answer. @throws Error if there is already one with this id, unless you set `replace` */
  createNewResumableStream(
    id: string,
    makeStream: () => ReadableStream<string>,
  ): Promise<ReadableStream<string> | null>;
}

/** Replaces the function of the same name in `resumable-stream`. */
export function createResumableStreamContext(
  { ursula, keyPrefix = "resumable-stream", waitUntil, ttlSeconds = 86_400, replace }:
    ResumableStreamOptions,
): ResumableStreamContext {
  const streamOf = (path: string) => ursula.stream<string>(`answers/${keyPrefix}/${path}`);
  /** Segments that begin with a single `~` are this adapter's own, so no id may lead to one. */
  const pathOf = (id: string) => id.replaceAll("/~", "/~~");
  /** Has the paths of the answers that have replaced the first one. */
  const laterOf = (id: string) => streamOf(`${pathOf(id)}/~later`);

  async function newestOf(id: string): Promise<string> {
    if (!replace) return pathOf(id);
    const page = await laterOf(id).last(1).catch((error) => {
      if (!isMissing(error)) throw error;
    });
    return page?.messages[0] ?? pathOf(id);
  }

  /** Returns false if it exists. */
  function create(answer: Stream<string>): Promise<boolean> {
    return answer.create({ ttlSeconds }).catch((error) => {
      if (!hasCode(error, "stream_exists")) throw error; // it is closed
      return false;
    });
  }

  /** Writes into a new stream. Deletes it if there is nothing to write, so that its id is free again. */
  async function write(answer: Stream<string>, makeStream: () => ReadableStream<string>) {
    let texts;
    try {
      texts = makeStream();
    } catch (error) {
      await answer.delete().catch(() => {});
      throw error;
    }
    const stored = storeTexts(ursula, answer, texts), logged = stored.catch(console.error);
    waitUntil?.(logged);
    return readableOf(ursula, answer, 0, stored);
  }

  /** Returns undefined if there is already an answer with this id. */
  async function start(id: string, makeStream: () => ReadableStream<string>) {
    const answer = streamOf(await newestOf(id));
    return await create(answer) ? await write(answer, makeStream) : undefined;
  }

  /** Uses another stream, because the writer of the earlier answer may not have ended. */
  async function startAnew(id: string, makeStream: () => ReadableStream<string>) {
    const path = `${pathOf(id)}/~${crypto.randomUUID()}`;
    await Promise.all([create(streamOf(path)), create(laterOf(id))]);
    await laterOf(id).append(path);
    return await write(streamOf(path), makeStream);
  }

  const context: ResumableStreamContext = {
    async hasExistingStream(id) {
      const info = await streamOf(await newestOf(id)).info();
      return info ? info.closed ? "DONE" : true : null;
    },
    async resumeExistingStream(id, skipCharacters) {
      const answer = streamOf(await newestOf(id)), info = await answer.info();
      return info && (info.closed ? null : readableOf(ursula, answer, skipCharacters));
    },
    async resumableStream(id, makeStream, skipCharacters) {
      return await start(id, makeStream) ??
        await context.resumeExistingStream(id, skipCharacters) ?? null;
    },
    async createNewResumableStream(id, makeStream) {
      const stream = await start(id, makeStream);
      if (stream) return stream;
      if (replace) return await startAnew(id, makeStream);
      throw new Error(`there is already an answer with the id ${id}: to begin anew, set replace`);
    },
  };
  return context;
}
