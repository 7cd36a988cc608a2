import { Buffer } from "node:buffer";
import type { Signal } from "../../../node/signals/signals.ts";
import type { ErrorCode } from "../../../protocol/mod.ts";
import type { StreamKey } from "../../../stream/mod.ts";
import type { Credentials } from "../../auth/mod.ts";
import { joinAll } from "../sse_events.ts";
import type { MultiplexContext } from "./context.ts";
import { controlEvent, errorOf } from "./events.ts";
import { mayRead } from "./rights.ts";
import type { EventWriter } from "./writer.ts";

/** Separates a stream from its channel. No name of a stream contains it. */
export const CHANNEL_MARK = "//";

/** A channel whose signals a client wants. */
export interface NamedChannel {
  /** As in the request, such as `chats/1//typing`. */
  readonly name: string;
  readonly key: StreamKey;
  readonly channel: string;
}

const encoder = new TextEncoder();

/** The last event that was created. Most clients use the same name for a channel. */
let latest: { signal: Signal; name: string; event: Uint8Array } | undefined;

function eventOf(signal: Signal, name: string): Uint8Array {
  if (latest?.signal === signal && latest.name === name) return latest.event;
  const { isText, bytes } = signal;
  const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const fields = isText
    ? { stream: name, encoding: "json", data: [content.toString()] }
    : { stream: name, encoding: "base64", data: content.toString("base64") };
  const event = encoder.encode(`event:data\ndata:${JSON.stringify(fields)}\n\n`);
  latest = { signal, name, event };
  return event;
}

/**
 * Sends the signals of a channel to a client, unless it is slow. Returns how to stop.
 *
 * @param credentials what they don't cover looks as if it didn't exist
 */
export async function listenTo(
  { signals, streams }: MultiplexContext,
  { name, key, channel }: NamedChannel,
  credentials: Credentials | undefined,
  writer: EventWriter,
): Promise<() => void> {
  let events: Uint8Array[] = [];
  const fail = (code: ErrorCode) =>
    writer.write(controlEvent({ stream: name, error: errorOf(code) }));
  const listening = mayRead(credentials, key)
    ? await signals.listen(key, channel, {
      onSignal: (signal) => void events.push(eventOf(signal, name)),
      onBatchEnd: () => {
        if (writer.isReady) writer.write(joinAll(events));
        events = [];
      },
      onEnd: (reason) => {
        if (reason === "stream_not_found") fail(reason);
      },
    })
    : await streams.read({ key, from: "now", maxBytes: 0, touch: false });
  if ("stop" in listening) return () => listening.stop();
  fail("unavailable" in listening ? "no_leader" : "stream_not_found");
  return () => {};
}
