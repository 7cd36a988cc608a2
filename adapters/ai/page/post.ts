/**
 * The request that takes one change to the backend.
 *
 * @module
 */

import { platform } from "@ursula/client";
import type { Receipt } from "../changes.ts";
import { type ChangeRequest, parseJson } from "../wire.ts";
import { type BackendOptions, checkApi, fetchOf, headersOf } from "./backend_options.ts";
import { sendHedged } from "./hedge.ts";
import type { Entry } from "./outbox.ts";

/** Browsers finish requests of a page that is closed, if all of them have less than 64 KiB. */
const KEEPALIVE_LENGTH_MAX = 8_000;
/** Uploads can take longer, with at least 20 kB/s. */
const BYTES_PER_MS_MIN = 20;

/**
 * Sends a change, and again if the backend stays silent. Returns undefined if it can't be reached.
 *
 * @throws {Error} with the text and the `status` of a refusal
 * @throws {TypeError} for a wrong option
 */
export async function post(
  envelope: Omit<ChangeRequest, "change">,
  entry: Entry,
  options: BackendOptions,
  signal: AbortSignal,
): Promise<Receipt | undefined> {
  const body = JSON.stringify({ ...envelope, change: entry.change } satisfies ChangeRequest);
  const send = (signal: AbortSignal) => postOnce(body, entry, options, signal);
  try {
    return await sendHedged(send, body.length / BYTES_PER_MS_MIN, signal);
  } catch (error) {
    const [first] = envelope.bodies ?? [];
    if (!first || Object(error).status !== 413) throw error;
    // The backend has accepted a request with this body alone.
    return await post({ ...envelope, body: first, bodies: undefined }, entry, options, signal);
  }
}

async function postOnce(
  body: string,
  entry: Entry,
  options: BackendOptions,
  signal: AbortSignal,
): Promise<Receipt | undefined> {
  const { api = "/api/chat", credentials } = options;
  const fetch = fetchOf(options);
  const headers = await headersOf(options, entry.headers);
  if (signal.aborted) return;
  const keepalive = body.length < KEEPALIVE_LENGTH_MAX;
  const init = { method: "POST", headers, body, credentials, keepalive, signal };
  let response: Response;
  try {
    response = await fetch(api, options.fetch ? init : platform.withHttp1(init));
  } catch {
    // This isn't checked earlier, because a patched global `fetch` can accept any URL.
    if (fetch === globalThis.fetch) checkApi(api);
    return;
  }
  if (typeof response?.text !== "function") {
    throw new TypeError("The chat's `fetch` must return a response.");
  }
  const text = await response.text().catch(() => undefined);
  return text === undefined ? undefined : receiptOf(response, text, api);
}

/** Returns undefined for an outage. @throws {Error} for a refusal */
function receiptOf(response: Response, text: string, api: string): Receipt | undefined {
  const { ok, status } = response;
  if (status === 503 || platform.isGatewayFailure(status)) return;
  const type = response.headers.get("content-type") ?? "";
  if (ok && type.includes("json")) {
    const receipt = parseJson(text);
    if (Object(receipt).result) return receipt as Receipt;
    // On Android, a body that breaks off ends without an error.
    if (receipt === undefined && platform.isApp()) return;
  }
  const isForUsers = !ok && text !== "" && !type.includes("html");
  const message = isForUsers ? text : `Unexpected response ${status} from ${api}.`;
  throw Object.assign(new Error(message), { status });
}
