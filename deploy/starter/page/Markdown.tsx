import hljs from "highlight.js/lib/common";
import { compiler, type MarkdownToJSX, RuleType } from "markdown-to-jsx/react";
import { Children, cloneElement, isValidElement, memo, useState } from "react";

/** A model can be talked into writing anything, so its HTML and its images aren't loaded. */
const OPTIONS: MarkdownToJSX.Options = {
  disableParsingRawHTML: true,
  forceBlock: true,
  wrapper: null,
  overrides: { img: () => null, code: { props: { dir: "ltr" } } },
  renderRule: (next, node, _, { key }) =>
    node.type === RuleType.codeBlock
      ? <Code key={key} text={node.text} language={node.lang} />
      : next(),
};

/** Only the outer blocks get `dir`, because `auto` ignores the text of children that have it, too. */
export const Markdown = memo(({ text }: { text: string }) => (
  <div className="text">
    {Children.map(
      compiler(text, OPTIONS),
      (block) =>
        isValidElement<{ dir: string }>(block) ? cloneElement(block, { dir: "auto" }) : block,
    )}
  </div>
));

const Code = memo(({ text, language = "" }: { text: string; language?: string }) => {
  const [result, setResult] = useState<"copied" | "failed">();
  // This escapes the text, so the result is safe to use as HTML.
  const { value } = hljs.highlight(text, {
    language: hljs.getLanguage(language) ? language : "plaintext",
  });

  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      setResult("copied");
      setTimeout(() => setResult(undefined), 2_000);
    } catch {
      // Only pages on HTTPS or localhost have a clipboard, and the browser can deny access.
      setResult("failed");
    }
  }

  return (
    <figure className="code" dir="ltr">
      <figcaption>
        <span className="title">{language}</span>
        <button type="button" className="quiet" onClick={copy}>
          {result === "copied" ? "Copied" : "Copy"}
        </button>
      </figcaption>
      {result === "failed" && (
        <p role="alert" className="notice problem">
          Couldn't copy. Please select the code and copy it yourself.
        </p>
      )}
      <pre tabIndex={0}><code dangerouslySetInnerHTML={{ __html: value }} /></pre>
    </figure>
  );
});
