import {
  type KeyboardEvent,
  type ReactNode,
  type SyntheticEvent,
  useLayoutEffect,
  useRef,
} from "react";
import { QUESTION_LENGTH_MAX } from "../shared.ts";
import { setDraft, useDraft } from "./drafts.ts";
import { focusQuestion } from "./focus.ts";

interface Props {
  label: string;
  /** The text of the button. */
  action: string;
  /** The name of the draft that has the text. */
  draft: string;
  autoFocus?: boolean;
  /** Returns false to keep the text in the field. */
  confirm?: () => boolean;
  onSubmit: (text: string) => void;
  /** With this, the button _Cancel_ and Escape delete the draft. */
  onCancel?: () => void;
  /** More buttons. */
  children?: ReactNode;
}

/** A field for a question. Enter sends it, and Shift+Enter begins a new line. */
export function Composer(
  { label, action, draft, autoFocus, confirm, onSubmit, onCancel, children }: Props,
) {
  const text = useDraft(draft) ?? "";
  const question = text.trim();
  // The field has no `maxLength`, because browsers silently cut a paste to fit it.
  const isTooLong = question.length > QUESTION_LENGTH_MAX;
  const canSubmit = question !== "" && !isTooLong;

  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => {
    if (!autoFocus) return;
    field.current?.focus();
    field.current?.setSelectionRange(text.length, text.length);
  }, []);

  function submit(event: SyntheticEvent) {
    event.preventDefault();
    if (!canSubmit || confirm?.() === false) return;
    setDraft(draft, undefined);
    onSubmit(question);
    focusQuestion();
  }

  function cancel() {
    setDraft(draft, undefined);
    onCancel?.();
  }

  function onKeyDown(event: KeyboardEvent) {
    // An input method uses both keys. Safari only tells by the code 229.
    if (event.nativeEvent.isComposing || event.keyCode === 229) return;
    if (event.key === "Enter" && !event.shiftKey && event.target === field.current) submit(event);
    if (event.key === "Escape" && onCancel) cancel();
  }

  return (
    <form className="composer" onSubmit={submit} onKeyDown={onKeyDown}>
      <textarea
        ref={field}
        dir="auto"
        aria-label={label}
        placeholder="Ask anything"
        rows={1}
        aria-invalid={isTooLong}
        value={text}
        onChange={(event) => setDraft(draft, event.target.value)}
      />
      {onCancel && <button type="button" onClick={cancel}>Cancel</button>}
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
