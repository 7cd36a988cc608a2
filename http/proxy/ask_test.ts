import assert from "node:assert/strict";
import { ASKING, GuardedNode, locationIn } from "../../tests/http/guarded_node.ts";

for (const isApplied of [false, true]) {
  const lost = isApplied ? "the reply to its create" : "its create";
  Deno.test(`ask() keeps an answer if a failover loses ${lost}`, async () => {
    await using node = await GuardedNode.start({});
    const { streams } = node.given.runtime, create = streams.create.bind(streams);
    streams.create = async (...given) => {
      streams.create = create;
      if (isApplied) await create(...given);
      return { unavailable: "outcome_unknown" };
    };
    const url = locationIn(await node.prepare("POST", "/v1/proxy", ASKING));
    assert.equal(node.answers.length, 1);
    await node.endAnswers("Hello");
    assert.equal((await node.prepare("GET", url)).text, "Hello");
  });
}
