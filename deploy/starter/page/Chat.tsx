import { type DurableChat, useDurableChat } from "@ursula/adapters/ai-react";
import { useEffect, useLayoutEffect, useRef } from "react";
import type { Message } from "../server/assistant.ts";
import { chatOf } from "../shared.ts";
import type { Account } from "./account.ts";
import { isNewChat, newChat } from "./address.ts";
import { Composer } from "./Composer.tsx";
import { addToDraft, getDraft, moveDraft, setDraft, useDraft, useDraftNames } from "./drafts.ts";
import { focusQuestion, passFocus } from "./focus.ts";
import { LeftOver } from "./LeftOver.tsx";
import { Answer, Question } from "./Messages.tsx";
import { isSilent } from "./parts.ts";
import { type Problem, takeBack, useRejectedEdit } from "./rejected.ts";
import { newQuestionId, useUnsent } from "./unsent.ts";

const SUGGESTIONS = [
  "How do I brew green tea?",
  "Please refund order 1042",
  "Write the code for a tea timer",
  "What time is it here?",
  "Show me an answer that fails",
];

const CANCELLED = "This chat has been cancelled. Please ask in a new one.";

interface Props {
  id: string;
  account: Account;
  /** The first question, if it has yet to be sent. */
  question?: string;
  goTo: (id: string) => void;
  /** Opens another chat with this question, and returns its id. */
  begin: (question: string) => string;
}

