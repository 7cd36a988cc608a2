import type { ComponentChildren } from "preact";
import { UrsulaError } from "../../client/mod.ts";
import { Icon } from "./icon.tsx";

/** An error message. Screen readers read it immediately. */
export function Problem({ text }: { text: string }) {
  return <p class="problem" role="alert">{sentence(text)}</p>;
}

/** Shown instead of a page's content: an error, or that it is loading. */
export function Placeholder(
  { error, isLoading = false, isRetried = true, children }: {
    readonly error: Error | undefined;
    readonly isLoading?: boolean;
    /** Whether the page tries again after a temporary error. */
    readonly isRetried?: boolean;
    /** Shown if there is no content. */
    readonly children?: ComponentChildren;
  },
) {
  if (error !== undefined) {
    return (
      <div class="empty" role="alert">
        <Icon name="warning" />
        <p>{explainError(error)}</p>
        {isRetried && isTransient(error) ? <p>The console retries automatically.</p> : null}
      </div>
    );
  }
  return isLoading ? <p class="empty loading" role="status">Loading…</p> : <>{children}</>;
}

/** A warning that the page shows old data, with the reason. */
export function Outdated({ error }: { error: Error | undefined }) {
  // There is already a message above all pages.
  if (error === undefined || isUnreachable(error)) return null;
  return <p class="outdated" role="alert">Not up to date: {explainError(error)}</p>;
}

/** Returns an explanation of an error. */
export function explainError(reason: unknown): string {
  if (!(reason instanceof UrsulaError)) {
    return sentence(reason instanceof Error ? reason.message : String(reason));
  }
  const { code, status, message } = reason;
  if (isUnreachable(reason) && reason.maybeApplied) {
    return "The server doesn't respond. Check whether the change was applied before you retry.";
  }
  if (code === "forbidden") {
    return `${FORBIDDEN} ${sentence(message.replace(/^the access token /, "it "))}`;
  }
  // Responses to HEAD only have a status.
  return PLAIN[code === "unexpected_response" ? status : code] ?? sentence(message);
}

/** Whether an error is temporary. */
export function isTransient(error: Error): boolean {
  return error instanceof UrsulaError && (isUnreachable(error) || error.status === 503);
}

function isUnreachable(error: Error): boolean {
  return error instanceof UrsulaError && error.code === "unreachable";
}

/** The server's own messages are for developers. */
const UNAUTHORIZED = "Enter an access token to see this.";
const FORBIDDEN = "Your access token doesn't allow this.";
const PLAIN: Readonly<Record<string | number, string>> = {
  401: UNAUTHORIZED,
  403: FORBIDDEN,
  404: "There is nothing with this name.",
  503: "The server can't do this at the moment.",
  unreachable: "The server doesn't respond.",
  unauthorized: UNAUTHORIZED,
  no_leader: "This doesn't work at the moment, because too few nodes are up.",
  bucket_not_found: "There is no bucket with this name.",
  stream_not_found: "There is no stream with this name.",
  stream_gone: "This stream was deleted.",
  incarnation_mismatch: "This stream was deleted, and perhaps created again. Nothing was changed.",
  offset_beyond_tail:
    "The server has lost these messages: its disk was restored to an earlier state.",
  offset_not_boundary: "No message begins at this offset.",
  bucket_not_empty: "The bucket still has streams. Delete them first.",
  not_ready: "The server is starting.",
};

/** Turns a message of the server, which is written for logs, into a sentence. */
function sentence(message: string): string {
  if (message === "") return "";
  // The errors of cold storage begin with its URL.
  const text = message.replace(/^(?!\w+:\/\/)./, (first) => first.toUpperCase());
  return `${text}${/[.!?…]$/.test(message) ? "" : "."}`;
}
