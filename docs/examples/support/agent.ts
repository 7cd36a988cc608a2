/**
 * Stands in for a model, and yields its answer word by word. To use a real one, replace this function,
 * and also pass it the earlier questions and answers of the chat.
 * It has to throw if the model fails, which `textStream` of the AI SDK doesn't.
 * See docs/answers-from-workers.md.
 */
export async function* answer(
  question: string,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const [number] = /\d+/.exec(question) ?? [];
  const text = number === undefined
    ? "Which order do you mean? Please tell me its number, and I'll look where it is."
    : `Thank you for asking about order ${number}. I have looked it up in the warehouse: ` +
      `it ${await findOrder(number)}. Is there anything else that I can do for you?`;
  for (const word of text.split(/(?<= )/)) {
    await new Promise((resolve) => setTimeout(resolve, 120));
    signal.throwIfAborted();
    yield word;
  }
}

let calls = 0;

/** A tool. Every third call fails, as services do at times. */
async function findOrder(number: string): Promise<string> {
  await new Promise((resolve) => setTimeout(resolve, 500));
  if (++calls % 3 === 0) throw new Error("the warehouse doesn't answer");
  return ["is being packed", "is on its way", "has arrived"][Number(number) % 3]!;
}
