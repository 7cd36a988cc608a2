import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };

Deno.test("listStreams() with deleted lists what forks keep, as far as the token may read it", async () => {
  const authFile = authFileOf({ all: ALL, some: { ...ALL, streams: { "demo/*/a": ["read"] } } });
  const { ask, close } = await givenPlane({}, {}, undefined, authFile);
  for (const id of ["kim/a", "kim/b", "lee/a", "lee/plain"]) {
    const path = `/v1/stream/demo/${id}`;
    await ask("PUT", path, undefined, bearer("all"));
    const forking = { ...bearer("all"), "stream-forked-from": path };
    if (id !== "lee/plain") await ask("PUT", `${path}-fork`, undefined, forking);
    assert.equal((await ask("DELETE", path, undefined, bearer("all"))).status, 204);
  }
  const list = async (query: string, token = "all") => {
    const response = await ask("GET", `/demo/streams?${query}`, undefined, bearer(token));
    const { streams, error } = await response.json();
    return error?.code ?? streams.map(({ stream_id }: { stream_id: string }) => stream_id);
  };
  assert.deepEqual(await list("deleted=true"), ["kim/a", "kim/b", "lee/a"]);
  assert.deepEqual(await list("deleted=true&prefix=kim/&after=kim/a"), ["kim/b"]);
  assert.deepEqual(await list("deleted=true", "some"), ["kim/a", "lee/a"]);
  assert.deepEqual(await list("deleted=false&prefix=lee/"), ["lee/a-fork"]);
  assert.equal(await list("deleted=maybe"), "invalid_query");
  await close();
});
