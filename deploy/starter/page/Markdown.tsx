import type { MarkedToken, Token, Tokens } from "marked";
import { createElement, Fragment, memo, type ReactNode } from "react";
import { Code } from "./Code.tsx";
import { hasLostCells, isExternal, tokensOf } from "./lexer.ts";

/** Shows all the text of an answer, and loads nothing. */
export const Markdown = memo(({ text }: { text: string }) => {
  try {
    return <div className="text">{showAll(tokensOf(text), "auto")}</div>;
  } catch {
    // Very deep nesting overflows the stack.
    return <div className="text" dir="auto">{text}</div>;
  }
});

/** Only the outer blocks get `dir`, because `auto` ignores the text of children that have it, too. */
function showAll(tokens: Token[], dir?: "auto"): ReactNode {
  return tokens.map((token, at) => <Fragment key={at}>{show(token as MarkedToken, dir)}</Fragment>);
}

function show(token: MarkedToken, dir?: "auto"): ReactNode {
  switch (token.type) {
    case "paragraph":
      return <p dir={dir}>{showAll(token.tokens)}</p>;
    case "def":
      return <p dir={dir}>{token.raw.trim()}</p>;
    case "heading":
      return createElement(`h${token.depth}`, { dir }, showAll(token.tokens));
    case "blockquote":
    case "strong":
    case "em":
    case "del":
      return createElement(token.type, { dir }, showAll(token.tokens));
    case "hr":
    case "br":
      return createElement(token.type);
    case "list":
      return showList(token, dir);
    case "table":
      return hasLostCells(token) ? <p dir={dir}>{token.raw.trim()}</p> : showTable(token, dir);
    case "code":
      return <Code text={token.text} info={token.lang} />;
    case "codespan":
      return <code dir="ltr">{token.text}</code>;
    case "checkbox":
      return <input type="checkbox" checked={token.checked} disabled />;
    case "link":
      return isExternal(token.href) ? showLink(token) : token.raw;
    case "image":
      return <i>Image: {showAll(token.tokens)}{aside(token.href)}{aside(token.title)}</i>;
    case "text":
      return token.tokens ? showAll(token.tokens) : decode(token.raw);
    case "escape":
      return token.text;
    case "space":
      return null;
    default:
      return token.raw;
  }
}

function showList({ ordered, start, items }: Tokens.List, dir?: "auto"): ReactNode {
  const numbers = items.map(({ raw }) => parseInt(raw));
  // Items keep their numbers, unless they repeat the first one, which leaves the counting to us.
  const children = items.map(({ tokens }, at) => (
    <li key={at} value={ordered && numbers[at] !== start ? numbers[at] : undefined}>
      {showAll(tokens)}
    </li>
  ));
  if (!ordered) return <ul dir={dir}>{children}</ul>;
  const digits = String(Math.max(items.length, ...numbers)).length;
  const style = { paddingInlineStart: `${digits + 1.5}ch` };
  return <ol dir={dir} start={Number(start)} style={style}>{children}</ol>;
}

function showTable({ header, rows }: Tokens.Table, dir?: "auto"): ReactNode {
  const showCell = ({ header, align, tokens }: Tokens.TableCell, key: number) =>
    createElement(header ? "th" : "td", { key, style: { textAlign: align } }, showAll(tokens));
  return (
    <table dir={dir}>
      <thead>
        <tr>{header.map(showCell)}</tr>
      </thead>
      <tbody>{rows.map((row, at) => <tr key={at}>{row.map(showCell)}</tr>)}</tbody>
    </table>
  );
}

function showLink({ raw, href, text, title, tokens, autolink }: Tokens.Link): ReactNode {
  // Without its brackets, `[1]` would join the word before it.
  const label = raw === `[${text}]` ? raw : showAll(tokens);
  // The brackets belong to an address such as `Kim <kim@example.com>`.
  const hasBrackets = raw.startsWith("<") && href.startsWith("mailto:");
  return (
    <>
      {hasBrackets && "<"}
      <a href={autolink ? href : decode(href)} target="_blank" rel="noreferrer">
        {text.trim() ? label : href}
      </a>
      {hasBrackets && ">"}
      {aside(title)}
    </>
  );
}

function aside(text: string | null | undefined): string {
  return text ? ` (${decode(text)})` : "";
}

/** Replaces entities, such as `&amp;`. */
function decode(text: string): string {
  return text.replace(/&#?\w+;/g, (entity) => {
    const decoded = new DOMParser().parseFromString(`<p>${entity}`, "text/html").body.textContent;
    // HTML would also replace the `&para` of `&params;`.
    return /.;$/.test(decoded) ? entity : decoded;
  });
}
