import type { DurableChat } from "@ursula/adapters/ai-react";
import { isToolUIPart } from "ai";
import { useState } from "react";
import type { Message } from "../server/assistant.ts";
import { Composer } from "./Composer.tsx";
import { getDraft, setDraft, useDraft } from "./drafts.ts";
import { passFocus } from "./focus.ts";
import { Markdown } from "./Markdown.tsx";
import { type Part, textOf, visibleParts } from "./parts.ts";
import { confirmRemoval } from "./removal.ts";
import { Tool } from "./Tool.tsx";

interface Props {
  chat: DurableChat<Message>;
  message: Message;
}

export function Question({ chat, message }: Props) {
  const text = textOf(message);
  const draft = `${chat.id}/edit/${message.id}`;
  const isEditing = useDraft(draft) !== undefined;
  // The focus moves between the button and the field, but not when a reload brings an edit back.
  const [autoFocus, setAutoFocus] = useState(false);

  function edit() {
    setAutoFocus(true);
    setDraft(draft, text);
  }

  function save(text: string) {
    setAutoFocus(false);
    // Other tabs offer to send an unsent first question, and need its new text.
    const first = `${chat.id}/first`;
    if (message.id === chat.id && getDraft(first) !== undefined) setDraft(first, text);
    chat.sendMessage({ text, messageId: message.id });
  }

  if (isEditing) {
    return (
      <Composer
        label="Edited question"
        action="Save"
        draft={draft}
        autoFocus={autoFocus}
        confirm={() => confirmRemoval(chat, message)}
        onSubmit={save}
        onCancel={() => setAutoFocus(true)}
      />
    );
  }
  return (
    <article className="question" data-queued={chat.queued.has(message.id)}>
      <p className="text" dir="auto">{text}</p>
      {chat.pending.has(message.id)
        ? <small data-mark="pending">Not sent yet</small>
        : chat.queued.has(message.id) && <small data-mark="queued">Queued</small>}
      {chat.omitted.has(message.id) && <small data-omitted>Not sent to the model</small>}
      {chat.orphaned.has(message.id) && (
        <button
          type="button"
          ref={passFocus}
          onClick={() => chat.regenerate({ messageId: message.id })}
        >
          Send again
        </button>
      )}
      <button type="button" className="quiet" autoFocus={autoFocus} onClick={edit}>
        Edit
      </button>
    </article>
  );
}

export function Answer(
  { chat, message, isLast, isBusy }: Props & {
    isLast: boolean;
    isBusy: boolean;
  },
) {
  const ending = chat.endings.get(message.id);
  // The backend has added it during an answer.
  const isQueued = chat.queued.has(message.id);
  const parts = visibleParts(message);

  function regenerate() {
    if (confirmRemoval(chat, message)) chat.regenerate({ messageId: message.id });
  }

  function show(part: Part, index: number) {
    if (part.type === "text") return <Markdown key={index} text={part.text} />;
    if (part.type === "reasoning") {
      return (
        <details key={index} className="reasoning" open={part === parts.at(-1)}>
          <summary>Reasoning</summary>
          <Markdown text={part.text} />
        </details>
      );
    }
    if (part.type === "file") {
      return (
        <a key={index} href={part.url} download>
          Download <bdi>{part.filename ?? part.mediaType}</bdi>
        </a>
      );
    }
    return isToolUIPart(part) && (
      <Tool key={index} chat={chat} part={part} isRunning={isLast && isBusy} />
    );
  }

  return (
    <article className="answer" data-queued={isQueued}>
      {parts.map(show)}
      <Sources parts={message.parts} />
      {chat.truncated?.has(message.id) && (
        <p className="notice">This answer was cut off at the model's token limit.</p>
      )}
      {ending && (
        <p
          role={ending.isPending ? "status" : undefined}
          className={ending.reason === "stopped" ? "notice" : "notice problem"}
        >
          <span data-ending={ending.reason}>{ending.text}</span>
          {isLast && !ending.isPending && (
            <button
              type="button"
              ref={passFocus}
              onClick={() => chat.retry()}
            >
              Try again
            </button>
          )}
        </p>
      )}
      {chat.omitted.has(message.id) && (
        <small data-omitted>
          Tool result not sent to the model
        </small>
      )}
      {isQueued && <small data-mark="queued">Queued</small>}
      {!isQueued && !(isLast && (isBusy || ending)) && (
        <button type="button" className="quiet" ref={passFocus} onClick={regenerate}>
          Regenerate
        </button>
      )}
    </article>
  );
}

function Sources({ parts }: { parts: Part[] }) {
  // Providers repeat a source each time that it is cited.
  const sources = new Map<string, { title: string; url?: string }>();
  for (const part of parts) {
    if (part.type === "source-document") sources.set(part.title, part);
    if (part.type === "source-url") {
      sources.set(part.url, { ...part, title: part.title || part.url });
    }
  }
  return sources.size > 0 && (
    <details className="sources">
      <summary>Sources ({sources.size})</summary>
      <ol>
        {Array.from(
          sources,
          ([key, { title, url }]) => (
            <li key={key}>
              <bdi>{url ? <a href={url} target="_blank" rel="noreferrer">{title}</a> : title}</bdi>
            </li>
          ),
        )}
      </ol>
    </details>
  );
}
