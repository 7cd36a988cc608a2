/**
 * Stores what handlers return in a stream, together with the position after its events.
 *
 * @module
 */

import { type Body, BYTES_TYPE, CONTENT_TYPE } from "../encoding/content.ts";
import { toOffset } from "../encoding/offsets.ts";
import { pathsOf } from "../encoding/path.ts";
import { alteredResponseError, hasStatus, ignoreErrors } from "../errors.ts";
import { Stream } from "../resources/stream.ts";
import type { StreamRef } from "../resources/stream_ref.ts";
import type { Connection } from "../transport/connection.ts";
import type { ServerRequest } from "../transport/request.ts";
import type { Cancellation } from "./cancellation.ts";
import { destinationOf } from "./destination.ts";
import type { Output } from "./handler.ts";
import type { Position } from "./position.ts";

/** The stream with the answers to the events of another one. */
export interface Target {
  readonly connection: Connection;
  readonly name: string;
  readonly path: string;
  /** The path under which it remembers the position in the input. */
  readonly key: string;
  readonly json: Stream["json"];
  readonly contentType: string;
  /** The position after the last event with an answer. */
  readonly position: Position;
  /** The subscription of the position, if it has one. */
  readonly owner: string | undefined;
  readonly isClosed: boolean;
  /** Its incarnation, if this worker has created it and stored nothing yet. */
  readonly created?: string | undefined;
}

/** Identifies the input in an output. */
export interface InputKey {
  /** Those of its lineage, beginning with the one that the next event was first appended to. */
  readonly incarnations: readonly (string | undefined)[];
  /** For a retried dead letter, which has a position of its own: `/OFFSET`. Otherwise empty. */
  readonly suffix: string;
}

/**
 * Finds the output for the events of a stream, and its position. Creates it if necessary.
 *
 * @throws {UrsulaError} `job_cancelled` instead of creating it
 */
export async function targetOf(
  input: StreamRef,
  output: Output,
  { incarnations, suffix }: InputKey,
  job: Cancellation,
  signal: AbortSignal,
): Promise<Target> {
  const found = typeof output === "function" ? output(input.name) : output;
  const { connection, name, paths: { flat: path }, mode: json } = destinationOf(
    input.connection,
    found,
  );
  const stream = typeof found === "string" ? new Stream(connection, name) : found;
  let key = pathsOf(input.name + suffix).flat;
  const head = () => connection.send(path, { method: "HEAD", query: { input: key }, signal });
  let response = await ignoreErrors([404], head());
  let created: string | undefined;
  if (!response) {
    await job.check(signal);
    const isNew = await stream.create({ signal });
    response = await head();
    if (isNew && Number(response.offset) === 0) created = response.incarnation;
  }
  // Inputs on several clusters can have the same path, and would overwrite each other's position.
  const [origin] = incarnations,
    [, answered = ""] = response.header("stream-input")?.split("~") ?? [];
  const isLocal = connection.nodes.overlaps(input.connection.nodes) ||
    clusterOf(origin) === clusterOf(response.incarnation);
  // A copied output has inherited its position under the input's path.
  if (!isLocal && !incarnations.includes(answered)) {
    key = pathsOf(`_remote/${origin}${suffix}`).flat;
    response = await head();
  }
  const [offset, incarnation = ""] = response.header("stream-input")?.split("~") ?? [];
  if (!offset) throw alteredResponseError("Stream-Input");
  const { contentType } = response, isClosed = response.has("stream-closed");
  const owner = response.header("stream-input-owner")?.replace(/^-$/, "");
  const recovery = response.header("stream-input-recovery")?.replace(/^-$/, "");
  return {
    ...{ connection, name, path, key, json, contentType, owner, isClosed, created },
    position: { offset, incarnation, recovery },
  };
}

/** Sends an append that stores nothing. The server checks permissions and room before its incarnation. */
export function probeAppend(
  connection: Connection,
  path: string,
  { headers, ...request }: Pick<ServerRequest, "headers" | "body" | "retryMs" | "signal">,
): Promise<unknown> {
  return connection.send(path, {
    method: "POST",
    query: { incarnation: "none" },
    headers: { [CONTENT_TYPE]: BYTES_TYPE, ...headers },
    ...request,
  });
}

/** @throws {UrsulaError} if the token may not append to the output */
export async function checkPermission(
  { connection, path }: Target,
  signal: AbortSignal,
): Promise<void> {
  await probeAppend(connection, path, { body: "0", retryMs: 0, signal }).catch((error) => {
    if (hasStatus(error, 403)) throw error;
  });
}

/** An incarnation begins with the id of the cluster that has created it. */
export function clusterOf(incarnation = ""): string | undefined {
  return incarnation.split(".")[0];
}

/**
 * Deletes an output that was created for a job that is cancelled now, unless it has the answer to
 * another one. Only closing a stream can depend on its end, so that comes first.
 */
export async function removeIfUnused({ connection, path, created }: Target): Promise<void> {
  if (created === undefined) return;
  // This deletes nothing, but fails without permission to delete. The output must not stay closed
  // then.
  await deleteIncarnation(connection, path, "none");
  const headers = { "stream-closed": true, "if-match": toOffset(0), "stream-incarnation": created };
  const closing = connection.send(path, { method: "POST", headers });
  const inUse = [404, "offset_mismatch", "incarnation_mismatch", "stream_closed"] as const;
  const closed = await ignoreErrors(inUse, closing);
  if (closed) await deleteIncarnation(connection, path, created);
}

/** Deletes a stream, unless it is gone or another one has replaced it. */
export async function deleteIncarnation(
  connection: Connection,
  path: string,
  incarnation: string,
): Promise<void> {
  const deleting = connection.send(path, { method: "DELETE", query: { incarnation } });
  await ignoreErrors([404, "incarnation_mismatch"], deleting);
}

/**
 * Stores an answer together with the position after its events. This can be repeated. Returns the
 * output with its new position.
 */
export async function storeResults(
  target: Target,
  { position, owner }: { readonly position: Position; readonly owner: string },
  body: Body | undefined,
  signal: AbortSignal | undefined,
): Promise<Target> {
  const { connection, path, key, contentType } = target, ends = [target.position, position];
  const hasRecovery = ends.some(({ recovery }) => recovery);
  await connection.send(path, {
    method: "POST",
    headers: {
      [CONTENT_TYPE]: contentType,
      "stream-input": [key, ...ends.map(formatPosition)].join(" "),
      "stream-input-owner": owner,
      "stream-input-recovery": hasRecovery
        ? ends.map(({ recovery }) => recovery || "-").join(" ")
        : undefined,
    },
    body,
    signal,
  });
  return { ...target, position, created: undefined };
}

/** Whether an output has a position for its input. */
export function hasPosition({ position }: Target): boolean {
  return position.incarnation !== "";
}

function formatPosition({ offset, incarnation }: Position): string {
  return incarnation ? `${offset}~${incarnation}` : offset;
}
