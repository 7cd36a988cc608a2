import { joinBytes } from "../../../stream/mod.ts";
import { isRevoked, msUntilTokenExpires } from "../../streams/read_request.ts";
import { EventQueue, FULL_MS_MAX } from "../event_queue.ts";
import { ALIVE, KEEP_ALIVE, opening, retryLine } from "../sse_events.ts";
import type { MultiplexContext } from "./context.ts";
import { controlEvent, jsonOf } from "./events.ts";
import { StreamsReader, type Wanted } from "./reader.ts";
import type { Outlet } from "./writer.ts";

/**
 * A keep-alive is sent after this time without an event. The TypeScript client closes a connection
 * that is silent for twice this time.
 */
const KEEP_ALIVE_MS = 7_000;
/**
 * With `lasting`, a response's maximum age is multiplied by its streams divided by this number. A
 * reconnect has to list every stream, so this keeps the reconnect cost per minute constant.
 */
const STREAMS_PER_AGE = 100;

const encoder = new TextEncoder();

/** The body of a response with the events of many streams. The client can read it slowly. */
abstract class LiveBody implements Outlet {
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
  protected readonly context: MultiplexContext;
  readonly reader: StreamsReader;
  readonly #caller: Pick<Wanted, "credentials" | "usage">;
  readonly #beganMs: number;
  readonly #expiresAtMs: number;
  readonly #queue: EventQueue;
  #lastSentMs: number;

  constructor(context: MultiplexContext, wanted: Wanted) {
    this.context = context;
    this.#caller = { credentials: wanted.credentials, usage: wanted.usage };
    this.#beganMs = this.#lastSentMs = context.clock.monotonicMs();
    this.#expiresAtMs = this.#beganMs + msUntilTokenExpires(wanted, context.clock);
    this.#queue = new EventQueue(context, wanted.queue, () => this.reader.leave());
    this.body = this.#queue.body;
    this.reader = new StreamsReader(context, wanted, this);
  }

  get hasRoom(): boolean {
    return this.#queue.hasRoom;
  }

  abstract write(event: Uint8Array, isNew: boolean): void;
  abstract onIdle(isUpToDate: boolean): void;
  /** After this time, the response ends. */
  protected abstract readonly maxAgeMs: number;
  /** The keep-alive, which is sent when there are no events for a while. */
  protected abstract readonly keepAlive: Uint8Array;
  /** Returns the end of the response. @param isOld whether it ends because of its age */
  protected abstract last(isOld: boolean): Uint8Array;

  onTime(nowMs: number, isWithin: boolean): void {
    const endsAtMs = Math.min(this.#beganMs + this.maxAgeMs, this.#expiresAtMs);
    const isOld = nowMs >= endsAtMs || this.isRevoked(nowMs);
    if (isOld && !isWithin) return this.finish(true);
    const silenceMs = nowMs - this.#lastSentMs;
    if (this.hasRoom) {
      if (silenceMs >= KEEP_ALIVE_MS && !isWithin) this.send(this.keepAlive);
    } else if (silenceMs >= FULL_MS_MAX) {
      this.#queue.watch();
      if (!isWithin) this.finish(true);
    }
  }

  cutOff(): void {
    this.#queue.cutOff();
  }

  end(): void {
    this.finish(false);
  }

  fail(reason: unknown): void {
    this.#queue.fail(reason);
  }

  protected isRevoked(nowMs: number): boolean {
    return isRevoked(this.#caller, nowMs);
  }

  protected send(bytes: Uint8Array): void {
    this.#lastSentMs = this.context.liveReaders.nowMs;
    this.#caller.usage?.addBytes(bytes.length, this.#lastSentMs);
    this.#queue.add(bytes);
  }

  protected finish(isOld: boolean): void {
    this.reader.leave();
    const last = this.last(isOld);
    if (last.length === 0) return this.#queue.close();
    this.#caller.usage?.addBytes(last.length, this.context.liveReaders.nowMs);
    this.#queue.close(last);
  }
}

/** Sends the events as server-sent events. */
export class EventStream extends LiveBody {
  /** Whether the next event has an `id`. */
  #needsId: boolean;
  readonly #hasOneId: boolean;
  readonly #isLasting: boolean;
  readonly #isEventSource: boolean;
  #isUpToDate = false;

  constructor(
    context: MultiplexContext,
    wanted: Wanted,
    options: {
      /** Whether the client continues with `Last-Event-ID`. */
      readonly hasIds: boolean;
      /** Whether only the first event has an `id`, because the client tracks its positions. */
      readonly hasOneId: boolean;
      /** Whether the response's maximum age grows with its number of streams. */
      readonly isLasting: boolean;
      /** Whether the client is an `EventSource`, which can't see keep-alive comments. */
      readonly isEventSource: boolean;
    },
  ) {
    super(context, wanted);
    this.#needsId = options.hasIds;
    this.#hasOneId = options.hasOneId;
    this.#isLasting = options.isLasting;
    this.#isEventSource = options.isEventSource;
    const { liveReaders, random } = context;
    this.send(opening(liveReaders.retryMs(random.next())));
    this.reader.begin();
  }

  write(event: Uint8Array, isNew: boolean): void {
    const id = isNew && this.#needsId ? this.reader.id : undefined;
    if (id === undefined) return this.send(event);
    this.#needsId = !this.#hasOneId;
    this.send(joinBytes([encoder.encode(`id:${id}\n`), event]));
  }

  onIdle(isUpToDate: boolean): void {
    if (this.#isUpToDate || !isUpToDate) return;
    this.#isUpToDate = true;
    this.write(controlEvent({ upToDate: true }), true);
  }

  protected get maxAgeMs(): number {
    const ages = this.#isLasting ? Math.max(1, this.reader.streamCount / STREAMS_PER_AGE) : 1;
    return ages * this.context.settings.sseMaxAgeMs;
  }

  protected get keepAlive(): Uint8Array {
    return this.#isEventSource ? ALIVE : KEEP_ALIVE;
  }

  /** Tells the client to reconnect almost immediately if the response ends because of its age. */
  protected last(isOld: boolean): Uint8Array {
    const { liveReaders, random } = this.context;
    return isOld ? retryLine(liveReaders.soonMs(random.next())) : EMPTY;
  }
}

const EMPTY = new Uint8Array(0);
const SPACE = encoder.encode(" ");

/** The body of a long-poll: a JSON list of the available events, or of the next to arrive. */
export class EventList extends LiveBody {
  protected readonly keepAlive: Uint8Array = SPACE;
  protected readonly maxAgeMs: number;
  #hasEvents = false;

  constructor(context: MultiplexContext, wanted: Wanted, waitMs: number) {
    super(context, wanted);
    this.maxAgeMs = waitMs;
    this.send(encoder.encode('{"events":['));
    this.reader.begin();
  }

  write(event: Uint8Array, isNew: boolean): void {
    if (isNew && this.#hasEvents) this.send(encoder.encode(","));
    this.#hasEvents = true;
    this.send(isNew ? jsonOf(event) : event);
  }

  onIdle(isUpToDate: boolean): void {
    if (isUpToDate && this.#hasEvents) this.finish(false);
  }

  override onTime(nowMs: number, isWithin: boolean): void {
    if (!this.reader.isSettled && !this.isRevoked(nowMs)) return;
    // Respond with the events so far, instead of waiting for slower streams.
    if (this.#hasEvents && !isWithin) this.finish(false);
    else super.onTime(nowMs, isWithin);
  }

  protected last(): Uint8Array {
    return encoder.encode(`],"id":"${this.reader.id}"}\n`);
  }
}
