/**
 * The storage for version 3 of the package `ai-resumable-stream`, which resumes and stops answers of
 * the AI SDK.
 *
 * @module
 */

import type { Ursula } from "@ursula/client";
import { readableOf, storeTexts } from "./readable.ts";

/** Identifies an answer. Without `generationId`, it refers to the stream's newest answer. */
export interface AnswerId {
  /** Usually the id of the chat. */
  readonly streamId: string;
  /** The id of one answer in the chat. */
  readonly generationId?: string | undefined;
}

/** Identifies a specific answer. */
export interface GenerationId extends AnswerId {
  /** The id of one answer in the chat. */
  readonly generationId: string;
}

/** The functions that the package calls. */
export interface ResumableStreamAdapter {
  /** Stores an answer as it is generated. */
  createStream(
    options: GenerationId & {
      readonly chunks: ReadableStream<string>;
      readonly waitUntil?: ((promise: Promise<unknown>) => void) | undefined;
    },
  ): Promise<void>;
  /** Reads an answer that is being written, from the beginning. */
  resumeStream(id: AnswerId): Promise<ReadableStream<string> | null>;
  /** Stops the model, in whichever process it runs. */
  requestStop(id: AnswerId): Promise<void>;
  /** Calls `onStop` after `requestStop()`. Returns a function that removes the listener. */
  onStopRequested(
    options: GenerationId & { readonly onStop: () => void },
  ): Promise<() => void>;
}

const ONE_DAY = { ttlSeconds: 86_400 };

/** Creates the adapter. Answers are deleted a day after they were last read. */
export function createUrsulaAdapter(ursula: Ursula): ResumableStreamAdapter {
  // Ids can contain slashes. Escaping keeps them from naming a stream of another answer.
  const generationsOf = (id: string) =>
    ursula.stream<string>(`answers/${id.replace(/\/(~*(?:chunks|stop))$/, "/~$1")}`);
  const folderOf = (id: string, generation: string) =>
    `answers/${id}/${generation.replaceAll("/", "%2F")}`;
  const chunksOf = (id: string, generation: string) =>
    ursula.stream<string>(`${folderOf(id, generation)}/chunks`);
  // Has a message if the model has to stop, also before it starts.
  const stopOf = (id: string, generation: string) =>
    ursula.stream(`${folderOf(id, generation)}/stop`);

  async function currentOf({ streamId, generationId }: AnswerId): Promise<string | undefined> {
    if (generationId !== undefined) return generationId;
    const generations = generationsOf(streamId);
    await generations.create(ONE_DAY);
    return (await generations.last(1)).messages[0];
  }

  return {
    async createStream({ streamId, generationId, chunks, waitUntil }) {
      const stored = chunksOf(streamId, generationId);
      await stored.create(ONE_DAY);
      await generationsOf(streamId).create(ONE_DAY);
      await generationsOf(streamId).append(generationId);
      const written = storeTexts(ursula, stored, chunks).catch(console.error);
      waitUntil?.(written);
    },

    async resumeStream(id) {
      const generation = await currentOf(id);
      if (generation === undefined) return null;
      const stored = chunksOf(id.streamId, generation);
      return (await stored.info())?.closed === false ? readableOf(ursula, stored) : null;
    },

    async requestStop(id) {
      const generation = await currentOf(id);
      if (generation === undefined) return;
      const stop = stopOf(id.streamId, generation);
      await stop.create(ONE_DAY);
      await stop.append("stop");
    },

    async onStopRequested({ streamId, generationId, onStop }) {
      const stop = stopOf(streamId, generationId);
      await stop.create(ONE_DAY);
      const listener = new AbortController();
      const messages = stop.open({ signal: listener.signal, onGap() {} })[Symbol.asyncIterator]();
      messages.next().then(onStop, () => {}).finally(() => listener.abort());
      return () => listener.abort();
    },
  };
}
