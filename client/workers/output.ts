/**
 * Stores what handlers return in a stream, together with the position after its events.
 *
 * @module
 */

import type { Cancellation } from "./cancellation.ts";
import { type Connection, ignoreError, toOffset } from "../transport/connection.ts";
import {
  arrayOf,
  CONTENT_TYPE,
  isJson,
  isSource,
  joinBytes,
  toBytes,
  toJson,
} from "../encoding/content.ts";
import { UrsulaError } from "../errors.ts";
import { pathsOf } from "../encoding/path.ts";
import { offsetOf } from "../transport/response.ts";
import { Stream } from "../resources/stream.ts";
import type { Output } from "./wake.ts";

/** The stream with the answers to the events of another one. */
export interface Target {
  readonly path: string;
  readonly json: Stream["json"];
  readonly contentType: string;
  /** The position after the last event with an answer: `OFFSET~INCARNATION`, or `-1`. */
  readonly position: string;
  /** Its incarnation, if this worker has created it and stored nothing yet. */
  readonly created?: string | undefined;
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
 * @throws {UrsulaError} `job_cancelled` instead of creating it
 */
export async function targetOf(
  connection: Connection,
  output: Output,
  input: string,
  answers: string,
  job: Cancellation,
  signal: AbortSignal,
): Promise<Target> {
  const found = typeof output === "function" ? output(input) : output;
  const stream = typeof found === "string" ? new Stream(connection, found) : found;
  const path = pathsOf(stream.name).flat;
  const head = () => connection.send(path, { method: "HEAD", query: { input: answers }, signal });
  let response = await ignoreError(/^404/, head());
  let created: string | undefined;
  if (!response) {
    await job.check(signal);
    const isNew = await stream.create({ signal });
    response = await head();
    if (isNew && Number(offsetOf(response)) === 0) {
      created = response.headers.get("stream-incarnation") ?? undefined;
    }
  }
  const position = response.headers.get("stream-input");
  if (!position) {
    throw new UrsulaError(
      "upgrade_unfinished",
      "an older server can't remember what has an answer",
    );
  }
  const contentType = response.headers.get(CONTENT_TYPE) ?? "";
  return { path, json: stream.json, contentType, position, created };
}

/**
 * Deletes an output that was created for a job that is cancelled now, unless it has the answer to
 * another one. Only closing a stream can depend on its end, so that comes first.
 */
export async function removeIfUnused(
  { send }: Connection,
  { path, created }: Target,
): Promise<void> {
  if (created === undefined) return;
  const remove = (incarnation: string) =>
    ignoreError(
      /^404|incarnation_mismatch/,
      send(path, { method: "DELETE", query: { incarnation } }),
    );
  // This deletes nothing, but fails without the right to. The output must not stay closed then.
  await remove("none");
  const headers = { "stream-closed": true, "if-match": toOffset(0), "stream-incarnation": created };
  const closed = send(path, { method: "POST", headers });
  if (await ignoreError(/^404|_mismatch|stream_closed/, closed)) await remove(created);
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
  return { ...target, position, created: undefined };
}
