/**
 * Connections that break, and streams that change meanwhile.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Stream, Ursula, UrsulaError } from "../../client/mod.ts";

/**
 * What happens to a stream: a message, another stream at the same path, a snapshot, the loss of its
 * oldest messages or the end. A stream that expires does so soon, unless it gets more messages.
 */
export type Deed =
  | "append"
  | "long"
  | "replace"
  | "snapshot"
  | "trim"
  | "close"
  | "delete"
  | "expire";

/** What is in a stream. All its messages begin with `life` and their number. */
export interface Written {
  life: number;
  count: number;
  closed: boolean;
  /** The last life that has lost its oldest messages. */
  trimmed?: number;
  /** Whether it was deleted, or will be. */
  isGone?: boolean;
}

/** Changes a stream, and notes what is in it then. */
export async function change(
  stream: Stream<unknown, unknown>,
  now: Written,
  what: Deed,
): Promise<void> {
  const isGone = now.isGone === true;
  try {
    if (what === "replace" || what === "expire" || (isGone && what !== "delete")) {
      await stream.delete();
      const expires = what === "expire";
      await stream.create(expires ? { ttlSeconds: 1 } : {});
      const life = now.life + 1;
      Object.assign(now, { life, count: 0, closed: false, isGone: expires });
      if (expires) await stream.append([life, now.count++]);
    } else if (what === "delete") {
      await stream.delete();
      now.isGone = true;
    } else if (what === "snapshot" && now.count > 0) {
      const { life, count } = now;
      await stream.publishSnapshot({ life, count }, (await stream.info())?.offset ?? "");
    } else if (what === "trim") {
      now.trimmed = now.life;
      await stream.retain({ maxBytes: 100 });
    } else if (what === "close") {
      await stream.close();
      now.closed = true;
    } else if (!now.closed) {
      const padding = what === "long" ? ["x".repeat(50_000)] : [];
      await stream.append([now.life, now.count++, ...padding]);
    }
  } catch (reason) {
    // It has expired.
    if (!now.isGone || (reason as UrsulaError).code !== "stream_not_found") throw reason;
  }
}

/** The last message that a program has seen of a stream. */
export interface Seen {
  readonly life: number;
  readonly count: number;
  readonly incarnation?: string | undefined;
}

/** A program that follows the streams of a bucket with `follow()`. */
export class Follower {
  /** By the names of the streams. */
  readonly seen = new Map<string, Seen>();
  /** Rejects if a message is missing, or comes twice. */
  readonly done: Promise<void>;
  readonly #stop = new AbortController();

  /** @param written what is in the streams, by their names */
  constructor(ursula: Ursula, bucket: string, written: ReadonlyMap<string, Written>) {
    this.done = this.#run(ursula, bucket, written);
    this.done.catch(() => {});
  }

  async #run(
    ursula: Ursula,
    bucket: string,
    written: ReadonlyMap<string, Written>,
  ): Promise<void> {
    const { signal } = this.#stop;
    const reader = ursula.follow<[number, number], Seen>(`${bucket}/*`, { from: "-1", signal });
    for await (const batch of reader.batches()) {
      const { stream, snapshot, messages, incarnation, deleted } = batch;
      if (deleted) this.seen.delete(stream);
      let last = this.seen.get(stream);
      if (snapshot) last = { ...snapshot.state, incarnation };
      let { skipped } = batch;
      for (const [life, number] of messages) {
        const isNew = last?.incarnation !== incarnation;
        // A new stream begins with what is left of it.
        skipped ||= isNew && written.get(stream)?.trimmed === life;
        const expected = isNew ? [life, 0] : [last?.life, last?.count];
        if (skipped && number > (expected[1] ?? 0)) expected[1] = number;
        skipped = false;
        assert.deepEqual([life, number], expected, stream);
        last = { life, count: number + 1, incarnation };
      }
      if (last) this.seen.set(stream, last);
    }
  }

  /** Whether it has everything of a stream, and knows if the stream is gone. */
  has(name: string, { life, count, isGone }: Written): boolean {
    const last = this.seen.get(name);
    if (isGone) return last === undefined;
    return count === 0 || (last?.life === life && last.count === count);
  }

  /** Ends it. Rejects if it has failed before. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error("enough"));
    await assert.rejects(this.done, /enough/);
  }
}

/** Ends a response after so many bytes, as a broken connection does. */
export function breakOff(response: Response, length: number): Response {
  const reader = response.body?.getReader();
  if (!reader) return response;
  let left = length;
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { value } = await reader.read();
        if (value) controller.enqueue(value.subarray(0, left));
        left -= value?.length ?? left;
        if (left > 0) return;
        controller.error(new TypeError("the connection broke"));
        await reader.cancel();
      },
      cancel: () => reader.cancel(),
    },
    { highWaterMark: 0 },
  );
  return new Response(body, response);
}
