/**
 * Finds out why messages can't be read, where the failed request doesn't say so.
 *
 * @module
 */

import { UrsulaError } from "../../client/mod.ts";
import { brokenOff, connection, send, urlOf } from "./server.ts";

/** Pause before a failed read is repeated. */
export const RETRY_MS = 1000;

/** Whether a read has failed because of cold storage. */
export function isColdFailure(reason: unknown): boolean {
  return reason instanceof UrsulaError && reason.code.startsWith("cold_");
}

/**
 * Returns the error to show for a failed read of messages. The client takes a response that is cut
 * or late for a server that is down. A plain read has all its data before it gets a status, so it
 * tells the cause.
 */
export async function causeOf(reason: unknown, signal?: AbortSignal): Promise<unknown> {
  if (!(reason instanceof UrsulaError)) return reason;
  const { code, status, url } = reason;
  if (code === "cold_unavailable") {
    const message = "these messages are in cold storage, which is unavailable";
    return new UrsulaError(code, message, { status });
  }
  if (code !== "unreachable" || url === undefined || !connection.value.isUp) return reason;
  await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  return await headersOf(url.slice(urlOf("").length - 1), signal).then(brokenOff, (cause) => cause);
}

/** Waits for a read of messages, and rejects with the {@linkcode causeOf} its failure. */
export function withCause<T>(reading: Promise<T>, signal?: AbortSignal): Promise<T> {
  return reading.catch(async (reason) => Promise.reject(await causeOf(reason, signal)));
}

/** Sends a read of messages, and drops its body. */
export async function headersOf(path: string, signal?: AbortSignal): Promise<Headers> {
  const { headers, body } = await withCause(send(path, { signal }), signal);
  await body?.cancel();
  return headers;
}

/** Asks where a read of messages begins and ends. Only the response to a `GET` has an error code. */
export async function measureRead(path: string, signal?: AbortSignal): Promise<Headers> {
  try {
    return (await send(path, { method: "HEAD", signal })).headers;
  } catch (reason) {
    if (reason instanceof UrsulaError && reason.status >= 500) return await headersOf(path, signal);
    throw reason;
  }
}
