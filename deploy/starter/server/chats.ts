import { createChatHandler } from "@ursula/adapters/ai";
import { hasCode, type Ursula } from "@ursula/client";
import { APICallError, RetryError } from "ai";
import { Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { chatOf, isChatId, QUESTION_LENGTH_MAX, titleOf } from "../shared.ts";
import { answer, type Message } from "./assistant.ts";
import { CHAT_BYTES, isLarger, limitRequests, RateLimit } from "./limits.ts";
import { ignoreMissing, note } from "./list.ts";
import { PATIENCE_MS } from "./ursula.ts";

const STILL_LISTED =
  "The chat is deleted, but stays in the list because there is still no space. " +
  "Delete more chats, and then this one again.";

export interface ChatOptions {
  /** The rate limit for one user's questions, and separately for their responses to tools. */
  readonly questionsPerMinute: number;
  /** The size at which a chat takes no more questions. */
  readonly chatBytes?: number;
  /** How long the backend watches a silent answer before it counts as interrupted. */
  readonly silenceMs?: number;
}

/** The routes that change chats. Pages read them from Ursula. */
export function createChats(
  ursula: Ursula,
  userOf: (request: Request) => Promise<string | undefined>,
  { questionsPerMinute, chatBytes = CHAT_BYTES, silenceMs }: ChatOptions,
) {
  const questions = new RateLimit(questionsPerMinute);

  const handler = createChatHandler<Message>({
    ursula,
    answer,
    errorText,
    silenceMs,
    // Whatever the page accepts must fit, and JSON takes up to six bytes per character.
    maxBytes: 6 * QUESTION_LENGTH_MAX + 2_000,
    async streamOf({ request, id }) {
      const user = await userOf(request);
      if (!user) return new Response("Please log in again.", { status: 401 });
      const stream = chatOf(user, id);
      // The margin lets a user finish or stop the last answers of a full chat.
      return await isLarger(ursula, stream, 2 * chatBytes) ? chatIsFull() : stream;
    },
    async admit({ stream, id, messages, body, changeId }) {
      const { user } = partsOf(stream);
      // Approvals and tool results continue an answer, which the last allowed question needs too.
      const isQuestion = messages.at(-1)?.role !== "assistant";
      const key = isQuestion ? user : `${user}/tools`;
      if (!questions.allows(key, stream, changeId)) {
        const limit = isQuestion
          ? `ask ${questionsPerMinute} questions`
          : `respond to ${questionsPerMinute} tool calls`;
        return new Response(`You can ${limit} per minute. Please wait a moment.`, { status: 429 });
      }
      if (isQuestion && await isLarger(ursula, stream, chatBytes)) return chatIsFull();
      // Only its first question creates a chat. Any other would take the name of a deleted one.
      const isFirst = messages[0]?.id === id || body.isFirst === true;
      if (!isFirst && !await ursula.stream(stream).info()) {
        return new Response("This chat has been deleted. Please ask in a new one.", {
          status: 410,
        });
      }
      await note(ursula, user, { type: "asked", id, title: titleOf(messages) });
    },
    async onEnd({ stream, ending }) {
      const { user, id } = partsOf(stream);
      if (ending?.reason !== "stopped") await note(ursula, user, { type: "answered", id });
    },
  });

  const routes = new Hono()
    .post("/chat", limitRequests(userOf), (c) => handler(c.req.raw))
    .put("/list/:id", bodyLimit({ maxSize: 1_000 }), async (c) => {
      const [user, id] = [await userOf(c.req.raw), c.req.param("id")];
      if (!user) return c.text("Please log in again.", 401);
      const title = await c.req.text();
      if (!isChatId(id) || !await ursula.stream(chatOf(user, id)).info()) return c.notFound();
      await note(ursula, user, { type: "asked", id, title });
      return c.body(null, 204);
    })
    .delete("/chats/:id", async (c) => {
      const [user, id] = [await userOf(c.req.raw), c.req.param("id")];
      if (!user) return c.text("Please log in again.", 401);
      if (!isChatId(id)) return c.notFound();
      // This also stops its model.
      await ursula.stream(chatOf(user, id)).delete({ signal: AbortSignal.timeout(PATIENCE_MS) });
      questions.forget(chatOf(user, id));
      // Answers have streams below their chat, which would take up space for another hour.
      await ursula.bucket("users").deleteStreams({ prefix: `${user}/chats/${id}/` }).catch(
        ignoreMissing,
      );
      try {
        await note(ursula, user, { type: "deleted", id });
      } catch (error) {
        if (!hasCode(error, "bucket_full")) throw error;
        return c.text(STILL_LISTED);
      }
      return c.body(null, 204);
    });

  return { routes, close: handler.close };
}

function chatIsFull(): Response {
  return new Response("This chat is full. Please ask in a new one.", { status: 413 });
}

/** The opposite of `chatOf()`. */
function partsOf(stream: string): { user: string; id: string } {
  const [, user = "", , id = ""] = stream.split("/");
  return { user, id };
}

/** The provider's own text can contain parts of your key, so it only goes to the log. */
function errorText(error: unknown): string {
  const cause = RetryError.isInstance(error) ? error.lastError : error;
  // The errors of tools also arrive here.
  if (!APICallError.isInstance(cause)) return "Something went wrong.";
  const status = cause.statusCode;
  if (status === 401 || status === 403) {
    return "The model's provider doesn't accept the API key.";
  }
  if (status === 429 || status === 529) {
    return "The model is busy at the moment.";
  }
  return "The model couldn't answer.";
}
