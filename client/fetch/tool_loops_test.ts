import assert from "node:assert/strict";
import { createDurableFetch } from "../fetch.ts";
import { RESPONSES_MAX, ToolLoops } from "./tool_loops.ts";

const RESULTS: Record<string, object> = {
  "Chat Completions": { role: "tool", content: "" },
  "legacy functions": { role: "function", content: "" },
  "Responses": { type: "function_call_output" },
  "Responses with a shell": { type: "shell_call_output" },
  "Anthropic": { role: "user", content: [{ type: "tool_result" }] },
  "Gemini": { parts: [{ functionResponse: {} }] },
  "Bedrock": { content: [{ toolResult: {} }] },
  "a chat of the AI SDK": { parts: [{ type: "tool-refund", state: "output-available" }] },
};
const TOOL = { role: "tool" };

/** A durable `fetch` whose server has a response for each user and key. */
function given() {
  const paths = new Set<string>();
  const fetch = createDurableFetch("http://one", {
    storage: { getItem: () => null, setItem() {}, removeItem() {} },
    fetch(_url, init) {
      const headers = new Headers(init?.headers);
      const path = `/v1/proxy/${headers.get("user")}-${headers.get("stream-attempt")}`;
      const status = paths.has(path) ? 200 : 201;
      paths.add(path);
      const location = `${path}?signature=s`;
      return Promise.resolve(new Response(null, { status, headers: { location } }));
    },
  });
  async function statusOf(body: object, user = "kim"): Promise<number> {
    const headers = { "stream-attempt": "key", user };
    const init = { method: "POST", headers, body: JSON.stringify(body, null, 1) };
    return (await fetch("http://model/chat", init)).status;
  }
  return { paths, statusOf };
}

for (const [api, result] of Object.entries(RESULTS)) {
  Deno.test(`a key is refused with more tool results than it first had: ${api}`, async () => {
    const { statusOf } = given(), statuses: number[] = [];
    for (const count of [1, 2, 2, 0, 1]) {
      statuses.push(await statusOf({ messages: Array(count).fill(result) }));
    }
    assert.deepEqual(statuses, [200, 412, 412, 200, 200]);
  });
}

Deno.test("a key replays for any other body, also if its text quotes tool results", async () => {
  const { statusOf } = given();
  for (const content of ["12:00", "12:01", "tool_result", JSON.stringify(RESULTS)]) {
    assert.equal(await statusOf({ messages: [{ role: "user", content }] }), 200);
  }
});

Deno.test("a run of AG-UI replays with its own tool results, but a chat with an id doesn't", async () => {
  for (const [name, status] of [["runId", 200], ["id", 412]] as const) {
    const { statusOf } = given();
    await statusOf({ [name]: "key", messages: [] });
    assert.equal(await statusOf({ [name]: "key", messages: [TOOL] }), status);
  }
});

Deno.test("a key has another count for another user, and after its response has expired", async () => {
  const { paths, statusOf } = given();
  await statusOf({ messages: [] });
  assert.equal(await statusOf({ messages: [TOOL] }, "lee"), 200);
  paths.clear();
  for (const _ of [1, 2]) assert.equal(await statusOf({ messages: [TOOL] }), 200);
});

Deno.test("ToolLoops forgets the responses that were used least recently", () => {
  const loops = new ToolLoops(), next = JSON.stringify(TOOL);
  for (const path of ["used", "unused", "used"]) loops.isLaterStep(path, "", false);
  for (let path = 1; path < RESPONSES_MAX; path++) loops.isLaterStep(`${path}`, "", true);
  assert.equal(loops.isLaterStep("used", next, false), true);
  assert.equal(loops.isLaterStep("unused", next, false), false);
});
