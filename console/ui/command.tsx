import { useEffect, useState } from "preact/hooks";
import { clientUrlOf, token } from "../api/server.ts";
import { curlCommand, type CurlRequest } from "../text/curl.ts";
import { visibleLines } from "../text/visible.ts";
import { Icon } from "./icon.tsx";
import { useStore } from "./store.ts";

const COPIED_MS = 1500;

/** A request to the server. */
export interface CommandProps extends Omit<CurlRequest, "url" | "token" | "inLines"> {
  /** Such as `/demo/hello`. Undefined if no route has the action, so that there is no command. */
  readonly path: string | undefined;
  /** Whether to show all lines, not only the start. */
  readonly isWhole?: boolean;
}

/** The `curl` command for an action of the page, with a button to copy it. */
export function Command({ path, isWhole = false, ...request }: CommandProps) {
  const hasToken = useStore(token) !== "";
  if (path === undefined) return null;
  const url = clientUrlOf(path);
  const command = curlCommand({ ...request, url, token: hasToken, inLines: isWhole });
  return <ShellCommand text={command} isWhole={isWhole} />;
}

/** Any command, with a button to copy it. */
export function ShellCommand({ text, isWhole }: { text: string; isWhole: boolean }) {
  return (
    <div class={isWhole ? "command whole" : "command"}>
      <code aria-label="Command">{visibleLines(text)}</code>
      <CopyButton text={text} label="Copy the command" />
    </div>
  );
}

/** Copies a text and briefly confirms this. */
export function CopyButton({ text, label }: { text: string | (() => string); label: string }) {
  const [isCopied, setCopied] = useState(false);
  useEffect(() => {
    if (!isCopied) return;
    const timer = setTimeout(() => setCopied(false), COPIED_MS);
    return () => clearTimeout(timer);
  }, [isCopied]);
  const copy = async () => {
    await copyText(typeof text === "string" ? text : text());
    setCopied(true);
  };
  return (
    <button type="button" class="quiet" title={label} aria-label={label} onClick={copy}>
      <Icon name={isCopied ? "check" : "copy"} />
      <span class="hidden" aria-live="polite">{isCopied ? "Copied" : ""}</span>
    </button>
  );
}

/** Copies a text. */
export async function copyText(text: string): Promise<void> {
  // With plain HTTP, browsers only provide the clipboard to pages of this machine.
  if (navigator.clipboard !== undefined) return await navigator.clipboard.writeText(text);
  const area = document.createElement("textarea");
  area.value = text;
  (document.querySelector("dialog[open]") ?? document.body).append(area);
  area.select();
  document.execCommand("copy");
  area.remove();
}
