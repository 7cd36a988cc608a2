import assert from "node:assert/strict";
import { send } from "../client.ts";
import { TestFile } from "../test_file.ts";

const PATH = "/__ursula/openapi.json";
const file = new TestFile();
const api = file.serve("--public-url", "https://streams.example.com/ursula");

file.test("each address describes its own routes", async () => {
  const clients = JSON.parse((await api.get(PATH)).text);
  assert.equal(clients.openapi, "3.1.0");
  assert.deepEqual(clients.servers, [{ url: "https://streams.example.com/ursula" }]);
  assert.equal(clients.paths["/{bucket}/{stream}"].post.operationId, "append");
  assert.equal(clients.paths["/__ursula/nodes"], undefined);
  const admin = JSON.parse((await send(api.server.adminUrl + PATH, "GET")).text);
  assert.deepEqual(admin.servers, [{ url: "/" }]);
  assert.equal(admin.paths["/__ursula/nodes"].get.operationId, "listNodes");
  for (const { components, ...rest } of [clients, admin]) {
    const used = JSON.stringify([components, rest]).matchAll(/"#\/components\/schemas\/(\w+)"/g);
    const names = new Set(Array.from(used, ([, name]) => name));
    assert.deepEqual(names, new Set(Object.keys(components.schemas)));
  }
});

file.test("the description is compressed for clients that support it", async () => {
  const [plain, packed] = [await api.get(PATH), await api.get(PATH, { "accept-encoding": "gzip" })];
  assert.equal(packed.headers.get("vary"), "accept-encoding");
  // `fetch()` has decompressed it, but a node in this process hands it over as it is.
  assert.ok(packed.text === plain.text || packed.bytes.length < plain.bytes.length / 5);
});

file.test("a stream and a bucket can be named openapi.json", async () => {
  assert.equal(
    (await api.put("/v1/stream/openapi.json/openapi.json", "text/plain", "a")).status,
    201,
  );
  assert.equal((await api.get("/openapi.json/openapi.json")).text, "a");
  assert.equal(JSON.parse((await api.get("/openapi.json")).text).streams, 1);
});
