import { type KeyboardEvent, type ReactNode, type SyntheticEvent, useState } from "react";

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

  function submit(event: SyntheticEvent) {
    event.preventDefault();
    if (text.trim() === "") return;
    onSubmit(text.trim());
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
        maxLength={8_000}
        autoFocus
        value={text}
        onChange={(event) => setText(event.target.value)}
        onKeyDown={onKeyDown}
      />
      {children}
      <button type="submit" className="primary" disabled={text.trim() === ""}>
        {action}
      </button>
    </form>
  );
}
