/**
 * Durable chats for versions 6 and 7 of the AI SDK. All tabs and devices share a chat, and answers
 * continue after they disconnect. This module contains the backend and a framework-independent
 * frontend. For React, see `@ursula/adapters/ai-react`.
 *
 * The guide is `docs/answers.md`.
 *
 * @module
 */

// In `ai/`, begin with `log.ts` for what is stored, `backend/handler.ts` or `page/session.ts`.

export type { Answer } from "./ai/backend/answers.ts";
export type {
  ChatHandlerOptions,
  ChatRequest,
  Question,
  StoredAnswer,
} from "./ai/backend/options.ts";
export type { ChatHandler } from "./ai/backend/handler.ts";
export { createChatHandler } from "./ai/backend/handler.ts";
export type { Conversation, Ending, Queued, QueuedId, StoredConversation } from "./ai/log.ts";
export { readChat } from "./ai/backend/store.ts";
export type { ChatSessionOptions } from "./ai/page/session.ts";
export { ChatSession } from "./ai/page/session.ts";
export type { ChatView } from "./ai/page/view.ts";
export { clearUnsentMessages } from "./ai/page/saved.ts";
export type { ChatStorage } from "./ai/page/saved_stores.ts";
export { newestMessages } from "./ai/backend/window.ts";
