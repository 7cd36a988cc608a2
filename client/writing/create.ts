/**
 * Creates a stream together with its first messages.
 *
 * @module
 */

import {
  arrayOf,
  type Body,
  CONTENT_TYPE,
  copyIfMutable,
  encode,
  isJson,
  type JsonMode,
} from "../encoding/content.ts";
import { type StreamRef, streamRef } from "../resources/stream_ref.ts";
import { type CreateOptions, creationOf } from "../resources/stream_settings.ts";
import { newId } from "../runtime.ts";
import { ContentType } from "./content_type.ts";
import { authorOf } from "./known.ts";
import { producerHeaders } from "./producer.ts";

/** What became of a create. */
export interface Created {
  readonly isNew: boolean;
  /** Undefined if a fork inherits it. */
  readonly contentType: string | undefined;
}

/** See `Stream.create()`. */
export async function createStream(
  stream: StreamRef,
  options: CreateOptions<unknown>,
): Promise<Created> {
  const { connection, mode } = stream, { messages = [], forkOf = "", signal } = options;
  if (!Array.isArray(messages)) throw new TypeError("`messages` must be an array");
  const { path, request, contentType } = creationOf(stream, options);
  const copies = messages.map(copyIfMutable), author = authorOf(stream);
  if (copies.length === 0) {
    return { isNew: await connection.put(path, { ...request, author }), contentType };
  }
  const type = contentType ??
    await new ContentType(streamRef(connection, forkOf), undefined).find({ signal, author });
  // After a lost response, the stream exists. The server then names the producer if it was this one.
  const producer = producerHeaders({ id: newId(), epoch: 0, sequence: 0 });
  const headers = { ...request.headers, ...producer, [CONTENT_TYPE]: type };
  const body = bodyOf(copies, type, mode);
  const reply = await connection.send(path, { ...request, headers, body, author });
  return { isNew: reply.status === 201 || reply.has("producer-seq"), contentType };
}

function bodyOf(copies: readonly unknown[], contentType: string, mode: JsonMode): Body | undefined {
  const bodies = copies.map((copy) => encode(copy, isJson(contentType), mode));
  if (bodies.every((body) => typeof body === "string")) return arrayOf(bodies);
  if (bodies.length > 1) throw new TypeError("several first messages must be JSON: join the bytes");
  return bodies[0];
}
