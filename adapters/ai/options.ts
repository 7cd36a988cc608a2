/**
 * What an app passes to `createChatHandler()`, and what its functions get.
 *
 * @module
 */

import type { Ursula } from "@ursula/client";
import type { UIMessage } from "ai";
import type { Answer } from "./answers.ts";
import type { Ending } from "./log.ts";

/** A request of a page. */
export interface ChatRequest {
  /** Has the URL and the headers, such as cookies. */
  readonly request: Request;
  /** The last part of the stream's name, as the page has sent it: letters, digits, `-` and `_`. */
  readonly id: string;
  /** The `body` that the page has passed to `useDurableChat()` or `sendMessage()`. */
  readonly body: Record<string, unknown>;
}

/** A request that asks the model. */
export interface Question<M extends UIMessage = UIMessage> extends ChatRequest {
  /** The name of the chat's stream. */
  readonly stream: string;
  /** The conversation. After a tool has run, its last message is the unfinished answer. */
  readonly messages: M[];
}

/** An answer that has been stored. */
export interface StoredAnswer<M extends UIMessage = UIMessage> {
  /** The name of the chat's stream. */
  readonly stream: string;
  /** It has the same id again when it is continued after a tool. */
  readonly message: M;
  /** Why it is incomplete. */
  readonly ending: Ending | undefined;
}

type Awaitable<T> = T | PromiseLike<T>;

/** Options of `createChatHandler()`. */
export interface ChatHandlerOptions<M extends UIMessage = UIMessage> {
  /** Its token needs `create`, `read`, `append`, `close` and `delete`, also below each chat. */
  readonly ursula: Ursula;
  /**
   * Checks who is asking, and returns the name of the chat's stream, such as `chats/USER/ID`. To
   * refuse the request, return a response, or undefined for 403.
   */
  readonly streamOf: (request: ChatRequest) => Awaitable<string | Response | undefined>;
  /** Asks the model. The signal is aborted by _Stop_, but not when a page leaves. */
  readonly answer: (
    question: Question<M> & { readonly abortSignal: AbortSignal },
  ) => Awaitable<Answer>;
  /** Called before a change that asks the model is stored. Return a response to refuse it. */
  readonly admit?: ((question: Question<M>) => Awaitable<Response | void>) | undefined;
  /** Called after an answer was stored, at most once each time that the model was asked. */
  readonly onEnd?: ((answer: StoredAnswer<M>) => unknown) | undefined;
  /** Returns what users see of an error of the model or a tool. By default, they see no details. */
  readonly errorText?: ((error: unknown) => string) | undefined;
  /** Keeps a serverless function running after its response, such as `after` of Next.js. */
  readonly waitUntil?: ((promise: Promise<unknown>) => void) | undefined;
  /**
   * An answer counts as interrupted if its process shows no sign of life for this long. The model
   * itself may be silent for any time. A page first waits for up to three quarters of this time, and
   * then has a running process watch the answer for all of it.
   *
   * @default 10_000
   */
  readonly silenceMs?: number | undefined;
  /** The largest request of a page, with its files. @default 4 MiB */
  readonly maxBytes?: number | undefined;
}
