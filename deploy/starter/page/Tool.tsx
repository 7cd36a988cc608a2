import type { DurableChat } from "@ursula/adapters/ai-react";
import { getToolName } from "ai";
import type { Message } from "../server/assistant.ts";
import { passFocus } from "./focus.ts";
import type { Part } from "./parts.ts";

type ToolPart = Extract<Part, { toolCallId: string }>;

interface Props {
  chat: DurableChat<Message>;
  part: ToolPart;
  /** Whether the answer with this call is running. */
  isRunning: boolean;
}

/** A call of any tool: the app's, the provider's, or an MCP server's. */
export function Tool({ chat, part, isRunning }: Props) {
  const { state, approval, input, output, errorText } = part;
  const [action, subject] = titleOf(part);
  const needsApproval = state === "approval-requested";
  const respond = (approved: boolean) =>
    approval && chat.addToolApprovalResponse({ id: approval.id, approved });
  return (
    <div className="tool" data-state={state}>
      {/* Users must see what they approve. */}
      <details open={needsApproval}>
        <summary>
          <bdi>
            {action} <bdi>{subject}</bdi>
          </bdi>{" "}
          <small>{statusOf(part, isRunning)}</small>
        </summary>
        <Value label="Input" value={input} />
        <Value label="Result" value={output} />
      </details>
      {errorText && <p dir="auto">{errorText}</p>}
      {needsApproval && (
        <div ref={passFocus}>
          <button type="button" onClick={() => respond(false)}>Deny</button>
          <button type="button" className="primary" onClick={() => respond(true)}>Approve</button>
        </div>
      )}
    </div>
  );
}

function Value({ label, value }: { label: string; value: unknown }) {
  return value !== undefined && (
    <figure>
      <figcaption>{label}</figcaption>
      {typeof value === "string" ? <pre dir="auto">{value}</pre> : <Json value={value} />}
    </figure>
  );
}

/** JSON runs from left to right, but each string in it has its own direction. */
function Json({ value }: { value: unknown }) {
  const pieces = JSON.stringify(value, null, 2).split(/("[^"\\]*(?:\\.[^"\\]*)*")/);
  return <pre>{pieces.map((text, at) => at % 2 ? <bdi key={at}>{text}</bdi> : text)}</pre>;
}

export function titleOf(part: ToolPart): [action: string, subject?: string] {
  if (part.type === "tool-refund") return ["Refund order", `${part.input?.order ?? ""}`];
  if (part.type === "tool-localTime") return ["Read your clock"];
  return [part.title ?? getToolName(part)];
}

function statusOf(part: ToolPart, isRunning: boolean): string {
  if (part.state === "approval-requested") return "Needs approval";
  if (part.state === "output-denied" || part.approval?.approved === false) return "Denied";
  if (part.state === "output-error") return "No result";
  if (part.state === "output-available" && !part.preliminary) return "Done";
  if (isRunning) return "Working…";
  return part.state === "approval-responded" ? "Approved" : "No result yet";
}
