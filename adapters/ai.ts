/**
 * Durable chats for versions 6 and 7 of the AI SDK. All tabs and devices share a chat, and answers
 * continue after they disconnect. This module contains the backend and a framework-independent
 * frontend. For React, see `@ursula/adapters/ai-react`.
 *
 * The guide is `docs/answers.md`.
 *
 * @module
 */

// In `ai/`, begin with `log.ts` for what is stored, `handler.ts` for the backend, and `session.ts`
// for the frontend.

export type { Answer } from "./ai/answers.ts";
export type { ChatHandlerOptions, ChatRequest, Question, StoredAnswer } from "./ai/options.ts";
export type { ChatHandler } from "./ai/handler.ts";
export { createChatHandler } from "./ai/handler.ts";
export type { Conversation, Ending, Queued, QueuedId, StoredConversation } from "./ai/log.ts";
export { readChat } from "./ai/store.ts";
export type { ChatSessionOptions } from "./ai/session.ts";
export { ChatSession } from "./ai/session.ts";
export type { ChatView } from "./ai/view.ts";
export { clearUnsentMessages } from "./ai/saved.ts";
export type { ChatStorage } from "./ai/saved_stores.ts";
export { newestMessages } from "./ai/window.ts";
