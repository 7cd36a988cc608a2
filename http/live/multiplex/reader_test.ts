import assert from "node:assert/strict";
import { givenPlane } from "../../../tests/fixtures/plane.ts";

Deno.test("only a client that asks gets an event for a stream that retention has emptied", async () => {
  const node = await givenPlane();
  await using _ = { [Symbol.asyncDispose]: node.close };
  const headers = { "content-type": "text/plain", "stream-max-age": "1" };
  await node.ask("PUT", "/v1/stream/demo/a", "removed", headers);
  await node.clock.run(10_000);
  async function poll(query: string): Promise<string> {
    const path = `/__ursula/live?pattern=demo/*&id=~&live=long-poll&timeout_ms=1000${query}`;
    const response = await node.ask("GET", path);
    assert.equal(response.status, 200);
    return await node.clock.until(response.text());
  }
  assert.doesNotMatch(await poll(""), /demo\/a/);
  assert.match(await poll("&trimmed=true"), /"demo\/a","offset":"0+7~[^"]+","trimmed":true}/);
});
