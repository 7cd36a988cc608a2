/**
 * Notices an SDK that sends one idempotency key with each step of a tool loop. Every step would get
 * the response of the first, and so run the same tool again.
 *
 * @module
 */

import { isAgentRun } from "./chats.ts";

/** For so many responses, a count is remembered. */
export const RESPONSES_MAX = 10_000;

/**
 * How the APIs of models and the AI SDK's chats mark the result of a tool. The text of a message
 * never matches, because its quotes are escaped.
 */
const TOOL_RESULT = new RegExp(
  [
    /"role"\s*:\s*"(tool|function)"/,
    /"type"\s*:\s*"(\w+_call_output|(tool|function)[-_.]result)"/,
    /"(functionResponse|function_response|toolResult)"\s*:/,
    /"state"\s*:\s*"output-(available|error|denied)"/,
  ].map(({ source }) => source).join("|"),
  "g",
);

/** The requests with an idempotency key of one durable `fetch`. */
export class ToolLoops {
  /**
   * The tool results in the first request for each response, the least recently used first. By path,
   * because users can have the same key.
   */
  readonly #counts = new Map<string, number>();

  /**
   * Notes a request, and returns whether it has more tool results than the first for its response.
   *
   * @param isNew whether this request has caused the response, as after the key has expired
   */
  isLaterStep(path: string, body: string, isNew: boolean): boolean {
    const count = body.match(TOOL_RESULT)?.length ?? 0;
    const first = isNew ? count : this.#counts.get(path) ?? count;
    this.#counts.delete(path);
    this.#counts.set(path, first);
    const [oldest = path] = this.#counts.keys();
    if (this.#counts.size > RESPONSES_MAX) this.#counts.delete(oldest);
    // An agent's client replays a run with the results that the run itself has added.
    return count > first && !isAgentRun(body);
  }
}
