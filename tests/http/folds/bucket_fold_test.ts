/** The fold of a bucket holds wherever its streams are. */

import assert from "node:assert/strict";
import { assertStatus } from "../expect.ts";
import { send, start } from "../client.ts";

const JSON_TYPE = { "content-type": "application/json" };

Deno.test("streams have the fold of their bucket from the beginning, in groups that are new to it", async () => {
  await using server = await start({ memory: true, args: ["--raft-group-count", "16"] });
  const { url } = server;
  assertStatus(await send(`${url}/folded`, "PUT"), 201);
  const fold = { headers: JSON_TYPE, body: '{"builtin":"json-merge-patch"}' };
  assertStatus(await send(`${url}/folded/streams/fold`, "PUT", fold), 201);
  for (let at = 0; at < 20; at++) {
    const stream = `${url}/folded/cart-${at}`;
    assertStatus(await send(stream, "PUT", { headers: JSON_TYPE }), 201);
    assertStatus(await send(stream, "POST", { headers: JSON_TYPE, body: `{"at":${at}}` }), 204);
    const state = await send(`${stream}/state`, "GET");
    assertStatus(state, 200);
    assert.deepEqual(JSON.parse(state.text), { at });
  }
});
