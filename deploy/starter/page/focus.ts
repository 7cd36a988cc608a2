export function focusQuestion(): void {
  document.querySelector<HTMLElement>("main > footer textarea")?.focus();
}

/** A `ref` for what disappears after a click. If it has the focus, the question's field gets it. */
export function passFocus(element: HTMLElement | null): () => void {
  return () => {
    if (element?.contains(document.activeElement)) focusQuestion();
  };
}
