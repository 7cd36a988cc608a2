/**
 * Parses the server-sent events of `/__ursula/live`, which are about many streams. See
 * `docs/http-api.md`.
 *
 * @module
 */

import type { Chunks } from "../transport/reply.ts";
import { fromBase64, parseObject, type Payload, toBytes } from "./content.ts";

/** The path of responses with the events of many streams. */
export const LIVE_PATH = "/__ursula/live";

/** The fields that an event has on the wire and in the client. */
export interface EventFields {
  /** Missing if the event is about the whole response. */
  readonly stream?: string;
  readonly closed?: boolean;
  /** Whether a pattern matches too many streams. */
  readonly more?: boolean;
  readonly upToDate?: boolean;
  readonly truncatedOffset?: string;
  /** Whether the stream is read from its start, but its first messages were deleted. */
  readonly trimmed?: boolean;
  readonly error?: { readonly status: number; readonly code: string; readonly message: string };
}

/** A parsed event. */
export interface LiveEvent {
  /** Where to continue after this event, if the server says that. */
  readonly id: string | undefined;
  readonly fields: EventFields;
  /** The position after the messages. Empty for signals and errors. */
  readonly offset: string;
  readonly incarnation: string | undefined;
  /** Undefined for a control event. Its JSON isn't parsed yet, since nobody may need it. */
  readonly payload: Payload | undefined;
}

/** The server writes this field last. */
const DATA_FIELD = ',"data":';

/**
 * Yields all complete events, some at a time. Also ends if the connection breaks.
 *
 * @throws if an event is malformed. Skipping it could lose messages.
 */
export async function* eventsOf(chunks: Chunks): AsyncGenerator<LiveEvent[], void, void> {
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  let pieces = [""];
  try {
    for (;;) {
      const chunk = await chunks.read().catch(() => undefined);
      if (!chunk) return;
      // A proxy may end lines with CRLF. Within JSON, a CR is escaped.
      const text = decoder.decode(chunk, { stream: true }).replaceAll("\r", "");
      if (!text) continue;
      const endsEvent = text.includes("\n\n") || text[0] === "\n" && pieces.at(-1)?.endsWith("\n");
      pieces.push(text);
      if (!endsEvent) continue;
      const blocks = pieces.join("").split("\n\n");
      pieces = [blocks.pop() ?? ""];
      yield blocks.flatMap((block) => parseBlock(block) ?? []);
    }
  } finally {
    chunks.cancel();
  }
}

/** Parses the lines of an event. Returns undefined for a heartbeat. */
function parseBlock(block: string): LiveEvent | undefined {
  let id: string | undefined, type: string | undefined, json: string | undefined;
  for (const line of block.split("\n")) {
    const [name, value] = parseLine(line);
    if (name === "id") id = value;
    else if (name === "event") type = value;
    else if (name === "data" && json === undefined) json = value;
    else if (name !== "" && name !== "retry") throw new SyntaxError("unexpected line in an event");
  }
  const needsJson = type === "data" || type === "control";
  return needsJson || json ? parseEvent(id, json ?? "") : undefined;
}

function parseLine(line: string): [name: string, value: string] {
  const colon = line.indexOf(":");
  return colon < 0 ? [line, ""] : [line.slice(0, colon), line.slice(colon + 1).trimStart()];
}

function parseEvent(id: string | undefined, json: string): LiveEvent {
  const at = json.indexOf(DATA_FIELD);
  const head = at < 0 ? json : `${json.slice(0, at)}}`;
  const fields = parseObject<EventFields & { offset?: string; encoding?: string }>(head);
  const [offset = "", incarnation] = fields.offset?.split("~") ?? [];
  const { encoding } = fields;
  if (at < 0 && !encoding) return { id, fields, offset, incarnation, payload: undefined };
  const data = json.slice(at + DATA_FIELD.length, -1);
  const isComplete = at >= 0 && fields.stream && encoding && data && json.endsWith("}");
  if (!isComplete) throw new SyntaxError("incomplete event");
  return { id, fields, offset, incarnation, payload: payloadOf(encoding, data) };
}

function payloadOf(encoding: string, json: string): Payload {
  if (encoding === "json") return { isJson: true, data: json };
  const text = JSON.parse(json);
  if (typeof text !== "string") throw new SyntaxError("expected a JSON string");
  return { isJson: false, data: encoding === "base64" ? fromBase64(text) : text };
}

/**
 * Whether retention may have deleted messages right before those of an event. Without `trimmed`, the
 * server reports that for all offsets but 0, which it takes for the oldest message that is left.
 */
export function mayHideGap({ isJson, data }: Payload, from: string, to: string): boolean {
  // The server stores a comma after each JSON message, and no brackets.
  return parseInt(from) === 0 && toBytes(data).length - (isJson ? 1 : 0) < parseInt(to);
}
