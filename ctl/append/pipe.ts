/**
 * Appends standard input while it arrives, as lines or as bytes.
 *
 * @module
 */

import { type Body, endOfCharacters, isJson, toBytes } from "../../client/encoding/content.ts";
import { hasCode } from "../../client/mod.ts";
import { createEncoder } from "../../client/writing/source.ts";
import { arrivalsOf } from "../arrivals.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { batchesOfLines, inUtf8 } from "../lines.ts";
import { plural } from "../output.ts";
import { whyFailed } from "../streams.ts";
import { Interruption } from "./interruption.ts";
import type { Writer } from "./writer.ts";

/** The largest message of `--stream`. */
const PIECE_BYTES_MAX = 64 * 1024;

/**
 * Decodes UTF-8. It drops a leading byte order mark, so that the input can be several concatenated
 * files that each begin with one.
 */
const decoder = new TextDecoder("utf-8", { fatal: true });

/** One run through the input. */
interface Pipe {
  readonly input: ReadableStream<Uint8Array>;
  readonly writer: Writer;
  readonly stop: AbortSignal;
  /** Called with the number of further lines or bytes that are stored. */
  readonly advance: (count: number) => void;
}

/**
 * Appends standard input up to its end. After a signal, it stores what still arrives, and fails.
 *
 * @returns how many lines or bytes the input had
 * @throws {CliError} that says how much of the input is stored
 */
export async function pipe(
  context: Context,
  input: ReadableStream<Uint8Array>,
  writer: Writer,
  unit: "line" | "byte",
): Promise<number> {
  using interruption = new Interruption(context);
  const { stop } = interruption;
  let count = 0;
  const advance = (more: number) =>
    context.screen.progress(`${plural(count += more, unit)} appended`);
  try {
    const copy = unit === "line" ? copyLines : copyBytes;
    await copy({ input, writer, stop, advance });
  } catch (error) {
    if (error !== stop.reason) {
      throw new CliError(`after ${plural(count, unit)}: ${whyFailed(error)}`);
    }
  }
  interruption.throwIfReceived(`after ${plural(count, unit)}`);
  return count;
}

async function copyBytes({ input, writer, stop, advance }: Pipe): Promise<void> {
  // In a text stream, this holds back the beginning of a character until its end arrives.
  const encode = createEncoder(writer.contentType, undefined);
  async function send(bytes: Body): Promise<void> {
    const pieces = cut(toBytes(bytes), Math.min(PIECE_BYTES_MAX, writer.bytesMax));
    const failure = await writer.send(pieces);
    advance(pieces.slice(0, failure?.stored).reduce((sum, { length }) => sum + length, 0));
    if (failure === undefined) return;
    const unsure = failure.unsure > 0 ? "more may or may not have been appended: " : "";
    throw new CliError(unsure + whyFailed(failure.error));
  }
  for await (const bytes of arrivalsOf(input, stop)) await send(encode(bytes, false));
  await send(encode(undefined, true));
}

/** Cuts bytes into pieces, between characters if they are UTF-8. */
function cut(bytes: Uint8Array<ArrayBuffer>, bytesMax: number): Uint8Array<ArrayBuffer>[] {
  const pieces: Uint8Array<ArrayBuffer>[] = [];
  for (let rest = bytes; rest.length > 0;) {
    const end = rest.length > bytesMax ? endOfCharacters(rest.subarray(0, bytesMax)) : bytesMax;
    pieces.push(rest.subarray(0, end || 1));
    rest = rest.subarray(end || 1);
  }
  return pieces;
}

async function copyLines({ input, writer, stop, advance }: Pipe): Promise<void> {
  let first = 1;
  for await (const lines of batchesOfLines(inUtf8(input), stop)) {
    const { messages, indexes, invalid } = messagesOf(lines, isJson(writer.contentType));
    const failure = await writer.send(messages);
    const done = (failure && indexes[failure.stored]) ?? invalid ?? lines.length;
    advance(done);
    const line = first + done;
    if (failure !== undefined) {
      const why = whyFailed(failure.error);
      if (failure.unsure === 0) throw new CliError(`${why}; stopped before line ${line}`);
      const last = first + (indexes[failure.stored + failure.unsure - 1] ?? done);
      const range = last === line ? `line ${line}` : `lines ${line} to ${last}`;
      throw new CliError(`${range} may or may not have been appended: ${why}`);
    }
    const refused = lines[done];
    if (refused !== undefined) {
      throw new CliError(`line ${line} is not valid JSON${await causeIn(writer, refused)}`);
    }
    first = line;
  }
}

/** The messages of some lines. */
interface Messages {
  readonly messages: readonly Body[];
  /** The index of each message's line. */
  readonly indexes: readonly number[];
  /** The index of the first line that isn't JSON. The messages end before it. */
  readonly invalid?: number;
}

/** In a JSON stream, blank lines are no messages. */
function messagesOf(lines: readonly Uint8Array<ArrayBuffer>[], areJson: boolean): Messages {
  if (!areJson) return { messages: lines, indexes: [...lines.keys()] };
  const messages: string[] = [];
  const indexes: number[] = [];
  for (const [at, line] of lines.entries()) {
    try {
      const text = decoder.decode(line);
      if (text.trim() === "") continue;
      JSON.parse(text);
      messages.push(text.trim());
      indexes.push(at);
    } catch {
      return { messages, indexes, invalid: at };
    }
  }
  return { messages, indexes };
}

/**
 * Sends a line that isn't JSON to the server, and returns the error message, because the server
 * explains common mistakes.
 */
async function causeIn({ stream }: Writer, line: Uint8Array): Promise<string> {
  // This precondition never matches, so the request can only return an error, and can't store
  // anything.
  const ifMatch = `${Number.MAX_SAFE_INTEGER}`;
  const error: unknown = await stream.append(line, { ifMatch }).catch((reason) => reason);
  if (!hasCode(error, "invalid_json")) return "";
  // Drop the text before the colon: it refers to the request body, which the user hasn't seen.
  return /: .*/.exec(whyFailed(error))?.[0] ?? "";
}
