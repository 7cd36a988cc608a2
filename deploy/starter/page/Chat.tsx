import { type DurableChat, useDurableChat } from "@ursula/adapters/ai-react";
import { useEffect, useRef } from "react";
import type { Message } from "../server/assistant.ts";
import { chatOf } from "../shared.ts";
import type { Account } from "./account.ts";
import { Composer } from "./Composer.tsx";
import { Answer, Question } from "./Messages.tsx";

const SUGGESTIONS = [
  "How do I brew green tea?",
  "Please refund order 1042",
  "What time is it here?",
  "Show me an answer that fails",
];

export function Chat(
  { id, account: { user, ursula, renew } }: { id: string; account: Account },
) {
  const chat: DurableChat<Message> = useDurableChat<Message>({
    ursula,
    stream: chatOf(user, id),
    throttle: 30,
    onToolCall({ toolCall: { toolName, toolCallId } }) {
      if (toolName !== "localTime") return;
      chat.addToolOutput({
        tool: toolName,
        toolCallId,
        output: new Date().toLocaleString(),
      });
    },
  });
  const { messages, status, error } = chat;
  const isBusy = status === "submitted" || status === "streaming";
  // The last answer shows its own ending.
  const isShown = error?.message === chat.endings.get(messages.at(-1)?.id ?? "")?.text;

  // The page could wait in vain if the backend has switched to a standby.
  const isWaiting = isBusy || chat.isReconnecting;
  useEffect(() => {
    if (!isWaiting) return;
    const check = () => renew().catch(() => {});
    check();
    const timer = setInterval(check, 3_000);
    return () => clearInterval(timer);
  }, [isWaiting, renew]);

  const scroller = useRef<HTMLDivElement>(null);
  function ask(text: string) {
    chat.sendMessage({ text });
    scroller.current?.scrollTo({ top: 0 }); // its end
  }

  return (
    <>
      <div className="scroller" ref={scroller}>
        <div role="log" aria-busy={isBusy || chat.isLoading}>
          {messages.map((message, index) =>
            message.role === "user" ? <Question key={message.id} {...{ chat, message }} /> : (
              <Answer
                key={message.id}
                {...{ chat, message, isBusy }}
                isLast={index === messages.length - 1}
              />
            )
          )}
          {status === "submitted" && <p className="thinking">Thinking…</p>}
          {messages.length === 0 && !chat.isLoading && (
            <section className="welcome">
              <h2>How can I help?</h2>
              {SUGGESTIONS.map((text) => (
                <button
                  type="button"
                  key={text}
                  onClick={() => ask(text)}
                >
                  {text}
                </button>
              ))}
            </section>
          )}
        </div>
      </div>
      <footer>
        {chat.isReconnecting && <p role="status" className="notice">Reconnecting…</p>}
        {error && !isShown && (
          <div role="alert" className="notice problem">
            <span>{error.message}</span>
            <div>
              <button type="button" onClick={() => chat.retry()}>Try again</button>
              <button type="button" onClick={chat.clearError}>Dismiss</button>
            </div>
          </div>
        )}
        <Composer
          label="Question"
          action="Send"
          onSubmit={ask}
        >
          {isBusy && <button type="button" onClick={chat.stop}>Stop</button>}
        </Composer>
      </footer>
    </>
  );
}
