import type { JSX } from "preact";

/** An input for a name, which browsers and phones must leave as it is typed. */
export function NameInput(
  { onChange, ...attributes }:
    & Omit<JSX.IntrinsicElements["input"], "onChange">
    & { readonly onChange: (value: string) => void },
) {
  return (
    <input
      autocomplete="off"
      autocapitalize="none"
      spellcheck={false}
      {...attributes}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}
