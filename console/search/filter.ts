/** What somebody looks for in a stream. */
export type Filter =
  /** A part of the message, whatever the case. */
  | { readonly text: string }
  /** JavaScript that is true for a message `m`, such as `m.user === "u7"`. */
  | { readonly expression: string };

/** `m` as a variable, followed by what belongs to an expression, or as the argument of a call. */
const USES_M = /(^|[^\p{L}\w$."'/\\@])m\s*(\??\.(?!\s)|\[|[=!]==?|[<>])|\w\(m\)/u;

/** Understands what was entered: an expression has a variable `m`, everything else is a text. */
export function filterOf(entry: string): Filter {
  return USES_M.test(entry) ? { expression: entry } : { text: entry };
}
