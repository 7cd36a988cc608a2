/**
 * Recognizes the requests of chats, for the durable `fetch`. After a reload, the AI SDK and TanStack AI
 * send a `GET` to ask for the answer to their last request.
 *
 * @module
 */

import { createResponse, pageOrigin } from "../runtime.ts";
import { discard } from "../transport/body.ts";
import { contentTypeOf } from "../transport/reply.ts";

/** The chat that a `GET` continues, if it looks like such a request. */
export function chatOf({ url, headers }: Request): string | undefined {
  // The SDKs of OpenAI and Anthropic have similar paths.
  if (headers.has("x-stainless-lang")) return;
  const { pathname, searchParams } = new URL(url);
  const [, id] = /\/([^/]+)\/stream$/.exec(pathname) ?? [];
  try {
    return searchParams.get("runId") ?? (id && decodeURIComponent(id));
  } catch {
    return id;
  }
}

/** The name that a chat sends with its question. */
export function idIn(text: string): string | undefined {
  const { runId, id } = fieldsIn(text);
  return [runId, id].find((name) => typeof name === "string");
}

/** Whether a body starts a run of AG-UI. */
export function isAgentRun(text: string): boolean {
  return typeof fieldsIn(text)["runId"] === "string";
}

function fieldsIn(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/**
 * Sends such a `GET` if we have no answer for it. Most backends have no route for it, and a chat expects
 * 204 if there is nothing to continue.
 */
export async function askBackend(
  request: Request,
  send: () => Promise<Response>,
): Promise<Response> {
  const response = await send().catch((reason) => {
    // A backend that pages only reach through the proxy doesn't need to allow their origin.
    const page = pageOrigin();
    if (!page || page === new URL(request.url).origin || request.signal.aborted) throw reason;
    return undefined;
  });
  const isOther = response?.ok && /html|javascript/.test(contentTypeOf(response));
  if (response && !isOther && response.status !== 404 && response.status !== 405) return response;
  discard(response);
  return createResponse(null, { status: 204 });
}
