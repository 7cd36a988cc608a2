import process from "node:process";
import {
  convertToModelMessages,
  type InferUITools,
  isStepCount,
  type LanguageModel,
  streamText,
  tool,
  toUIMessageStream,
  type UIDataTypes,
  type UIMessage,
} from "ai";
import { z } from "zod";

const tools = {
  refund: tool({
    description: "Refunds an order. The user has to approve this.",
    inputSchema: z.object({ order: z.string() }),
    execute: ({ order }) => {
      console.log(`Refunded order ${order}`);
      return { refunded: true };
    },
  }),
  // Without `execute`, a tool runs in the page.
  localTime: tool({
    description: "Returns the date and time on the user's device.",
    inputSchema: z.object({}),
    outputSchema: z.string(),
  }),
};

/** A message of this app, with the types of its tools. */
export type Message = UIMessage<
  unknown,
  UIDataTypes,
  InferUITools<typeof tools>
>;

/** Asks the model. */
export async function answer(
  { messages, abortSignal }: { messages: Message[]; abortSignal: AbortSignal },
) {
  const { stream } = streamText({
    model: await chooseModel(),
    // Claude only shows its reasoning on request. Some OpenAI-compatible models reject this.
    reasoning: process.env.ANTHROPIC_API_KEY ? "medium" : undefined,
    instructions: "You are the friendly assistant of a tea shop.",
    messages: await convertToModelMessages(messages),
    tools,
    toolApproval: { refund: "user-approval" },
    stopWhen: isStepCount(5),
    // A question can name files of any size. The provider gets their URLs, and we download none.
    experimental_download: (files) => Promise.resolve(files.map(() => null)),
    abortSignal,
  });
  // The SDK omits sources by default. The handler passes `onError` to learn why an answer failed.
  return {
    toUIMessageStream: ({ onError }: { onError: (error: unknown) => string }) =>
      toUIMessageStream({ stream, tools, onError, sendSources: true }),
  };
}

async function chooseModel(): Promise<LanguageModel> {
  const { ANTHROPIC_API_KEY, OPENAI_API_KEY, MODEL } = process.env;
  if (ANTHROPIC_API_KEY) {
    return (await import("@ai-sdk/anthropic")).anthropic(
      MODEL ?? "claude-sonnet-5",
    );
  }
  // With OPENAI_BASE_URL, this also reaches other providers, and models on your own machine.
  if (OPENAI_API_KEY) {
    return (await import("@ai-sdk/openai")).openai.chat(
      MODEL ?? "gpt-5.4-mini",
    );
  }
  return (await import("./demo_model.ts")).demoModel;
}
