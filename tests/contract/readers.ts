/**
 * The ways to read live, for scenarios that hold for each of them.
 *
 * @module
 */

import type { Call } from "./call.ts";
import { pass } from "./faults.ts";
import { sharedReads } from "./network.ts";
import type { Feature } from "./protocol.ts";
import { type Context, numbered } from "./scenario.ts";

/** A connected reader that has got the only message of its stream, `first`. */
export interface LiveReader {
  readonly stream: string;
  readonly call: Call;
}

/** A way to read live. */
export interface ReaderKind {
  readonly needs: readonly Feature[];
  /** Creates streams, and starts their readers. */
  start(context: Context): Promise<LiveReader[]>;
}

/** Enough readers for a client to share a response. */
export const MANY = 5;

/** Creates `count` streams, and starts a reader for each. */
export function startReaders(
  { client, server, bucket }: Context,
  count: number,
  jsonText = false,
): Promise<LiveReader[]> {
  return Promise.all(
    numbered(`${bucket}/live`, count).map(async (stream) => {
      await server.create(stream, ["first"]);
      const call = client.start({ op: "read", stream, jsonText });
      await call.receives([jsonText ? '"first"' : "first"]);
      return { stream, call };
    }),
  );
}

/** Creates a stream, and follows its bucket. */
export async function startFollower(
  { client, server, bucket, stream }: Context,
  jsonText = false,
): Promise<LiveReader[]> {
  await server.create(stream, ["first"]);
  const call = client.start({ op: "follow", pattern: `${bucket}/*`, jsonText });
  await call.receives([jsonText ? '"first"' : "first"]);
  return [{ stream, call }];
}

export const READER_KINDS: Readonly<Record<string, ReaderKind>> = {
  "a reader": { needs: [], start: (context) => startReaders(context, 1) },
  "a reader of a shared response": {
    needs: ["shared reads"],
    async start(context) {
      const shared = context.network.inject(sharedReads, pass, 1);
      const readers = await startReaders(context, MANY);
      await shared.fired();
      return readers;
    },
  },
  "follow()": { needs: ["follow"], start: startFollower },
};

/** Appends a second message for each reader, and waits until it has arrived. */
export async function assertStillReading(
  { server }: Context,
  readers: readonly LiveReader[],
): Promise<void> {
  for (const { stream } of readers) await server.append(stream, "second");
  for (const { call } of readers) await call.receives(["first", "second"]);
}
