/**
 * Puts a stored answer into a form that providers accept in a prompt. The stored message doesn't
 * change. `tests/chat/providers/` has their rules, with sources.
 *
 * @module
 */

import { getToolName, isToolUIPart, type ProviderMetadata, type UIMessage } from "ai";
import { isReply } from "./chunks.ts";
import { isUnfinished, type Part, stepsIn } from "./steps.ts";
import { isProviderTool, isSettled, type ToolPart } from "./tools.ts";

const METADATA_FIELDS = ["providerMetadata", "callProviderMetadata", "resultProviderMetadata"];
/** A tool's output can be a whole image, which as text would overflow the context window. */
const VALUE_LENGTH_MAX = 8_000;

/** @param isContinued whether the model is about to continue this answer */
export function replayOf(answer: UIMessage, isContinued: boolean): UIMessage {
  const steps = stepsIn(answer);
  const parts = steps.flatMap((step, at) => {
    const isBroken = (call: ToolPart) => {
      if (isSettled(call)) return true;
      // A later response has the result. Without that, the provider would run the tool again.
      if (call.approval?.approved) return steps.slice(at).some(isUnfinished);
      return call.state === "input-available" && !isContinued;
    };
    const isIntact = !isUnfinished(step) && !step.filter(isProviderTool).some(isBroken);
    return withoutLooseParts(isIntact ? step.map(withFinalDenial) : selfContained(step));
  });
  return { ...answer, parts };
}

/** Whether a prompt with this part can depend on what the provider has stored. */
export function mayBeReference(part: Part): boolean {
  return isProviderTool(part) || hasItemId(part);
}

/** OpenAI's package sends ids instead of content, but OpenAI only stores finished responses. */
function selfContained(step: readonly Part[]): Part[] {
  // Anthropic gets its results in full, and can only decrypt them in their original form.
  const keepsResults = step.some(isFromAnthropic);
  const parts = step.map((part) =>
    isProviderTool(part) && !(keepsResults && hasOwnResult(part)) ? asText(part) : part
  );
  // Tool calls need the signatures of their reasoning.
  if (parts.some(isToolUIPart)) return parts.map(withoutItemIds);
  return parts.flatMap((part): Part[] => {
    if (part.type === "text") return [{ type: "text", text: part.text, state: "done" }];
    return isInternal(part) ? [] : [withoutItemIds(part)];
  });
}

/** Removes blank texts, and reasoning that has led to nothing. */
function withoutLooseParts(step: readonly Part[]): Part[] {
  const lastReply = step.map(isReply).lastIndexOf(true);
  if (lastReply < 0) return step.filter((part) => part.type !== "text" && !isInternal(part));
  return step.filter((part, at) => {
    const isTrailing = at > lastReply && (hasItemId(part) || isFromAnthropic(part));
    if (part.type === "reasoning") return !isTrailing;
    if (part.type !== "text" || isReply(part)) return true;
    // A blank text can carry a signature, or be the item that its reasoning requires.
    return part.providerMetadata !== undefined && !isTrailing;
  });
}

/** AI SDK 7 would add a result to a new denial, for which OpenAI finds no call. */
function withFinalDenial(part: Part): Part {
  const isDenied = isProviderTool(part) && part.state === "approval-responded" &&
    !part.approval.approved;
  return isDenied ? { ...Object(part), state: "output-denied" } : part;
}

function asText(call: ToolPart): Part {
  const result = call.state === "output-available"
    ? `Its output was ${quote(call.output)}.`
    : call.approval?.approved === false
    ? "The call was not approved, and did not run."
    : call.errorText ?? "It has no result.";
  const text = `[Called the tool ${getToolName(call)} with ${quote(call.input)}. ${result}]`;
  return { type: "text", text };
}

function quote(value: unknown): string {
  const json = JSON.stringify(value ?? null);
  if (json.length <= VALUE_LENGTH_MAX) return json;
  // Half a surrogate pair would make the request invalid.
  return `${json.slice(0, VALUE_LENGTH_MAX).replace(/\p{Surrogate}$/u, "")}… (truncated)`;
}

function withoutItemIds(part: Part): Part {
  const copy = { ...Object(part) };
  for (const field of METADATA_FIELDS.filter((field) => copy[field])) {
    const entries = Object.entries<ProviderMetadata[string]>(copy[field]);
    copy[field] = Object.fromEntries(entries.map(([name, { itemId: _, ...rest }]) => [name, rest]));
  }
  return copy;
}

function hasOwnResult(call: ToolPart): boolean {
  return call.state === "output-available" || (call.state === "output-error" && !isSettled(call));
}

function isInternal({ type }: Part): boolean {
  return /^(reasoning|custom)/.test(type);
}

function hasItemId(part: Part): boolean {
  return metadataOf(part).flatMap(Object.values).some((values) => values?.itemId !== undefined);
}

function isFromAnthropic(part: Part): boolean {
  return metadataOf(part).some((metadata) => "anthropic" in metadata);
}

function metadataOf(part: Part): ProviderMetadata[] {
  return METADATA_FIELDS.flatMap((field) => Object(part)[field] ?? []);
}
