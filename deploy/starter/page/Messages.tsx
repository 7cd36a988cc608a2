import type { DurableChat } from "@ursula/adapters/ai-react";
import Markdown from "markdown-to-jsx/react";
import { memo, useState } from "react";
import type { Message } from "../server/assistant.ts";
import { Composer } from "./Composer.tsx";

interface Props {
  chat: DurableChat<Message>;
  message: Message;
}

type Part = Message["parts"][number];

/** A model can be talked into writing anything, so its HTML and its images aren't loaded. */
const MARKDOWN = {
  disableParsingRawHTML: true,
  forceBlock: true,
  overrides: { img: () => null },
};

export function Question({ chat, message }: Props) {
  const [isEditing, setEditing] = useState(false);
  const text = message.parts.map((part) => part.type === "text" ? part.text : "").join("");

  function save(text: string) {
    setEditing(false);
    chat.sendMessage({ text, messageId: message.id });
  }

  if (isEditing) {
    return (
      <Composer
        label="Edited question"
        action="Save"
        initial={text}
        onSubmit={save}
      >
        <button type="button" onClick={() => setEditing(false)}>Cancel</button>
      </Composer>
    );
  }
  return (
    <article className="question" data-queued={chat.queued.has(message.id)}>
      <p className="text">{text}</p>
      {chat.pending.has(message.id)
        ? <small data-mark="pending">Not sent yet</small>
        : chat.queued.has(message.id) && <small data-mark="queued">Queued</small>}
      {chat.omitted.has(message.id) && <small data-omitted>Not sent to the model</small>}
      {chat.orphaned.has(message.id) && (
        <button
          type="button"
          onClick={() => chat.regenerate({ messageId: message.id })}
        >
          Send again
        </button>
      )}
      <button type="button" className="quiet" onClick={() => setEditing(true)}>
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
  const regenerate = () => chat.regenerate({ messageId: message.id });
  return (
    <article className="answer" data-queued={isQueued}>
      {message.parts.map((part, index) =>
        part.type === "text"
          ? <Text key={index} text={part.text} />
          : <Tool key={index} chat={chat} part={part} />
      )}
      {ending && (
        <p
          className={ending.reason === "stopped" ? "notice" : "notice problem"}
        >
          <span data-ending={ending.reason}>{ending.text}</span>
          {isLast && (
            <button type="button" onClick={() => chat.retry()}>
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
        <button type="button" className="quiet" onClick={regenerate}>
          Regenerate
        </button>
      )}
    </article>
  );
}

const Text = memo(({ text }: { text: string }) => (
  <div className="text">
    <Markdown options={MARKDOWN}>{text}</Markdown>
  </div>
));

function Tool({ chat, part }: { chat: DurableChat<Message>; part: Part }) {
  if (part.type !== "tool-refund" && part.type !== "tool-localTime") {
    return null;
  }
  const { state, approval } = part;
  const respond = (approved: boolean) =>
    approval && chat.addToolApprovalResponse({ id: approval.id, approved });
  const isDenied = state === "output-denied" || approval?.approved === false;
  const result = state === "output-available"
    ? "Done"
    : state === "output-error"
    ? "No result"
    : "Working…";
  return (
    <div className="tool" data-state={state}>
      <span>
        {part.type === "tool-refund"
          ? `Refund order ${part.input?.order ?? ""}`
          : "Read your clock"}
      </span>
      {state === "approval-requested"
        ? (
          <div>
            <button type="button" onClick={() => respond(false)}>Deny</button>
            <button
              type="button"
              className="primary"
              onClick={() => respond(true)}
            >
              Approve
            </button>
          </div>
        )
        : <small>{isDenied ? "Denied" : result}</small>}
    </div>
  );
}
