import { isToolUIPart } from "ai";
import type { Message } from "../server/assistant.ts";

export type Part = Message["parts"][number];

export function textOf({ parts }: Message): string {
  return parts.map((part) => part.type === "text" ? part.text : "").join("");
}

/** Returns the parts that make up the body of an answer. Its sources are listed below them. */
export function visibleParts({ parts }: Message): Part[] {
  const joined: Part[] = [];
  for (const part of parts.filter(({ type }) => !type.startsWith("source-"))) {
    const last = joined.at(-1);
    if ((part.type === "text" || part.type === "reasoning") && last?.type === part.type) {
      // Claude starts a new text part at each citation, even in the middle of a sentence.
      const separator = part.type === "text" ? "" : "\n\n";
      joined[joined.length - 1] = { ...part, text: last.text + separator + part.text };
    } else joined.push(part);
  }
  // Providers send empty parts for reasoning that they keep private.
  return joined.filter((part) =>
    "text" in part ? part.text.trim() !== "" : isToolUIPart(part) || part.type === "file"
  );
}

/** Whether a running answer has shown nothing yet, or nothing since a tool's result. */
export function isSilent(message: Message | undefined): boolean {
  const last = message && visibleParts(message).at(-1);
  return !last || (isToolUIPart(last) && last.state.startsWith("output-"));
}
