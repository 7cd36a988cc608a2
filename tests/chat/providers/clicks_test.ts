/** No sequence of clicks produces a prompt that breaks a provider's rules. */

import assert from "node:assert/strict";
import { isToolUIPart } from "ai";
import type { Answer, ChatSession } from "../../../adapters/ai.ts";
import { needsOutput } from "../../../adapters/ai/tools.ts";
import { messageOf } from "../../adapters/ai_app.ts";
import { type Action, type Asked, SharedChat, testSeeds } from "../shared_chat.ts";
import { type Api, APP_TOOLS, type Block } from "./api.ts";
import { APIS, type Plan, Service } from "./service.ts";

const CONTENT: Block[][] = [["text"], ["text"], ["search"], ["search", "reasoning"]];
const CALLS: Block[] = [...APP_TOOLS, "refund", "mcp"];

class ProviderChat extends SharedChat {
  protected readonly pausesMs = [0, 20, 100, 100, 300, 300];
  protected override readonly queuedMax = 1;
  readonly #service: Service;
  readonly #worker = this.app.start({ answer: (question) => this.answer(question) });
  #isHealthy = false;

  constructor(seed: number, api: Api) {
    super(seed);
    this.#service = new Service(api, () => this.#plan());
  }

  protected answer(question: Asked): Promise<Answer> {
    return this.#service.answer(question);
  }

  protected override moreActions(page: ChatSession): Action[] {
    const { messages, status, endings } = page.view;
    const calls = messages.flatMap(({ parts }) => parts).filter(isToolUIPart);
    const id =
      this.pick(calls.filter(({ state }) => state === "approval-requested"))?.approval?.id ?? "";
    const toolCallId = this.pick(calls.filter(needsOutput))?.toolCallId ?? "";
    const reminder = messageOf("assistant", `r${this.steps.length}`);
    return [
      [id ? 30 : 0, "approves", () => page.addToolApprovalResponse({ id, approved: true })],
      [id ? 10 : 0, "denies", () => page.addToolApprovalResponse({ id, approved: false })],
      [
        toolCallId ? 20 : 0,
        "runs a tool",
        () => page.addToolOutput({ tool: "locate", toolCallId, output: 1 }),
      ],
      [status === "streaming" ? 12 : 0, "stops", () => void page.stop()],
      [endings.has(messages.at(-1)?.id ?? "") ? 20 : 0, "retries", () => void page.retry()],
      [
        2,
        "regenerates any message",
        () => void page.regenerate({ messageId: this.pick(messages)?.id }),
      ],
      [2, "gets a reminder", () => this.#worker.addMessage(this.app.stream, reminder)],
    ];
  }

  protected async check(): Promise<void> {
    this.#isHealthy = true;
    this.release();
    this.app.backend = this.#worker;
    const page = await this.app.open();
    await page.sendMessage({ text: "Still there?" });
    this.#service.check();
    assert.equal(page.view.error, undefined);
    assert.match(`${this.#service.requests.at(-1)}`, /Still there/);
  }

  #plan(): Plan {
    if (this.#isHealthy) return { blocks: ["text"] };
    const { random, released } = this;
    const some = (choices: readonly (Block | Block[])[]) =>
      Array.from({ length: random.below(3) }).flatMap(() => this.pick(choices) ?? []);
    const calls = some(CALLS);
    const content = some(CONTENT);
    // The SDK itself sends a step with calls back as it is, before the adapter could repair it.
    if (calls.length === 0 && random.chance(0.3)) content.push("blank");
    const faults = [released, released, released, "error", "reset", "end", 400, 529] as const;
    return {
      blocks: [...random.chance(0.7) ? ["reasoning" as const] : [], ...content, ...calls],
      hitsLimit: random.chance(0.1),
      fault: random.chance(0.55) ? this.pick(faults) : undefined,
      cut: (count) => random.below(count),
    };
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    await this.#service[Symbol.asyncDispose]();
  }
}

for (const [name, api] of Object.entries(APIS)) {
  testSeeds(
    `${name} accepts the prompts of random clicks`,
    3,
    (seed) => new ProviderChat(seed, api()),
  );
}
