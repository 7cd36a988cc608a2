import assert from "node:assert/strict";
import { ASKING, GuardedNode, locationIn } from "../../tests/http/guarded_node.ts";

const UNKNOWN = { unavailable: "outcome_unknown" } as const;

/** Returns the URL of an interrupted answer. */
async function interrupted(node: GuardedNode): Promise<string> {
  const url = locationIn(await node.prepare("POST", "/v1/proxy", ASKING));
  node.answers.pop()?.destroy();
  await node.given.clock.run(1_000);
  return url;
}

for (const isApplied of [false, true]) {
  const lost = isApplied ? "the replies to its delete and create" : "its delete and create";
  Deno.test(`ask() keeps an answer if a failover loses ${lost}`, async () => {
    await using node = await GuardedNode.start({});
    const url = await interrupted(node), { streams } = node.given.runtime;
    const [create, remove] = [streams.create.bind(streams), streams.delete.bind(streams)];
    streams.create = async (...given) => {
      streams.create = create;
      if (isApplied) await create(...given);
      return UNKNOWN;
    };
    streams.delete = async (command) => {
      streams.delete = remove;
      if (isApplied) await remove(command);
      return UNKNOWN;
    };
    await node.prepare("POST", "/v1/proxy", { ...ASKING, "stream-replace": url });
    assert.equal(node.answers.length, 1);
    await node.endAnswers("Hello");
    assert.equal((await node.prepare("GET", url)).text, "Hello");
  });
}

Deno.test("ask() doesn't write into a stream that another request has created", async () => {
  await using node = await GuardedNode.start({});
  const { streams } = node.given.runtime, create = streams.create.bind(streams);
  streams.create = async (command, missingBucket) => {
    streams.create = create;
    await create({ ...command, streamSeq: "-other" }, missingBucket);
    return UNKNOWN;
  };
  await assert.rejects(node.prepare("POST", "/v1/proxy", ASKING), /STORAGE_ERROR/);
});
