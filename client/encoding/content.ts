/**
 * Converts messages and snapshots to bytes and back.
 *
 * @module
 */

import { splitJson } from "./json_array.ts";
import { checkFinite } from "./non_finite.ts";

export const CONTENT_TYPE = "content-type";
/** Content type of streams with JSON messages. */
export const JSON_TYPE = "application/json";
/** Content type of other data. */
export const BYTES_TYPE = "application/octet-stream";
/** How much of a source or a file to read before waiting for the current request. */
export const PIECE_LENGTH_MAX: number = 4 * 1024 * 1024;

const SPACE = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Whether a program gets JSON as values, or as the stored text. */
export type JsonMode = "text" | undefined;

/** A message for the server: JSON or bytes. */
export type Body = string | Uint8Array<ArrayBuffer>;

/** The data that you can append to a byte stream. */
export type Bytes = Uint8Array | string | Blob | ReadableStream<Uint8Array>;

/** An asynchronous sequence of messages, strings or bytes. */
export type Source<M> = ReadableStream<M> | AsyncIterable<M>;

/** Starts a source. The signal is aborted if somebody closes the stream, or if appending fails. */
export type StartSource<M> = (
  stop: { readonly signal: AbortSignal },
) => Source<M> | Promise<Source<M>>;

/** Whether a `Content-Type` is JSON. */
export function isJson(contentType = ""): boolean {
  return contentType === JSON_TYPE || /^application\/json\s*(;|$)/i.test(contentType);
}

/**
 * Returns the current value as JSON.
 *
 * @throws {TypeError} for a value without JSON, such as `undefined`, and if it contains something
 * that would be `null` or `{}`, such as `NaN`, a `Map` or a promise
 * @throws {SyntaxError} for a text that should be JSON according to `mode`, but isn't
 */
export function toJson(value: unknown, mode?: JsonMode): string {
  if (mode) {
    // Many editors begin a file with a mark of its encoding.
    const text = `${value}`.replace(/^\uFEFF/, "");
    // Otherwise, `1,2` would become two messages.
    JSON.parse(text);
    return text;
  }
  const json = toLenientJson(value);
  checkFinite(value, json);
  return json;
}

/** Like {@linkcode toJson}, but members that aren't finite become `null`. For data that no fold gets. */
export function toLenientJson(value: unknown): string {
  const json: string | undefined = JSON.stringify(value);
  if (json === undefined || (json === "null" && typeof value === "number")) {
    throw new TypeError(`${String(value)} can't be converted to JSON`);
  }
  // Checking every member would take several times as long.
  if (json.includes("{}")) JSON.stringify(value, checkMember);
  return json;
}

/** Refuses an object whose content isn't in its members. */
function checkMember(name: string, value: unknown): unknown {
  const object = Object(value);
  const type = object.constructor?.name ?? "Object";
  if (type !== "Object" && !Object.keys(object).length && JSON.stringify(value) === "{}") {
    const what = `${name || "this"} would be {} in JSON`;
    throw new TypeError(`${what}: convert the ${type || "generator"} to a plain value first`);
  }
  return value;
}

/**
 * Returns the body for JSON messages. The server removes one level of arrays. Without that, a single
 * message can be as long as a body.
 */
