import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";

const DOCUMENT = "/v1/yjs/demo/docs/a";
const BYTES = { "content-type": "application/octet-stream" };

/** Sends signals between a client's first request and its second, and returns how many it gets. */
async function keptOf(node: GivenPlane, name: string, signals: string[]): Promise<number> {
  const path = `${DOCUMENT}?awareness=${name}`;
  await node.ask("GET", path);
  for (const signal of signals) await node.ask("POST", path, signal, BYTES);
  await node.clock.run(100);
  const { body } = await node.ask("GET", `${path}&offset=now&live=sse`);
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader() ?? assert.fail();
  let text = "";
  (async () => {
    for (let next; (next = await reader.read()).value !== undefined;) text += next.value;
  })();
  await node.clock.run(100);
  await reader.cancel();
  return text.match(/^event: ?data/gm)?.length ?? 0;
}

Deno.test("reads of an awareness keep few signals in few channels after their response", async () => {
  const node = await givenPlane();
  await node.ask("PUT", "/demo");
  await node.ask("PUT", DOCUMENT, undefined, BYTES);
  assert.equal(await keptOf(node, "small", ["a", "b"]), 2);
  assert.equal(await keptOf(node, "large", Array(20).fill("x".repeat(16_000))), 4);
  const begin = (_: unknown, n: number) => node.begin("GET", `${DOCUMENT}?awareness=${n}`);
  await node.clock.until(Promise.all(Array.from({ length: 1_000 }, begin)));
  assert.equal(await keptOf(node, "late", ["a"]), 0);
  await node.clock.run(5_000);
  assert.equal(await keptOf(node, "late", ["a"]), 1);
  await node.close();
});