export function Chat({ id, account, question, goTo, begin }: Props) {
  const { user, ursula, renew } = account;
  const chat: DurableChat<Message> = useDurableChat<Message>({
    ursula,
    stream: chatOf(user, id),
    throttle: 30,
    // Each tab has its own unsent messages, and sends them again after an outage or a reload.
    fetch: (url, request) =>
      getDraft(`${id}/cancelled`)
        ? Promise.resolve(new Response(CANCELLED, { status: 410 }))
        : account.fetch(url, request),
    onToolCall({ toolCall: { toolName, toolCallId } }) {
      if (toolName !== "localTime") return;
      chat.addToolOutput({
        tool: toolName,
        toolCallId,
        output: new Date().toLocaleString(),
      });
    },
  });
  const { status, error } = chat;
  const queueStart = chat.messages.findIndex(({ id }) => chat.queued.has(id));
  const messages = queueStart < 0 ? chat.messages : chat.messages.slice(0, queueStart);
  const queue = chat.messages.slice(messages.length);
  const isBusy = status === "submitted" || status === "streaming";
  const isThinking = status === "submitted" || (isBusy && isSilent(messages.at(-1)));
  // The answer to the last question shows its own ending. Reminders can follow it.
  const last = messages[messages.findLastIndex(({ role }) => role === "user") + 1];
  const isShown = error?.message === chat.endings.get(last?.id ?? "")?.text;

  // The page could wait in vain if the backend has switched to a standby.
  const isWaiting = isBusy || chat.isReconnecting;
  useEffect(() => {
    if (!isWaiting) return;
    const check = () => renew().catch(() => {});
    check();
    const timer = setInterval(check, 3_000);
    return () => clearInterval(timer);
  }, [isWaiting, renew]);

  // The first question has the id of the chat, so it is stored once, whichever tabs send it.
  function askFirst(text: string) {
    setDraft(`${id}/first`, text);
    chat.sendMessage({ id, parts: [{ type: "text", text }] });
  }
  const unsent = useRef(question);
  useEffect(() => {
    if (unsent.current) askFirst(unsent.current);
    unsent.current = undefined;
  }, []);

  const exists = chat.messages.some(({ id, role }) => role === "user" && !chat.pending.has(id));
  const isCancelled = useDraft(`${id}/cancelled`) !== undefined;
  useEffect(() => {
    if (!exists) return;
    setDraft(`${id}/first`, undefined);
    setDraft(`${id}/cancelled`, undefined);
  }, [exists, isCancelled, id]);

  // A first question from another tab, and edits of questions that the chat has lost.
  const strays = useDraftNames().filter((name) => {
    if (chat.isLoading) return false;
    if (name === `${id}/first`) return chat.messages.length === 0;
    return name.startsWith(`${id}/edit/`) &&
      !chat.messages.some((message) => name === `${id}/edit/${message.id}`);
  });
  const leftOvers = useUnsent(chat);

  // The address can name a chat that is deleted, or another user's. The list doesn't lead back to it.
  const isBlank = !chat.isLoading && chat.messages.length + strays.length + leftOvers.length === 0;
  const draft = `${isNewChat(id) || isBlank ? "new" : id}/next`;
  useLayoutEffect(() => {
    if (isBlank) moveDraft(`${id}/next`, "new/next");
  }, [isBlank, id]);
  const rejectedEdit = useRejectedEdit(chat, draft);

  // Another tab can send or cancel the first question after it was rejected in this one.
  useLayoutEffect(() => {
    if (!chat.rejected?.some((message) => message.id === id) || !chat.pending.has(id)) return;
    const isStored = messages[0]?.id === id && (isBusy || messages[1]?.role === "assistant");
    if (isStored || isCancelled) takeBack(chat, draft, id);
    if (isCancelled && !isStored) leave();
  }, [chat.rejected, isCancelled]);

  const scroller = useRef<HTMLDivElement>(null);
  function ask(text: string) {
    rejectedEdit?.dismiss();
    const isEmpty = !isBusy && !chat.isLoading &&
      !messages.some(({ role }) => role === "assistant");
    // If the first question was refused, it stays, and this one creates the chat instead.
    const isFirst = isEmpty && chat.pending.has(id);
    if (isNewChat(id) || (isEmpty && !isFirst)) return takeBack(chat, `${begin(text)}/next`);
    // Without a body, any tab of the user can hand a queued question to a restarted backend.
    chat.sendMessage(
      { id: newQuestionId(), parts: [{ type: "text", text }] },
      isFirst ? { body: { isFirst } } : {},
    );
    scroller.current?.scrollTo({ top: 0 }); // its end
  }

  function dismiss() {
    takeBack(chat, draft);
    if (exists || isBusy || chat.pending.size === 0) return;
    if (chat.pending.has(id)) cancelFirst();
    leave();
  }

  function cancelFirst() {
    setDraft(`${id}/cancelled`, "true");
    focusQuestion();
  }

  /** This chat isn't in the list, so the user wouldn't find its draft again. */
  function leave() {
    moveDraft(`${id}/next`, "new/next");
    goTo(newChat());
  }

  const problem: Problem | undefined = error && !isShown
    ? { error, retry: () => chat.retry(), dismiss }
    : rejectedEdit;

  function show(message: Message) {
    const isLast = message === last || message === messages.at(-1);
    return message.role === "user"
      ? <Question key={message.id} {...{ chat, message }} />
      : <Answer key={message.id} {...{ chat, message, isBusy, isLast }} />;
  }

  return (
    <>
      <div className="scroller" ref={scroller}>
        <div role="log" aria-busy={isBusy || chat.isLoading}>
          {/* In one list, a question that is being edited keeps its text when its turn comes. */}
          {[
            ...messages.map(show),
            isThinking && <p key="thinking" className="thinking">Thinking…</p>,
            ...queue.map(show),
          ]}
          {strays.map((name) => (
            <Composer
              key={name}
              label="Unsent question"
              action="Send"
              draft={name}
              onSubmit={name === `${id}/first` ? askFirst : ask}
              onCancel={name === `${id}/first` ? cancelFirst : focusQuestion}
            />
          ))}
          {!chat.isLoading &&
            leftOvers.map((id) => (
              <LeftOver
                key={id}
                {...{ chat, id }}
                onDismiss={(text) => addToDraft(draft, text)}
              />
            ))}
          {isBlank && (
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
        {problem && (
          <div role="alert" className="notice problem">
            <span>{problem.error.message}</span>
            <div ref={passFocus}>
              <button type="button" onClick={problem.retry}>Try again</button>
              <button type="button" onClick={problem.dismiss}>Dismiss</button>
            </div>
          </div>
        )}
        <Composer
          label="Question"
          action="Send"
          draft={draft}
          autoFocus
          onSubmit={ask}
        >
          {isBusy && <button type="button" ref={passFocus} onClick={chat.stop}>Stop</button>}
        </Composer>
      </footer>
    </>
  );
}
