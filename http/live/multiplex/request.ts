import {
  agreedIncarnation,
  type ErrorCode,
  LAST_EVENT_ID,
  parseEventId,
  parseLive,
  parseOffset,
  parsePath,
  parseSince,
  parseSwitch,
  parseTimeoutMs,
  STREAM_KEY_BYTES_MAX,
} from "../../../protocol/mod.ts";
import type { TimeSlices } from "../../../shard/mod.ts";
import { isPattern, Pattern, PATTERN_LENGTH_MAX } from "../../../stream/mod.ts";
import type { HttpHeaders } from "../../request.ts";
import { isTooLong, LONG_CHANNEL } from "../../signals/send.ts";
import { CHANNEL_MARK, type NamedChannel } from "./channels.ts";
import type { NamedStream } from "./followed.ts";
import { nameOf } from "./matches.ts";
import { parsePlaces, type ResumePoints } from "./resume_points.ts";

/** Maximum number of streams in a URL. Browsers and proxies limit its length. */
export const URL_STREAMS_MAX = 100;
/** Maximum number of streams in a body. */
export const BODY_STREAMS_MAX = 1_000;
/** The most streams that a request can list as matched by its patterns in earlier responses. */
export const KNOWN_STREAMS_MAX = 10_000;

/** Maximum number of patterns in a request. */
export const PATTERNS_MAX = 10;
/** Maximum number of parameters: a `stream` and a `from` per stream, plus some slack. */
export const PARAMETERS_MAX = 25_000;
/**
 * The maximum length of an event `id` that a client sends back. With the most streams
 * allowed, an `id` has about 300,000 characters.
 */
const ID_LENGTH_MAX = 512 * 1024;
const LONG_PATTERN = `a pattern can have up to ${PATTERN_LENGTH_MAX} characters`;
const BAD_PATTERN =
  "pattern is not valid: send a path such as chats/*, whose segments can be * or **, " +
  "except for the first one";

/** The parsed parameters of a multiplexed read. */
export interface LiveParams {
  readonly streams: readonly NamedStream[];
  /**
   * The streams that the request lists by name and that also match one of its patterns.
   * Always empty unless the client tracks its own positions (`hasOneId`).
   */
  readonly known: readonly NamedStream[];
  readonly patterns: readonly Pattern[];
  readonly channels: readonly NamedChannel[];
  /** Whether the client tracks its own positions, so that only the first event needs an `id`. */
  readonly hasOneId: boolean;
  /**
   * Whether the client asked for a longer-lasting response (`lasting`). Its maximum age then
   * grows with the number of streams, and its event `id` omits the streams in `known`.
   */
  readonly isLasting: boolean;
  /**
   * Whether to tell the client that a stream's first messages were deleted (`trimmed`). It is
   * opt-in, because a client that doesn't expect the event would take it for data.
   */
  readonly reportsTrimmed: boolean;
  /** The positions from the client's last `id`; undefined on its first request. */
  readonly places: ResumePoints | undefined;
  readonly live: "sse" | "long-poll";
  readonly timeoutMs: number | undefined;
}

/** Why a request is invalid. */
export interface InvalidRequest {
  readonly code: ErrorCode;
  readonly message?: string;
}

/**
 * Parses the query of a URL, or a body with the same format. Checks the number and length of all parts
 * before it matches any pattern.
 */
export async function parseLiveParams(
  text: string,
  headers: HttpHeaders,
  streamsMax: number,
  slices: TimeSlices,
): Promise<LiveParams | InvalidRequest> {
  if (text.split("&", PARAMETERS_MAX + 1).length > PARAMETERS_MAX) {
    return badRequest(`there can be up to ${PARAMETERS_MAX} parameters`);
  }
  const fields = new URLSearchParams(text);
  // Prefer the header: browsers reconnect with the original URL, so an id in the URL is older
  // than `Last-Event-ID` (HTML, 9.2.4).
  const id = headers.get(LAST_EVENT_ID) || fields.get("lastEventId") || fields.get("id");
  if (id !== null && id.length > ID_LENGTH_MAX) {
    return badRequest("id is too long: send the id of an event");
  }
  const settings = parseSettings(fields);
  if ("code" in settings) return settings;
  const selection = new Selection();
  for (const [name, value] of fields) {
    if (slices.isOver) await slices.yieldToEventLoop();
    const invalid = selection.add(name, value);
    if (invalid !== undefined) return invalid;
  }
  if (selection.isEmpty) return badRequest("send at least one stream, such as stream=demo/events");
  const separated = await separateKnown(selection, settings, streamsMax, slices);
  if ("code" in separated) return separated;
  return {
    streams: separated.streams,
    known: separated.known,
    patterns: [...new Map(selection.patterns.map((pattern) => [pattern.text, pattern])).values()],
    channels: [...new Map(selection.channels.map((channel) => [channel.name, channel])).values()],
    places: id ? parsePlaces(id) : undefined,
    ...settings,
  };
}

/** The parameters that apply to the whole response. */
type Settings = Pick<
  LiveParams,
  "live" | "timeoutMs" | "hasOneId" | "isLasting" | "reportsTrimmed"
>;

