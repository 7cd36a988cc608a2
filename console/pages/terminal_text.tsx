import type { ComponentChild } from "preact";
import { useMemo } from "preact/hooks";
import { isTerminalOutput, PLAIN, type Span, terminalLines } from "../text/terminal.ts";
import { visibleLines } from "../text/visible.ts";

/** A paragraph. If its text is for a terminal, it has its colors and its overwritten lines. */
export function TerminalText({ text, isPiped }: {
  readonly text: string;
  /** Whether it is known to be the output of a program, whose columns must line up. */
  readonly isPiped: boolean;
}) {
  return useMemo(
    () =>
      isPiped || isTerminalOutput(text)
        ? <p class="terminal">{nodesOf(text)}</p>
        : <p dir="auto">{visibleLines(text.replace(/\r$/, ""))}</p>,
    [text, isPiped],
  );
}

/** Joins the text between styled spans, because a log has many lines. */
function nodesOf(output: string): ComponentChild[] {
  const nodes: ComponentChild[] = [];
  let plain = "";
  for (const [row, line] of terminalLines(output).entries()) {
    if (row > 0) plain += "\n";
    for (const span of line) {
      if (span.style === PLAIN) plain += span.text;
      else {
        nodes.push(visibleLines(plain), styled(span));
        plain = "";
      }
    }
  }
  return [...nodes, visibleLines(plain)];
}

function styled({ text, style: { color, background, decorations } }: Span): ComponentChild {
  const names = [...decorations, ...color ? ["color"] : [], ...background ? ["background"] : []];
  return (
    <span
      class={names.map((name) => `ansi-${name}`).join(" ")}
      style={{ "--color": color, "--background": background }}
    >
      {visibleLines(text)}
    </span>
  );
}
