import hljs from "highlight.js/lib/common";
import { memo, useState } from "react";

/** A block of code. `info` is the rest of its opening line, which begins with the language. */
export const Code = memo(({ text, info = "" }: { text: string; info?: string }) => {
  const [language] = info.split(" ");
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
        <span>{info}</span>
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