export function arrayOf(messages: readonly string[]): string {
  const [first = ""] = messages;
  return messages.length > 1 || /^\s*\[/.test(first) ? `[${messages}]` : first;
}

/** Whether a message is a source, or starts one. */
export function isSource(message: unknown): message is Source<unknown> | StartSource<unknown> {
  return typeof message === "function" || isStream(message) ||
    Symbol.asyncIterator in Object(message);
}

/** Whether a message is neither a source nor a file. */
export function isInMemory(message: unknown): boolean {
  return !isSource(message) && !isBlob(message);
}

/** Whether this is a blob or a file, including those of libraries, which have their own class. */
export function isBlob(message: unknown): message is Blob {
  if (message instanceof Blob) return true;
  const file = message as Partial<Blob> | null | undefined;
  return typeof file?.arrayBuffer === "function" && typeof file.size === "number";
}

/** Whether this is a stream, including streams of other libraries. */
export function isStream(source: unknown): source is ReadableStream {
  return "getReader" in Object(source);
}

/** The JSON of a message that can change. */
interface Kept {
  readonly json: string;
}

/**
 * Returns a copy of a message if the caller could change it before it is sent.
 *
 * @throws {TypeError} for a value without JSON
 */
export function copyIfMutable(message: unknown): unknown {
  if (message instanceof Uint8Array) return new Uint8Array(message);
  const isFixed = typeof message === "string" || isBlob(message) || isSource(message);
  return isFixed ? message : { json: toJson(message) };
}

/**
 * Returns what to send for a result of {@linkcode copyIfMutable}.
 *
 * @throws {TypeError} if the stream doesn't support this type
 */
export function encode(message: unknown, isArray: boolean, mode: JsonMode): Body {
  if (!isArray || message instanceof Uint8Array) return toBytes(message);
  return (message as Partial<Kept>).json ?? toJson(message, mode);
}

/**
 * Returns how many bytes the server stores for a message: without white space between tokens, and
 * with a comma.
 */
export function storedLength(body: Body): number {
  if (typeof body !== "string") return body.length;
  let length = 1;
  let isString = false;
  let isEscaped = false;
  for (const byte of toBytes(body)) {
    if (isString || byte > SPACE) length++;
    if (byte === QUOTE && !isEscaped) isString = !isString;
    isEscaped = byte === BACKSLASH && !isEscaped;
  }
  return length;
}

/** Returns the UTF-8 of a string, or bytes unchanged. */
export function toBytes(message: unknown): Uint8Array<ArrayBuffer> {
  if (message instanceof Uint8Array) return message as Uint8Array<ArrayBuffer>;
  if (typeof message !== "string") throw new TypeError("expected text or bytes");
  return encoder.encode(message);
}

/** Decodes UTF-8. */
export function toText(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Decodes Base64. */
export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  if (typeof Uint8Array.fromBase64 === "function") return Uint8Array.fromBase64(text);
  // Expo and older browsers lack that, and `Uint8Array.from()` would call back for each byte.
  const binary = atob(text), bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Decodes the URL-safe variant of Base64. */
export function fromBase64Url(text: string): Uint8Array<ArrayBuffer> {
  return fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
}

/** Parses a JSON object, without checking its fields. @throws {SyntaxError} for anything else */
export function parseObject<T extends object>(text: string): T {
  const value = JSON.parse(text);
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new SyntaxError("expected a JSON object");
}

/** Parses a JSON array. @throws {SyntaxError} for anything else */
export function parseArray(text: string): unknown[] {
  const value = JSON.parse(text);
  if (Array.isArray(value)) return value;
  throw new SyntaxError("expected a JSON array");
}

/** Consecutive messages as the server sends them: a JSON array, or bytes. */
export interface Payload {
  readonly isJson: boolean;
  /** Empty if there are no messages. */
  readonly data: Body;
}

/** The payload of an event without messages. */
export const NO_PAYLOAD: Payload = { isJson: false, data: "" };

/** Returns the messages of a payload. @throws {SyntaxError} if its JSON is malformed */
export function messagesIn({ isJson, data }: Payload, mode?: JsonMode): unknown[] {
  if (data.length === 0) return [];
  if (!isJson) return [toBytes(data)];
  // For exact texts, this only checks the syntax.
  const values = parseArray(typeof data === "string" ? data : toText(data));
  return mode ? splitJson(toBytes(data)).map(toText) : values;
}

/** Parses JSON, and returns other types as bytes. Returns `undefined` for an empty state. */
export function fromBytes(
  { contentType, body }: { readonly contentType: string; readonly body: Uint8Array },
  mode?: JsonMode,
): unknown {
  if (!isJson(contentType)) return body;
  if (!body.length) return undefined;
  const text = decoder.decode(body);
  return mode ? text : JSON.parse(text);
}

/** Joins arrays. */
export function joinBytes(pieces: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    all.set(piece, at);
    at += piece.length;
  }
  return all;
}

/** Returns the end of the last complete character in UTF-8. */
export function endOfCharacters(bytes: Uint8Array): number {
  for (let length = 1; length < 4; length++) {
    const byte = bytes.at(-length) ?? 0;
    if (byte < 0x80) break;
    // The first byte of a character starts with as many ones as the character has bytes.
    if (byte >= 0xc0) return bytes.length - (Math.clz32(~byte << 24) > length ? length : 0);
  }
  return bytes.length;
}
