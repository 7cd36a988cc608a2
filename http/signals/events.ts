import type {
  EndReason,
  Signal,
  SignalFailure,
  SignalListener,
} from "../../node/signals/signals.ts";
import { CACHE_CONTROL, CONTENT_SECURITY_POLICY, ERRORS } from "../../protocol/mod.ts";
import type { Seat } from "../../shard/mod.ts";
import type { Exchange } from "../exchange.ts";
import { EventQueue } from "../live/event_queue.ts";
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

/** If more bytes than this wait for a client, it misses signals until it has read them. */
const QUEUE_BYTES_MAX = 64 * 1024;
/** A client that reads nothing for this long is disconnected, if signals wait for it. */
const STALL_MS = 30_000;
/** After this time without a signal, the response shows that the server is still there. */
const KEEP_ALIVE_MS = 15_000;

/** Returns the events of some signals. */
type Render = (signals: readonly Signal[]) => Uint8Array;

/** Creates each event only once for all clients of this shard, and joins each batch only once. */
export function onceForAll(render: (signal: Signal) => Uint8Array): Render {
  const eventOf = cached(render);
  return cached((signals) => joinAll(signals.map(eventOf)));
}

function cached<Key extends object>(make: (key: Key) => Uint8Array): (key: Key) => Uint8Array {
  const known = new WeakMap<Key, Uint8Array>();
  return (key) => {
    let bytes = known.get(key);
    if (bytes === undefined) known.set(key, bytes = make(key));
    return bytes;
  };
}

/** Text as a `data` event, other bytes as a `binary` one in base64. */
const signalEvent = onceForAll(({ isText, bytes }) => {
  const [form, name] = isText ? ["text", "data"] as const : ["base64", "binary"] as const;
  return new DataEvent(form, undefined, name).write(bytes, true);
});

/** Creates the response for somebody who can't send or listen. */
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
    // There is no other limit, because clients miss signals while they reconnect.
    this.#endsAtMs = this.#lastSentMs + msUntilTokenExpires({ credentials }, clock);
    this.#queue = new EventQueue(context, key, () => this.leave());
    this.body = this.#queue.body;
    this.#seat = liveReaders.add(this);
    this.#send(opening(liveReaders.retryMs(random.next())));
  }

  /** @param stop ends the listening, which may have ended already */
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
    if (nowMs >= this.#endsAtMs || isRevoked(this, nowMs)) {
      const { liveReaders, random } = this.#context;
      return this.#close(retryLine(liveReaders.soonMs(random.next())));
    }
    this.#queue.settle();
    const silenceMs = nowMs - this.#lastSentMs;
    if (silenceMs < KEEP_ALIVE_MS) return;
    if (this.#hasRoom) return this.#send(this.#sign);
    if (silenceMs < STALL_MS) return;
    this.leave();
    this.#queue.cutOff();
  }

  /** It never waits for room. */
  onRoom(): void {}

  onShutdown(): void {
    this.#close();
  }

  /** Stops without an event. */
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

  #close(last?: Uint8Array): void {
    if (this.#done) return;
    this.leave();
    this.#queue.close(last);
  }
}
