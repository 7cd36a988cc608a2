import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

/** The least distance of a menu from the left edge of the screen, in pixels. */
const MARGIN = 8;

/** An item of a menu. */
export interface MenuItem {
  readonly text: string;
  /** Whether the action can't be undone. */
  readonly isDanger?: boolean;
  readonly isDisabled?: boolean;
  readonly onChoose: () => void;
}

/** A button with a menu for rare actions. */
export function Menu({ label, items }: { label: string; items: readonly MenuItem[] }) {
  const [isOpen, setOpen] = useState(false);
  const place = useRef<HTMLDivElement>(null);
  const button = useRef<HTMLButtonElement>(null);
  const choices = () =>
    Array.from(place.current?.querySelectorAll<HTMLElement>("[role=menuitem]:enabled") ?? []);
  useLayoutEffect(() => {
    const menu = place.current?.querySelector<HTMLElement>("[role=menu]");
    if (!menu) return;
    // It extends to the left of its button, which can be anywhere on a phone.
    menu.style.right = `${Math.min(0, menu.getBoundingClientRect().left - MARGIN)}px`;
    choices()[0]?.focus();
  }, [isOpen]);
  const close = () => {
    // Focus the button first, so that a dialog returns the focus to it.
    button.current?.focus();
    setOpen(false);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const all = choices();
    const at = all.findIndex((choice) => choice === document.activeElement);
    if (event.key === "Escape" && isOpen) close();
    else if (event.key === "ArrowDown" && !isOpen) setOpen(true);
    else if (event.key === "ArrowDown") all[(at + 1) % all.length]?.focus();
    else if (event.key === "ArrowUp") all.at(at - 1)?.focus();
    else return;
    event.preventDefault();
    event.stopPropagation();
  };
  const onFocusOut = ({ relatedTarget }: FocusEvent) => {
    if (!(relatedTarget instanceof Node && place.current?.contains(relatedTarget))) setOpen(false);
  };
  return (
    <div ref={place} class="menu" onKeyDown={onKeyDown} onFocusOut={onFocusOut}>
      <button
        ref={button}
        type="button"
        class="square"
        aria-label={label}
        title={label}
        aria-haspopup="menu"
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        <Icon name="more" />
      </button>
      {isOpen
        ? (
          <div role="menu" aria-label={label}>
            {items.map(({ text, isDanger, isDisabled, onChoose }) => (
              <button
                key={text}
                type="button"
                role="menuitem"
                class={isDanger ? "loss" : ""}
                disabled={isDisabled}
                onClick={() => {
                  close();
                  onChoose();
                }}
              >
                {text}
              </button>
            ))}
          </div>
        )
        : null}
    </div>
  );
}
