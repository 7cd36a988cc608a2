/**
 * `useChat()` of the AI SDK, for a chat that `createChatHandler()` keeps in a stream.
 *
 * @module
 */

import type { UIMessage } from "ai";
// @ts-types="@types/react"
import { useEffect, useMemo, useRef, useState } from "react";
import { SavedChanges } from "./ai/page/saved.ts";
import { ChatSession, type ChatSessionOptions } from "./ai/page/session.ts";
import type { ChatView } from "./ai/page/view.ts";
import { idOf } from "./ai/wire.ts";
import { identityOf } from "./identity.ts";
import { useCommitEffect } from "./react/commit.ts";
import { useScope } from "./react/scope.ts";

export type { Ending } from "./ai/log.ts";
export type { ChatStorage } from "./ai/page/saved_stores.ts";
export { clearUnsentMessages } from "./ai/page/saved.ts";

/** Options of {@linkcode useDurableChat}. */
export interface UseDurableChatOptions<M extends UIMessage = UIMessage>
  extends ChatSessionOptions<M> {
  /** The minimum interval between renders of a streaming answer, in milliseconds. @default 0 */
  readonly throttle?: number | undefined;
}

/** What `useChat()` returns, except that `setMessages()` belongs to the backend. */
export type DurableChat<M extends UIMessage = UIMessage> =
  & { readonly id: string }
  & ChatView<M>
  & Omit<ChatSession<M>, "options" | "view" | "subscribe">;

/**
 * Replaces `useChat()`. Every tab with the same stream shows the same conversation, and only
 * `stop()` stops the model.
 *
 * ```tsx
 * const { messages, sendMessage, stop } = useDurableChat({ ursula, stream: `chats/${user}/${id}` });
 * ```
 */
export function useDurableChat<M extends UIMessage = UIMessage>(
  options: UseDurableChatOptions<M>,
): DurableChat<M> {
  const { stream, storage, throttle = 0 } = options;
  const { access } = options.ursula;
  const scope = useScope(access);
  // A page that is rendered on a server may only get its storage after the first render.
  const session = useMemo(() => new ChatSession(options), [stream, scope, !storage]);
  const previous = useRef({ stream, scope, access, storage });
  const [shown, setShown] = useState({ session, view: session.view });
  useCommitEffect(() => {
    session.options = options;
    // The next user must neither see nor send the questions that the previous one has left.
    if (scope !== previous.current.scope) {
      const saved = new SavedChanges(previous.current.stream, previous.current.storage);
      // Another token function can still be the same user's.
      saved.forgetAll(
        identityOf(access) === identityOf(previous.current.access) ? "unowned" : "all",
      );
      if (!saved.isEmpty || saved.hasBodies) saved.restore(access).catch(() => {});
    }
    previous.current = { stream, scope, access, storage };
  });
  useEffect(() => {
    let status = session.view.status;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const show = () => {
      clearTimeout(timer);
      timer = undefined;
      ({ status } = session.view);
      setShown({ session, view: session.view });
    };
    const unsubscribe = session.subscribe(() => {
      const isMoreWords = status === "streaming" && session.view.status === "streaming";
      if (throttle > 0 && isMoreWords) timer ??= setTimeout(show, throttle);
      else show();
    });
    // Effects of children run first, and can have sent a message.
    show();
    return () => {
      clearTimeout(timer);
      unsubscribe();
    };
  }, [session, throttle]);

  const { sendMessage, regenerate, retry, stop, clearError } = session;
  const { addToolOutput, addToolApprovalResponse } = session;
  return {
    id: idOf(stream),
    // Until the effect has run, the state is that of another chat.
    ...(shown.session === session ? shown.view : session.view),
    ...{ sendMessage, regenerate, retry, stop, clearError, addToolOutput, addToolApprovalResponse },
  };
}
