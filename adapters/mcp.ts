/**
 * An event store that lets MCP clients resume a session after a disconnect without missing events.
 * The guide is `docs/recipes/mcp.md`.
 *
 * @module
 */

import { platform, type Stream, type Ursula } from "@ursula/client";
import { gapError } from "./errors.ts";

/** A message of the protocol, in the types of the SDK. */
interface McpMessage {
  readonly jsonrpc: "2.0";
}

/** An `EventStore` of `@modelcontextprotocol/sdk`. */
export interface McpEventStore {
  /** Stores an event, and returns its id. */
  storeEvent(streamId: string, message: McpMessage): Promise<string>;
  /** Returns the stream of an event. */
  getStreamIdForEventId(eventId: string): Promise<string | undefined>;
  /**
   * Replays all later events of the same stream. If another process is still handling the request,
   * events continue to be sent after this method returns, until the response is sent.
   */
  replayEventsAfter(
    lastEventId: string,
    // The SDK has a type for each kind of message.
    // deno-lint-ignore no-explicit-any
    { send }: { readonly send: (eventId: string, message: any) => Promise<void> },
  ): Promise<string>;
}

/** Options of {@linkcode createEventStore}. */
export interface EventStoreOptions {
  /** Delete the events of a stream after this many seconds without a new one. @default 3600 */
  readonly ttlSeconds?: number | undefined;
}

/** The stream for events that belong to no request, in versions 1 and 2 of the SDK. It has no end. */
const WITHOUT_REQUEST = /^_GET_stream$|-0{12}$/;
/** How long a replay waits for an event of another process. Load balancers wait a little longer. */
const WAIT_MS = 20_000;
/** Clients ignore notifications that they don't know. */
const STILL_WORKING = { jsonrpc: "2.0", method: "notifications/ursula/waiting" };
const TIMER_MS_MAX = 2 ** 31 - 1;

/**
 * Creates the event store of one MCP session, since the SDK doesn't say whose events it stores.
 *
 * @param sessionId the id of the session, which only receives its own events. Anyone who knows the
 * id can resume the session, so put the user's name before it if your users log in, as in
 * `kim/5f0c…`
 */
export function createEventStore(
  ursula: Ursula,
  sessionId: string = crypto.randomUUID(),
  { ttlSeconds = 3_600 }: EventStoreOptions = {},
): McpEventStore {
  /** The events of a stream stay in order, and none gets between a replay and what follows it. */
  const turns = new platform.Turns();
  /** The streams whose events this session's transport sends by itself. */
  const own = new Set<string>();
  const parse = (eventId: string) => /^([^/]+)\/(\d+)$/.exec(eventId) ?? [];
  let sessions = 0;

  /** Ids such as `_GET_stream` are the same in all sessions. */
  function eventsOf(streamId: string) {
    if (sessions > 1) throw new Error("create an event store for each MCP session");
    const name = `mcp/${encodeURIComponent(sessionId)}/${streamId}`;
    return ursula.stream<string>(name, { json: "text" });
  }

  return {
    storeEvent(streamId, message) {
      if (beginsSession(message) && ++sessions > 1) {
        console.error("Several MCP sessions have the same event store, so it refuses all events.");
      }
      own.add(streamId);
      return turns.run(streamId, async () => {
        const events = eventsOf(streamId);
        await events.create({ ttlSeconds });
        const { offset } = await events.append(JSON.stringify(message));
        if (isResponse(message)) own.delete(streamId);
        return `${streamId}/${offset}`;
      });
    },
    getStreamIdForEventId: (eventId) => Promise.resolve(parse(eventId)[1]),
    replayEventsAfter(lastEventId, { send }) {
      const [, streamId = "", from] = parse(lastEventId);
      return turns.run(streamId, async () => {
        const replay = { events: eventsOf(streamId), streamId, send, offset: from, isOver: false };
        followers.get(ursula)?.get(replay.events.name)?.abort();
        await sendEvents(replay, { live: false });
        if (replay.isOver || own.has(streamId) || WITHOUT_REQUEST.test(streamId)) return streamId;
        const hasNews = replay.offset !== from;
        let onSent = () => {};
        void follow(ursula, replay, ttlSeconds, () => onSent());
        if (hasNews) return streamId;
        // Version 2 of the SDK ends its response now, and without an event, clients forget their place.
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, Math.min(WAIT_MS, ttlSeconds * 1_000 / 2));
          onSent = () => {
            clearTimeout(timer);
            resolve();
          };
        });
        if (replay.offset === from) await send(lastEventId, STILL_WORKING);
        return streamId;
      });
    },
  };
}

/** The events of a stream, where they go, and how far they have been sent. */
interface Replay {
  readonly events: Stream<string>;
  readonly streamId: string;
  readonly send: (eventId: string, message: McpMessage) => Promise<void>;
  offset: string | undefined;
  /** Whether the response to its request was sent. */
  isOver: boolean;
}

async function sendEvents(
  replay: Replay,
  options: { readonly live: boolean; readonly signal?: AbortSignal },
  onSent?: () => void,
): Promise<void> {
  const { events, streamId, send, offset: from } = replay;
  for await (const batch of events.open({ ...options, from }).batches()) {
    if (batch.skipped) throw gapError(events.name);
    for (const [index, text] of batch.messages.entries()) {
      const message = JSON.parse(text);
      replay.offset = batch.offsets?.[index + 1] ?? batch.offset;
      await send(`${streamId}/${replay.offset}`, message);
      replay.isOver ||= isResponse(message);
    }
    if (batch.messages.length) onSent?.();
    if (replay.isOver && options.live) return;
  }
}

/** Ends the reader of each stream that is followed, by its name. */
const followers = new WeakMap<Ursula, Map<string, AbortController>>();

/**
 * Sends what another process stores. The SDK doesn't tell when its client leaves, so this ends with the
 * response, when the client reconnects, or after the time for which events are kept.
 */
async function follow(ursula: Ursula, replay: Replay, seconds: number, onSent: () => void) {
  const all = followers.get(ursula) ?? new Map<string, AbortController>();
  const { name } = replay.events, stop = new AbortController(), { signal } = stop;
  all.get(name)?.abort();
  followers.set(ursula, all.set(name, stop));
  const timer = setTimeout(() => stop.abort(), Math.min(seconds * 1_000, TIMER_MS_MAX));
  try {
    await sendEvents(replay, { live: true, signal }, onSent);
  } catch (error) {
    if (!signal.aborted) console.error(error);
  } finally {
    clearTimeout(timer);
    if (all.get(name) === stop) all.delete(name);
  }
}

function isResponse(message: McpMessage): boolean {
  return "result" in message || "error" in message;
}

/** Only the first response of a session has a protocol version. */
function beginsSession(message: McpMessage & { readonly result?: object }): boolean {
  return message.result !== undefined && "protocolVersion" in message.result;
}
