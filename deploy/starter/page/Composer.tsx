import { type KeyboardEvent, type ReactNode, type SyntheticEvent, useState } from "react";
import { QUESTION_LENGTH_MAX } from "../shared.ts";

interface Props {
  label: string;
  /** The text of the button. */
  action: string;
  initial?: string;
  onSubmit: (text: string) => void;
  /** More buttons. */
  children?: ReactNode;
}

/** A field for a question. Enter sends it, and Shift+Enter begins a new line. */
export function Composer(
  { label, action, initial = "", onSubmit, children }: Props,
) {
  const [text, setText] = useState(initial);
  const question = text.trim();
  // The field has no `maxLength`, because browsers silently cut a paste to fit it.
  const isTooLong = question.length > QUESTION_LENGTH_MAX;
  const canSubmit = question !== "" && !isTooLong;

  function submit(event: SyntheticEvent) {
    event.preventDefault();
    if (!canSubmit) return;
    onSubmit(question);
    setText("");
  }

  function onKeyDown(event: KeyboardEvent) {
    if (
      event.key === "Enter" && !event.shiftKey && !event.nativeEvent.isComposing
    ) submit(event);
  }

  return (
    <form className="composer" onSubmit={submit}>
      <textarea
        aria-label={label}
        placeholder="Ask anything"
        rows={1}
        aria-invalid={isTooLong}
        autoFocus
        value={text}
        onChange={(event) => setText(event.target.value)}
        onKeyDown={onKeyDown}
      />
      {children}
      <button type="submit" className="primary" disabled={!canSubmit}>
        {action}
      </button>
      {isTooLong && (
        <p role="alert" className="notice problem">
          This message is too long to send: {question.length.toLocaleString()}{" "}
          characters, and the limit is {QUESTION_LENGTH_MAX.toLocaleString()}.
        </p>
      )}
    </form>
  );
}
