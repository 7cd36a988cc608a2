import type {
  EndReason,
  Signal,
  SignalFailure,
  SignalListener,
} from "../../node/signals/signals.ts";
import { CACHE_CONTROL, CONTENT_SECURITY_POLICY, ERRORS } from "../../protocol/mod.ts";
import type { Seat } from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { EventQueue, FULL_MS_MAX } from "../live/event_queue.ts";
import { isEventSource } from "../live/event_source.ts";
import type { LiveReader } from "../live/live_readers.ts";
import {
  ALIVE,
  DataEvent,
  errorEvent,
  eventHeaders,
  joinAll,
  KEEP_ALIVE,
  opening,
  retryLine,
} from "../live/sse_events.ts";
import {
  CLIENT_DATA_CSP,
  NO_TRANSFORM,
  type Reply,
  respond,
  respondError,
  respondFailure,
} from "../reply.ts";
import { isRevoked, msUntilTokenExpires } from "../streams/read_request.ts";
import type { SignalsContext } from "./context.ts";

/** While this many bytes are queued for a client, new signals for it are dropped. */
const QUEUE_BYTES_MAX = 64 * 1024;
/** A keep-alive is sent after this time without a signal. */
const KEEP_ALIVE_MS = 15_000;

/** Renders signals as server-sent events. */
type Render = (signals: readonly Signal[]) => Uint8Array;

/** Memoizes `render`, so that each event and batch is built once for all listeners of a shard. */
export function onceForAll(render: (signal: Signal) => Uint8Array): Render {
  const eventOf = cached(render);
  return cached((signals) => joinAll(signals.map(eventOf)));
}

function cached<Key extends object>(make: (key: Key) => Uint8Array): (key: Key) => Uint8Array {
  const known = new WeakMap<Key, Uint8Array>();
  return (key) => {
    let bytes = known.get(key);
    if (bytes === undefined) {
      bytes = make(key);
      known.set(key, bytes);
    }
    return bytes;
  };
}

/** Renders text as a `data` event, and other bytes as a `binary` event in base64. */
const signalEvent = onceForAll(({ isText, bytes }) => {
  const [form, name] = isText ? ["text", "data"] as const : ["base64", "binary"] as const;
  return new DataEvent(form, undefined, name).write(bytes, true);
});

/** Creates the error response for a failed send or listen. */
export function respondSignalFailure(failure: SignalFailure): Reply {
  if (!("refused" in failure)) return respondFailure(failure);
  const { refused } = failure;
  return refused === "payload_too_large" || refused === "signal_limit"
    ? respondError(refused)
    : respondFailure({ ...failure, refused });
}

/**
 * Responds with the signals of a channel as server-sent events, until the stream ends.
 *
 * @param render must return the same event for all clients
 * @param earlier returns signals that the client has missed
 */
export async function respondSignals(
  context: SignalsContext,
  { request, credentials, usage }: Exchange,
  key: string,
  channel: string,
  render: Render = signalEvent,
  earlier: () => readonly Signal[] = () => [],
): Promise<Reply> {
  if (!context.liveReaders.admits(usage)) return respondError("overloaded");
  const events = new SignalEvents(
    context,
    key,
    { credentials, usage },
    isEventSource(request.headers),
    render,
  );
  const listening = await context.signals.listen(key, channel, events);
  if (!("stop" in listening)) {
    events.leave();
    return respondSignalFailure(listening);
  }
  events.begin(() => listening.stop());
  events.onSignals(earlier());
  return respond(200, {
    ...eventHeaders(request.headers),
    [CONTENT_SECURITY_POLICY]: CLIENT_DATA_CSP,
    [CACHE_CONTROL]: `no-store, ${NO_TRANSFORM}`,
  }, events.body);
}

/** A client that listens to a channel. */
class SignalEvents implements SignalListener, LiveReader {
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
  readonly #context: SignalsContext;
  readonly credentials: Exchange["credentials"];
  readonly usage: Exchange["usage"];
  readonly #sign: Uint8Array;
  readonly #render: Render;
  readonly #seat: Seat<LiveReader>;
  readonly #endsAtMs: number;
  readonly #queue: EventQueue;
  #lastSentMs: number;
  #stop: (() => void) | undefined;
  #done = false;

  constructor(
    context: SignalsContext,
    key: string,
    { credentials, usage }: Pick<Exchange, "credentials" | "usage">,
    isEventSource: boolean,
    render: Render,
  ) {
    const { clock, liveReaders, random } = context;
    this.#context = context;
    this.credentials = credentials;
    this.usage = usage;
    this.#sign = isEventSource ? ALIVE : KEEP_ALIVE;
    this.#render = render;
    this.#lastSentMs = clock.monotonicMs();
    // Keep the response open until the token expires. Ending it earlier would force the client to
    // reconnect, and it would miss the signals sent in the meantime.
    this.#endsAtMs = this.#lastSentMs + msUntilTokenExpires({ credentials }, clock);
    this.#queue = new EventQueue(context, key, () => this.leave());
    this.body = this.#queue.body;
    this.#seat = liveReaders.add(this);
    this.#send(opening(liveReaders.retryMs(random.next())));
  }

  /** @param stop unsubscribes from the channel; called at once if this listener already ended */
  begin(stop: () => void): void {
    if (this.#done) stop();
    else this.#stop = stop;
  }

  onSignals(signals: readonly Signal[]): void {
    if (!this.#done && signals.length > 0 && this.#hasRoom) this.#send(this.#render(signals));
  }

  onEnd(reason: EndReason): void {
    const { liveReaders, random } = this.#context;
    if (reason === "shutting_down") return this.#close();
    const { status, message } = ERRORS[reason];
    const error = { status, code: reason, message };
    const retryMs = liveReaders.retryMs(random.next());
    this.#close(errorEvent({ id: undefined, retryMs, error, earliest: undefined }));
  }

  onTime(nowMs: number): void {
    if (nowMs >= this.#endsAtMs || isRevoked(this, nowMs)) return this.#retire();
    this.#queue.settle();
    const silenceMs = nowMs - this.#lastSentMs;
    if (silenceMs < KEEP_ALIVE_MS) return;
    if (this.#hasRoom) return this.#send(this.#sign);
    if (silenceMs < FULL_MS_MAX) return;
    this.#queue.watch();
    this.#retire();
  }

  /** Does nothing, because signals are dropped instead of waiting for room in the queue. */
  onRoom(): void {}

  onShutdown(): void {
    this.#close();
  }

  /** Unregisters this listener without sending a final event. */
  leave(): void {
    if (this.#done) return;
    this.#done = true;
    this.#context.liveReaders.remove(this.#seat);
    this.#stop?.();
  }

  get #hasRoom(): boolean {
    return this.#queue.hasRoom && this.#queue.settle() < QUEUE_BYTES_MAX;
  }

  #send(event: Uint8Array): void {
    this.#lastSentMs = this.#context.liveReaders.nowMs;
    this.usage?.addBytes(event.length, this.#lastSentMs);
    this.#queue.add(event);
  }

  /** Ends the response, and asks the client to reconnect soon. */
  #retire(): void {
    const { liveReaders, random } = this.#context;
    this.#close(retryLine(liveReaders.soonMs(random.next())));
  }

  #close(last?: Uint8Array): void {
    if (this.#done) return;
    this.leave();
    this.#queue.close(last);
  }
}
