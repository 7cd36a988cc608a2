import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const DOC = "/v1/yjs/demo/docs/doc";
const OCTETS = { "content-type": "application/octet-stream" };
/** The shortest update, after its length. */
const UPDATE = "\x02\0\0";

Deno.test("a provider that leaves doesn't close a document, also with its last update", async () => {
  const node = await givenPlane();
  await node.ask("PUT", "/v1/stream/demo/doc", undefined, OCTETS);
  const leaving = { ...OCTETS, "stream-closed": "true" };
  for (const update of [undefined, UPDATE]) {
    assert.equal((await node.ask("POST", DOC, update, leaving)).status, 204);
    assert.equal((await node.ask("POST", DOC, UPDATE, OCTETS)).status, 204);
  }
  assert.equal(await (await node.ask("GET", "/demo/doc")).text(), UPDATE.repeat(3));
  await node.close();
});
