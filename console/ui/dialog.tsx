import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { keepFocus } from "./focus.ts";
import { Icon } from "./icon.tsx";
import { explainError, Problem } from "./problem.tsx";

/** Options of a {@linkcode Dialog}. */
export interface DialogProps {
  readonly title: string;
  /** Text of the button for the action. Without an action, the dialog only shows information. */
  readonly action?: string;
  /** Whether the action can't be undone. */
  readonly isDanger?: boolean;
  /** Runs the action. The dialog shows its error, or closes. */
  readonly onAction?: () => Promise<void>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A dialog that stays open until its action is successful or you close it. */
export function Dialog({ title, action, isDanger, onAction, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  // A second submit can come before the next render.
  const isRunning = useRef(false);
  const [error, setError] = useState("");
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    // By default, the browser would focus the close button. Actions that can't be undone get no
    // focus.
    const field = element?.querySelector<HTMLElement>(
      ".fields :is(input, select, textarea):not([readonly])",
    );
    const action = element?.querySelector<HTMLElement>("footer .primary");
    (field ?? action ?? element?.querySelector<HTMLElement>("footer button"))?.focus();
  }, []);
  const end = () => {
    onClose();
    // The button that has opened the dialog may not exist any more.
    requestAnimationFrame(keepFocus);
  };
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isRunning.current) return;
    setBusy(isRunning.current = true);
    setError("");
    try {
      await onAction?.();
      dialog.current?.close();
    } catch (reason) {
      setError(explainError(reason));
      setBusy(isRunning.current = false);
    }
  };
  // The key that has opened the dialog may still be down.
  const ignoreHeldEnter = (event: KeyboardEvent) => {
    const isWriting = event.target instanceof HTMLTextAreaElement;
    if (event.key === "Enter" && event.repeat && !isWriting) event.preventDefault();
  };
  // The running action wouldn't get the change.
  const refuseLateInput = (event: Event) => {
    if (isRunning.current) event.preventDefault();
  };
  return (
    <dialog ref={dialog} aria-label={title} onClose={end}>
      <form onSubmit={submit} onKeyDown={ignoreHeldEnter} onBeforeInput={refuseLateInput}>
        <header>
          <h2>{title}</h2>
          <button
            type="button"
            class="quiet"
            aria-label="Close"
            onClick={() => dialog.current?.close()}
          >
            <Icon name="close" />
          </button>
        </header>
        <div class="fields">{children}</div>
        <Problem text={error} />
        <footer>
          <button type="button" onClick={() => dialog.current?.close()}>
            {action === undefined ? "Done" : "Cancel"}
          </button>
          {action === undefined
            ? null
            : (
              <button type="submit" class={isDanger ? "danger" : "primary"} aria-busy={isBusy}>
                {action}
              </button>
            )}
        </footer>
      </form>
    </dialog>
  );
}

/** An input with a label above and an explanation below. */
export function Field(
  { label, hint, children }: { label: string; hint?: string; children: ComponentChildren },
) {
  return (
    <div class="field">
      <label>
        <span>{label}</span>
        {children}
      </label>
      {hint === undefined ? null : <small>{hint}</small>}
    </div>
  );
}
