/**
 * Reads the requests of pages. Nothing in them is trusted: a page only sends its own messages, and
 * the rest of the conversation comes from the log.
 *
 * @module
 */

import { safeValidateUIMessages } from "ai";
import type { Change } from "../changes.ts";
import { type ChangeRequest, idOf, parseJson } from "../wire.ts";

const ID = /^[\w-]{1,64}$/;
/** Each is hashed for each queued question. A page sends the rest when it is their turn. */
const BODIES_MAX = 60;
/** The types that the fields of each change can have. */
const FIELDS: Record<Change["type"], Record<string, RegExp>> = {
  question: { message: /object/, follows: /string|object|undefined/ },
  edit: { message: /object/, seen: /string/ },
  regenerate: { messageId: /string/, seen: /string/ },
  retry: { seen: /string/ },
  stop: { seen: /string/ },
  check: { seen: /string/ },
  approval: { approvalId: /string/, approved: /boolean/, reason: /string|undefined/ },
  output: { toolCallId: /string/, errorText: /string|undefined/ },
};

/** Returns a response whose text a page can show. */
export function refusal(status: number, text: string, headers = {}): Response {
  return new Response(text, { status, headers });
}

/** Returns the content of a request, or the response that refuses it. */
export async function readRequest(
  request: Request,
  maxBytes: number,
): Promise<ChangeRequest | Response> {
  if (request.method !== "POST") {
    return refusal(405, "A chat only accepts POST.", { allow: "POST" });
  }
  // Other sites can't send this type with the user's cookie, unless the app allows it with CORS.
  if (!/^application\/json\s*(;|$)/i.test(request.headers.get("content-type") ?? "")) {
    return refusal(415, "A chat only accepts application/json.");
  }
  const text = await textOf(request, maxBytes);
  if (text === undefined) return refusal(413, `A message can have at most ${maxBytes} bytes.`);
  const { stream, change, body, bodies = [], sender, lost = [] } = Object(parseJson(text));
  const isFromPage = typeof stream === "string" && Object.hasOwn(FIELDS, String(change?.type)) &&
    (sender === undefined || (typeof sender === "string" && ID.test(sender))) &&
    Array.isArray(lost) && Array.isArray(bodies);
  if (!isFromPage) return refusal(400, "This request is not from useDurableChat().");
  const problem = ID.test(idOf(stream))
    ? await problemOf(change)
    : "The id of a chat has up to 64 letters, digits, - and _.";
  if (problem) return refusal(400, problem);
  const offered = bodies.slice(0, BODIES_MAX).map(Object);
  return { stream, change, body: Object(body), bodies: offered, sender, lost };
}

async function problemOf(change: Change): Promise<string | undefined> {
  if (typeof change.id !== "string" || !ID.test(change.id)) return "The change has no valid id.";
  for (const [name, type] of Object.entries(FIELDS[change.type])) {
    if (!type.test(typeof Object(change)[name])) return `The change has no valid ${name}.`;
  }
  if (change.type !== "question" && change.type !== "edit") return;
  const { message } = change;
  const { success } = await safeValidateUIMessages({ messages: [message] });
  if (!success || message.id === change.id) return "This is not a valid message.";
  if (message.role !== "user") return "A page can only send messages with the role user.";
  for (const part of message.parts) {
    if (!/^(text$|file$|data-)/.test(part.type)) return `A user can't send a part ${part.type}.`;
    // Every later answer would fail.
    if (part.type === "file" && !URL.canParse(part.url)) return "A file needs an absolute URL.";
  }
}

/** Returns undefined for a body that is too large. */
async function textOf({ body }: Request, maxBytes: number): Promise<string | undefined> {
  const decoder = new TextDecoder();
  let text = "";
  let bytes = 0;
  for await (const chunk of body ?? []) {
    bytes += chunk.length;
    // Reads on, because a browser that can't finish its upload doesn't get the response.
    if (bytes <= maxBytes) text += decoder.decode(chunk, { stream: true });
  }
  return bytes > maxBytes ? undefined : text;
}
