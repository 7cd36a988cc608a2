/**
 * Has the same random conversations with the SDK's `Chat` and with the adapter, and compares messages,
 * prompts and callbacks. The configuration selects the version of the SDK.
 *
 * Arguments: the URL of a server, the first seed, and the number of seeds.
 *
 * The conversations avoid the intended differences, which `docs/answers.md` lists and other tests cover:
 * incomplete or empty answers, questions during an answer or an open tool call, `onToolCall` for tools
 * that the backend runs, an id that changes within an answer, and continuing after `stopWhen`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { getToolName, isToolUIPart } from "ai";
import { Ursula } from "../../../client/mod.ts";
import { eventually } from "../../eventually.ts";
import { adapterSide, type Callbacks, isOpen, sdkSide, type Side } from "./chats.ts";
import { Chooser, Route, VERSION } from "./route.ts";

const ACTIONS = 10;
const FILE = { type: "file", mediaType: "image/png", url: "data:image/png;base64,AAAA" } as const;

/** Returns all that the user, the app and the model have seen. */
async function converse(
  seed: number,
  open: (route: Route, callbacks: Callbacks) => Side,
): Promise<unknown> {
  const route = new Route(seed), random = new Chooser(seed + 1e6);
  const views: unknown[] = [], data: unknown[] = [], ends: unknown[] = [];
  const toolCalls: Record<string, unknown> = {};
  await using side: Side = open(route, {
    onData: (part) => data.push(structuredClone(part)),
    onFinish: ({ finishReason, isError }) => ends.push({ finishReason, isError }),
    onToolCall({ toolCall }) {
      const { toolName: tool, toolCallId, dynamic = false } = toolCall;
      if (!/^(page|form)/.test(tool)) return;
      assert.ok(!(toolCallId in toolCalls), "a tool runs once");
      toolCalls[toolCallId] = { ...toolCall, dynamic };
      if (tool === "pageFailing") {
        side.chat.addToolOutput({ tool, toolCallId, state: "output-error", errorText: "No GPS" });
      } else if (tool.startsWith("page")) side.chat.addToolOutput({ tool, toolCallId, output: 0 });
    },
  });
  const isIdle = () => {
    const { status } = side.view();
    assert.notEqual(status, "error");
    return status === "ready" && ends.length === route.requests;
  };
  for (let action = 0; action < ACTIONS; action++) {
    await act(side, random, `text ${action}`);
    let idle = 0;
    // Twice, because a tool in the page continues the answer after a timer.
    await sleep(5);
    await eventually(() => (idle = isIdle() ? idle + 1 : 0) === 2, "the chat is idle", 30_000, 5);
    views.push(structuredClone(side.view().messages));
  }
  return withoutRandomIds({ views, inputs: route.inputs, data, ends, toolCalls });
}

async function act({ chat, view }: Side, random: Chooser, text: string): Promise<void> {
  const { messages } = view(), options = { body: { text } };
  const calls = messages.at(-1)?.parts.filter(isToolUIPart).filter(isOpen) ?? [];
  if (messages.length > 0 && random.chance(0.25)) {
    const { id: messageId, role } = random.pick(messages);
    if (role === "user" && random.chance(0.5)) await chat.sendMessage({ text, messageId }, options);
    else await chat.regenerate(random.pick([{}, { messageId, ...options }]));
  } else if (calls.length > 0) {
    const call = random.pick(calls), { toolCallId } = call;
    if (call.state === "approval-requested") {
      const approved = random.chance(0.6), reason = random.pick([undefined, text]);
      await chat.addToolApprovalResponse({ id: call.approval.id, approved, reason, options });
    } else await chat.addToolOutput({ tool: getToolName(call), toolCallId, output: text, options });
  } else {
    const message = random.pick<Parameters<typeof chat.sendMessage>[0]>([
      { text },
      { text, files: [FILE], metadata: { text } },
      { files: [FILE] },
      { id: text, parts: [{ type: "text", text }, { type: "data-place", data: text }] },
    ]);
    await chat.sendMessage(message, random.pick([undefined, options]));
  }
}

function withoutRandomIds(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value),
    (key, field) => /^(id|approvalId)$/.test(key) && field.length >= 16 ? "random" : field,
  );
}

const [url = "", first, count] = Deno.args;
const ursula = new Ursula(url);
for (let seed = Number(first); seed < Number(first) + Number(count); seed++) {
  try {
    const expected = await converse(seed, sdkSide);
    assert.deepEqual(await converse(seed, (...given) => adapterSide(...given, ursula)), expected);
  } catch (error) {
    console.error(`seed ${seed}: ${Object(error).stack}`);
    Deno.exitCode = 1;
  }
}
console.log(`version ${VERSION}`);
