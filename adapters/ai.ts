/**
 * Chats with versions 6 and 7 of the AI SDK that all tabs and devices share, and that go on without
 * them. This module has the backend, and the page's side without a framework. For React, see
 * `@ursula/adapters/ai-react`.
 *
 * In `ai/`, begin with `log.ts` for what is stored, `handler.ts` for the backend, and `session.ts`
 * for the page.
 *
 * @module
 */

export type { Answer } from "./ai/answers.ts";
export type { ChatHandlerOptions, ChatRequest, Question, StoredAnswer } from "./ai/options.ts";
export type { ChatHandler } from "./ai/handler.ts";
export { createChatHandler } from "./ai/handler.ts";
export type { Conversation, Ending, Queued, StoredConversation } from "./ai/log.ts";
export { readChat } from "./ai/log.ts";
export type { ChatSessionOptions } from "./ai/session.ts";
export { ChatSession } from "./ai/session.ts";
export type { ChatView } from "./ai/view.ts";
export { clearUnsentMessages } from "./ai/saved.ts";
