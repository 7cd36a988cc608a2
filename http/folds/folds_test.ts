import assert from "node:assert/strict";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const JSON_TYPE = { "content-type": "application/json" };

/** A node with a fold whose state is the last message. */
async function given() {
  const executor = {
    fold({ messages, state }: FoldRequest): Promise<FoldResult> {
      return Promise.resolve({
        state: messages.at(-1) ?? state,
        folded: messages.length,
        skipped: 0,
      });
    },
    check: () => Promise.reject(new Error("not used")),
    close: () => {},
  };
  const node = await givenPlane({}, {}, undefined, undefined, undefined, undefined, executor);
  await node.ask("PUT", "/demo");
  await node.ask("PUT", "/demo/a", undefined, JSON_TYPE);
  await node.ask("PUT", "/demo/a/fold", '{"builtin":"latest-by-key"}', JSON_TYPE);
  await node.ask("POST", "/demo/a", "1", JSON_TYPE);
  return node;
}

Deno.test("GET …/state refuses an offset after the end of the stream", async () => {
  const node = await given();
  const response = await node.ask("GET", "/demo/a/state?offset=2");
  assert.equal(await response.text(), "1");
  const beyond = await node.ask("GET", "/demo/a/state?offset=3");
  assert.equal((await beyond.json()).error.code, "offset_beyond_tail");
  await node.close();
});

Deno.test("PUT …/fold doesn't parse settings that are as large as a module", async () => {
  const node = await given();
  const response = await node.ask("PUT", "/demo/a/fold", `[${"{},".repeat(1 << 16)}1]`, JSON_TYPE);
  assert.equal((await response.json()).error.code, "payload_too_large");
  await node.close();
});
