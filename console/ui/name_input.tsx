import type { JSX } from "preact";

/** An input for a name, which browsers and phones must leave as it is typed. */
export function NameInput(
  { onChange, ...attributes }:
    & Pick<JSX.IntrinsicElements["input"], "value" | "required" | "pattern" | "placeholder">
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
