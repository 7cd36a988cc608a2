// Stands in for a language model until you set a key. It only knows a few words.

import { setTimeout } from "node:timers/promises";
import type { MockLanguageModelV4 as Model } from "ai/test";
import type { LanguageModel } from "ai";

type Call = Parameters<Model["doStream"]>[0];
type Part = Awaited<ReturnType<Model["doStream"]>>["stream"] extends ReadableStream<infer P> ? P
  : never;

const TEA = `Green tea is delicate, so a little care goes a long way:

1. **Let the water cool** to about 75 °C. Boiling water makes the leaves bitter.
2. **Use a teaspoon for each cup,** and give the leaves room to unfold.
3. **Steep for two minutes,** and then take the leaves out.
4. **Brew them again.** Many people like the second cup best.

While I write, try to reload the page, open it in a second tab, or go to another chat. \
The answer goes on, and only *Stop* stops it.`;
const CODE = `This timer tells you when to take the leaves out:

\`\`\`js
// Green tea needs two minutes.
function steep(minutes = 2) {
  setTimeout(() => console.log("Your tea is ready!"), minutes * 60_000);
}
\`\`\``;
const OTHER =
  `I'm only a demo, and know about **tea**, **code**, **refunds** and the **time**. To chat with a \
real model, put \`ANTHROPIC_API_KEY\` or \`OPENAI_API_KEY\` into the file \`.env\`, and restart the app.`;

let failures = 0;

export const demoModel: LanguageModel = {
  specificationVersion: "v4",
  provider: "demo",
  modelId: "demo",
  supportedUrls: {},
  doGenerate: () => Promise.reject(new Error("the demo model only streams")),
  doStream: (call: Call) => {
    const parts = reply(call);
    const stream = new ReadableStream<Part>({
      async pull(controller) {
        await setTimeout(60, undefined, { signal: call.abortSignal });
        const { done, value } = parts.next();
        if (done) controller.close();
        else controller.enqueue(value);
      },
    });
    return Promise.resolve({ stream });
  },
};

function* reply({ prompt }: Call): Generator<Part> {
  const last = prompt.at(-1);
  const result = last?.role === "tool" &&
    last.content.find((part) => part.type === "tool-result");
  const question = last?.role === "user" &&
    last.content.find((part) => part.type === "text");
  const text = question ? question.text : "";

  if (result) {
    const { toolName, output } = result;
    if (toolName === "localTime" && output.type === "text") {
      yield* say(`It's ${output.value}.`);
    } else if (output.type === "json") {
      yield* say("Done. You'll have the money in three days.");
    } else yield* say("All right, I'll leave it at that.");
  } else if (/refund/i.test(text)) {
    yield* write("reasoning", "A refund needs approval.");
    yield* use("refund", { order: /\d+/.exec(text)?.[0] ?? "1042" });
  } else if (/\bcode\b/i.test(text)) {
    yield* write(
      "reasoning",
      "A timeout is enough. It takes milliseconds, so I'll convert the minutes.",
    );
    yield* say(CODE);
  } else if (/\btime\b/i.test(text)) {
    yield* use("localTime", {});
  } else if (/fail/i.test(text)) {
    if (++failures % 2 === 0) return yield* say("This time it has worked.");
    yield* [...say("This answer will break off in the middle of a")].slice(
      0,
      -2,
    );
    yield { type: "error", error: "the demo model has failed on purpose" };
  } else {
    yield* say(/tea\b/i.test(text) ? TEA : OTHER);
  }
}

function* say(text: string): Generator<Part> {
  yield* write("text", text);
  yield finish("stop");
}

function* write(kind: "text" | "reasoning", text: string): Generator<Part> {
  yield { type: `${kind}-start`, id: kind };
  for (const delta of text.split(/(?<= )/)) {
    yield { type: `${kind}-delta`, id: kind, delta };
  }
  yield { type: `${kind}-end`, id: kind };
}

function* use(toolName: string, input: object): Generator<Part> {
  const toolCallId = crypto.randomUUID();
  yield {
    type: "tool-call",
    toolCallId,
    toolName,
    input: JSON.stringify(input),
  };
  yield finish("tool-calls");
}

function finish(unified: "stop" | "tool-calls"): Part {
  const inputTokens = { total: 0, noCache: 0, cacheRead: 0, cacheWrite: 0 };
  const usage = {
    inputTokens,
    outputTokens: { total: 0, text: 0, reasoning: 0 },
  };
  return { type: "finish", finishReason: { unified, raw: undefined }, usage };
}
