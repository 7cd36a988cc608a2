/**
 * What an app passes to `createChatHandler()`, and what its functions get.
 *
 * @module
 */

import type { Ursula } from "@ursula/client";
import type { UIMessage } from "ai";
import type { Answer } from "./answers.ts";
import type { Ending } from "../log.ts";

/** A request from the frontend. */
export interface ChatRequest {
  /** The HTTP request, with its URL and headers, such as cookies. */
  readonly request: Request;
  /**
   * The chat id that the frontend sent, which is the last segment of the stream's name. It consists
   * of letters, digits, `-` and `_`.
   */
  readonly id: string;
  /** The `body` that the frontend passed to `useDurableChat()` or `sendMessage()`. */
  readonly body: Record<string, unknown>;
}

/** A request that calls the LLM. */
export interface Question<M extends UIMessage = UIMessage> extends ChatRequest {
  /** The name of the chat's stream. */
  readonly stream: string;
  /**
   * The conversation, prepared as a prompt. After one of the app's tools has run, its last message
   * is the unfinished answer. To get the messages as they are stored, use `readChat()`.
   */
  readonly messages: M[];
}

/** An answer that has been stored. */
export interface StoredAnswer<M extends UIMessage = UIMessage> {
  /** The name of the chat's stream. */
  readonly stream: string;
  /** The answer. It keeps its id when it continues after a tool call. */
  readonly message: M;
  /** Why the answer is incomplete, or undefined if it is complete. */
  readonly ending: Ending | undefined;
}

type Awaitable<T> = T | PromiseLike<T>;

/** Options of `createChatHandler()`. */
export interface ChatHandlerOptions<M extends UIMessage = UIMessage> {
  /**
   * The client. It needs the permissions `create`, `read`, `append`, `close` and `delete` for
   * each chat's stream and the streams below it.
   */
  readonly ursula: Ursula;
  /**
   * Authenticates and authorizes the caller, and returns the name of the chat's stream, such as
   * `chats/USER/ID`. To reject the request, return a response, or undefined for 403.
   */
  readonly streamOf: (request: ChatRequest) => Awaitable<string | Response | undefined>;
  /**
   * Calls the LLM. The signal is aborted when a user stops the answer, but not when a tab closes.
   *
   * Identify the user from `request`. Except on Cloudflare Workers, this function runs in the async
   * context of that request, and its result is read there.
   */
  readonly answer: (
    question: Question<M> & { readonly abortSignal: AbortSignal },
  ) => Awaitable<Answer>;
  /**
   * Called before storing a change that calls the LLM. Return a response to reject the change, for
   * example to enforce a rate limit.
   *
   * It can run twice for one question, even concurrently, because the frontend resends a request
   * that gets no response. The LLM is still called once. Both calls have the same `changeId`, which
   * the frontend chooses.
   */
  readonly admit?:
    | ((question: Question<M> & { readonly changeId: string }) => Awaitable<Response | void>)
    | undefined;
  /**
   * Called after an answer is stored, at most once per LLM call. It runs in the async context of
   * that `answer()`, unless another process ends the answer. Then, and on Cloudflare Workers, the
   * context can be another user's.
   */
  readonly onEnd?: ((answer: StoredAnswer<M>) => unknown) | undefined;
  /**
   * Returns the message that users see for an error of the LLM or a tool. By default, they see no
   * details.
   */
  readonly errorText?: ((error: unknown) => string) | undefined;
  /** Keeps a serverless function running after its response, such as `after` of Next.js. */
  readonly waitUntil?: ((promise: Promise<unknown>) => void) | undefined;
  /**
   * The heartbeat timeout. An answer counts as interrupted if its process sends no heartbeat for
   * this long. The LLM itself can pause for any length of time. A frontend first waits for up to
   * three quarters of the timeout, and then asks a running backend to watch the answer for the full
   * timeout.
   *
   * @default 10_000
   */
  readonly silenceMs?: number | undefined;
  /** The size limit of a request from the frontend, including its files. @default 4 MiB */
  readonly maxBytes?: number | undefined;
}
