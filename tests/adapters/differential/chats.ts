/**
 * The SDK's `Chat` and the adapter, behind one interface.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import { AbstractChat, type ChatInit, type ChatState, isToolUIPart, type UIMessage } from "ai";
import { ChatSession, createChatHandler } from "../../../adapters/ai.ts";
import type { Ursula } from "../../../client/mod.ts";
import type { Route } from "./route.ts";

export type Callbacks = Pick<ChatInit<UIMessage>, "onToolCall" | "onData" | "onFinish" | "onError">;

/** What a user can do and see. */
export interface Side extends AsyncDisposable {
  readonly chat: Pick<
    ChatSession,
    "sendMessage" | "regenerate" | "addToolOutput" | "addToolApprovalResponse"
  >;
  view(): { messages: UIMessage[]; status: string };
}

class Chat extends AbstractChat<UIMessage> {}

export function sdkSide(route: Route, callbacks: Callbacks): Side {
  const state: ChatState<UIMessage> = {
    status: "ready",
    error: undefined,
    messages: [],
    pushMessage: (message) => state.messages = [...state.messages, structuredClone(message)],
    popMessage: () => state.messages = state.messages.slice(0, -1),
    replaceMessage: (at, one) => state.messages = state.messages.with(at, structuredClone(one)),
    snapshot: (value) => structuredClone(value),
  };
  const chat = new Chat({
    ...callbacks,
    state,
    sendAutomaticallyWhen: ({ messages }) => hasAllResponses(messages.at(-1)?.parts ?? []),
    transport: {
      sendMessages: ({ messages, body = {} }) => route.answer(structuredClone(messages), body),
      reconnectToStream: () => Promise.resolve(null),
    },
  });
  return { chat, view: () => state, [Symbol.asyncDispose]: chat.stop };
}

function hasAllResponses(parts: UIMessage["parts"]): boolean {
  const step = parts.slice(parts.findLastIndex(({ type }) => type === "step-start") + 1);
  const calls = step.filter(isToolUIPart).filter((part) => !part.providerExecuted);
  return calls.length > 0 && !calls.some(isOpen);
}

/** Whether a part is a tool call that waits for the page or its user. */
export function isOpen(part: UIMessage["parts"][number]): boolean {
  if (!isToolUIPart(part)) return false;
  if (part.state === "approval-responded") return part.type === "tool-formApproved";
  return part.state === "approval-requested" || part.state === "input-available";
}

export function adapterSide(route: Route, callbacks: Callbacks, ursula: Ursula): Side {
  const stream = `chats/${crypto.randomUUID()}`;
  const handler = createChatHandler({
    ursula,
    streamOf: () => stream,
    answer: ({ messages, body }) => route.answer(messages, body),
  });
  let request: Promise<unknown> | undefined;
  const chat = new ChatSession({
    ...callbacks,
    ursula,
    stream,
    api: "http://app.test/",
    fetch: (url, init) => request = handler(new Request(url, init)),
  });
  const leave = chat.subscribe(() => {});
  return {
    chat,
    view: () => chat.view,
    async [Symbol.asyncDispose]() {
      leave();
      // A page sends the outputs of its tools one by one, and would retry them for ever.
      for (let last; last !== request; await sleep(5)) await (last = request);
      await handler.close();
    },
  };
}
