/**
 * Stores what handlers return in a stream, together with the position after its events.
 *
 * @module
 */

import { type Connection, ignoreError } from "./connection.ts";
import { arrayOf, CONTENT_TYPE, isJson, isSource, joinBytes, toBytes, toJson } from "./content.ts";
import { UrsulaError } from "./errors.ts";
import { pathsOf } from "./path.ts";
import { Stream } from "./stream.ts";
import type { Output } from "./wake.ts";

/** The stream with the answers to the events of another one. */
export interface Target {
  readonly path: string;
  readonly json: Stream["json"];
  readonly contentType: string;
  /** The position after the last event with an answer: `OFFSET~INCARNATION`, or `-1`. */
  readonly position: string;
}

/** Waits for what a handler returns, and for the promises in it. Returns the messages. */
export async function messagesOf(answer: unknown): Promise<unknown[]> {
  const found = await answer;
  return found === undefined ? [] : await Promise.all([found].flat());
}

/**
 * Finds the output for the events of a stream, and its position. Creates it if necessary.
 *
 * @param answers under which path the output remembers the position
 */
export async function targetOf(
  connection: Connection,
  output: Output,
  input: string,
  answers: string,
  signal: AbortSignal,
): Promise<Target> {
  const found = typeof output === "function" ? output(input) : output;
  const stream = typeof found === "string" ? new Stream(connection, found) : found;
  const path = pathsOf(stream.name).flat;
  const head = () => connection.send(path, { method: "HEAD", query: { input: answers }, signal });
  let response = await ignoreError(/^404/, head());
  if (!response) {
    await stream.create({ signal });
    response = await head();
  }
  const position = response.headers.get("stream-input");
  if (!position) {
    throw new UrsulaError(
      "upgrade_unfinished",
      "an older server can't remember what has an answer",
    );
  }
  const contentType = response.headers.get(CONTENT_TYPE) ?? "";
  return { path, json: stream.json, contentType, position };
}

/** Whether this is a generator, or the result of a method such as `values()`. */
function isIterator(message: unknown): boolean {
  return ["next", Symbol.iterator].every((name) => name in Object(message));
}

/**
 * Stores an answer together with the position after its events. This can be repeated. Returns the
 * output with its new position.
 *
 * @throws {TypeError} if the output can't store these messages
 */
export async function store(
  connection: Connection,
  target: Target,
  answers: string,
  position: string,
  messages: readonly unknown[],
): Promise<Target> {
  const { path, contentType, json } = target;
  if (messages.some((message) => isSource(message) || isIterator(message))) {
    const what = "an output can't store a stream, generator or function";
    throw new TypeError(`${what}: return an array of its values, or pass it to write()`);
  }
  const body = isJson(contentType)
    ? arrayOf(messages.map((message) => toJson(message, json)))
    : joinBytes(messages.map(toBytes));
  await connection.send(path, {
    method: "POST",
    headers: {
      [CONTENT_TYPE]: contentType,
      "stream-input": `${answers} ${target.position} ${position}`,
    },
    body: messages.length ? body : undefined,
  });
  return { ...target, position };
}
