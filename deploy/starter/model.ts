import { setTimeout } from "node:timers/promises";

/**
 * Stands in for a language model, and yields its answer word by word. With the AI SDK:
 * `yield* streamText({ model, prompt: question, abortSignal: signal }).textStream`
 */
export async function* answer(question: string, signal: AbortSignal): AsyncGenerator<string> {
  const text = `You asked: "${question}" I'm only a mock. Put a real model into model.ts.`;
  for (const word of text.split(/(?<= )/)) {
    await setTimeout(80, undefined, { signal });
    yield word;
  }
}
