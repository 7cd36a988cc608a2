/**
 * The steps of an answer. Each is one response of the provider.
 *
 * @module
 */

import type { UIMessage } from "ai";

/** A part of a message. */
export type Part = UIMessage["parts"][number];

/** The mark is in the message, so that it outlasts a retry, retention and `setMessages()`. */
const UNFINISHED_START = { type: "step-start", isUnfinished: true } as const;

/** Splits the parts of a message before each `step-start`. */
export function stepsIn({ parts }: UIMessage): Part[][] {
  const steps: Part[][] = [];
  for (const part of parts) {
    if (part.type === "step-start" || steps.length === 0) steps.push([]);
    steps.at(-1)?.push(part);
  }
  return steps;
}

/** Returns the parts of the last step that has a matching part. */
export function lastStepWith(message: UIMessage, matches: (part: Part) => boolean): Part[] {
  return stepsIn(message).reverse().find((step) => step.some(matches)) ?? [];
}

/** Records that the provider may not have finished the last step. */
export function markUnfinished(message: UIMessage): UIMessage {
  const last = message.parts.map(({ type }) => type).lastIndexOf("step-start");
  return {
    ...message,
    parts: message.parts.map((part, at) => at === last ? UNFINISHED_START : part),
  };
}

/** Whether {@linkcode markUnfinished} has marked this step. */
export function isUnfinished([start]: readonly Part[]): boolean {
  return start !== undefined && "isUnfinished" in start;
}