function parseSettings(fields: URLSearchParams): Settings | InvalidRequest {
  const live = parseLive(fields.get("live") ?? "sse");
  if (live === undefined) return { code: "invalid_live" };
  const timeout = fields.get("timeout_ms");
  const timeoutMs = timeout === null ? undefined : parseTimeoutMs(timeout);
  if (timeout !== null && timeoutMs === undefined) return { code: "invalid_timeout" };
  return {
    live,
    timeoutMs,
    hasOneId: fields.get("ids") === "first",
    isLasting: parseSwitch(fields.get("lasting") ?? "") === true,
    reportsTrimmed: parseSwitch(fields.get("trimmed") ?? "") === true,
  };
}

/** Collects what a request asks for. The order matters: `from` belongs to the `stream` before it. */
class Selection {
  readonly streams: NamedStream[] = [];
  readonly patterns: Pattern[] = [];
  readonly channels: NamedChannel[] = [];
  /** Whether the last `stream` parameter named a channel. */
  #isAfterChannel = false;

  get isEmpty(): boolean {
    return this.streams.length + this.patterns.length + this.channels.length === 0;
  }

  /** Adds the next parameter, unless it is of another kind. Returns what is wrong with it. */
  add(name: string, value: string): InvalidRequest | undefined {
    if (name === "stream") return this.#addStreamOrChannel(value);
    if (name === "pattern") return this.#addPattern(value);
    // A channel has no offsets, so its `from` is ignored.
    if (name === "from" && !this.#isAfterChannel) return this.#setStart(value);
    return undefined;
  }

  #addStreamOrChannel(value: string): InvalidRequest | undefined {
    const mark = value.indexOf(CHANNEL_MARK);
    const isChannel = mark >= 0;
    this.#isAfterChannel = isChannel;
    const key = keyOf(isChannel ? value.slice(0, mark) : value);
    if (key === undefined) {
      return badRequest("stream is not valid: send a name such as demo/events");
    }
    if (isChannel) {
      const channel = value.slice(mark + CHANNEL_MARK.length);
      if (isTooLong(channel)) return { code: "path_too_long", message: LONG_CHANNEL };
      this.channels.push({ name: value, key, channel });
    } else {
      // Share one string if the name equals the key, to save memory.
      const name = value === key ? key : value;
      this.streams.push({ name, key, from: "start", incarnation: undefined });
    }
    return undefined;
  }

  #addPattern(value: string): InvalidRequest | undefined {
    if (this.patterns.length === PATTERNS_MAX) {
      return badRequest(`there can be ${PATTERNS_MAX} patterns at most`);
    }
    if (value.length > PATTERN_LENGTH_MAX) return badRequest(LONG_PATTERN);
    const pattern = isPattern(value) && value.includes("/") ? new Pattern(value) : undefined;
    if (pattern?.first === undefined) return badRequest(BAD_PATTERN);
    this.patterns.push(pattern);
    return undefined;
  }

  /** Sets where the last stream is read from: an offset, an event id or a time. */
  #setStart(value: string): InvalidRequest | undefined {
    const { offset, incarnation, isLast: isOver } = parseEventId(value);
    const since = parseSince(value);
    const from = since === undefined ? parseOffset(offset) : "start";
    if (from === undefined) return { code: "invalid_offset" };
    const stream = this.streams.pop();
    if (stream === undefined) {
      return badRequest("from belongs to the stream before it: send stream first");
    }
    this.streams.push({
      ...stream,
      from,
      since,
      isOver,
      incarnation: agreedIncarnation(incarnation, undefined),
    });
    return undefined;
  }
}

/**
 * Separates the streams that are {@linkcode LiveParams.known} from the others, and checks the limit
 * of each kind. Channels count as other streams.
 */
async function separateKnown(
  { streams, patterns, channels }: Selection,
  { hasOneId, isLasting }: Settings,
  streamsMax: number,
  slices: TimeSlices,
): Promise<Pick<LiveParams, "streams" | "known"> | InvalidRequest> {
  const count = streams.length + channels.length;
  const tooMany = badRequest(
    `there are ${count} streams: a URL can have up to ${URL_STREAMS_MAX}, ` +
      `and the body of a POST ${BODY_STREAMS_MAX}`,
  );
  // Matching streams against patterns is expensive, so first check the limits that don't need it.
  if (count > streamsMax + KNOWN_STREAMS_MAX || channels.length > streamsMax) return tooMany;
  const named: NamedStream[] = [];
  const known: NamedStream[] = [];
  for (const stream of streams) {
    if (slices.isOver) await slices.yieldToEventLoop();
    const path = nameOf(stream.key);
    const isKnown = hasOneId && patterns.some((pattern) => pattern.matches(path));
    if (isKnown) known.push({ ...stream, isMatch: true, isNamed: isLasting });
    else named.push(stream);
    if (named.length + channels.length > streamsMax || known.length > KNOWN_STREAMS_MAX) {
      return tooMany;
    }
  }
  return { streams: named, known };
}

function badRequest(message: string): InvalidRequest {
  return { code: "bad_request", message };
}

/** Returns the key of a stream such as `demo/a/b`. The first part is the bucket. */
function keyOf(name: string): string | undefined {
  if (name.length > STREAM_KEY_BYTES_MAX || !name.isWellFormed()) return undefined;
  const route = parsePath(`/v1/stream/${name.split("/").map(encodeURIComponent).join("/")}`);
  return typeof route === "object" && route.key !== "" ? route.key : undefined;
}
