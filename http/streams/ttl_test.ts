import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";

const PATH = "/v1/stream/a";
const TEXT = { "content-type": "text/plain" };
const TTL_MS = 10_000;
/** A stream may outlive its TTL by the interval at which reads are replicated. */
const EXPIRY_MS = 2 * TTL_MS;

/** Checks that a stream exists after `keep`, which exceeds its TTL, and that it expires later. */
async function assertKept(keep: (node: GivenPlane) => Promise<void>): Promise<void> {
  const node = await givenPlane();
  const status = async () => (await node.ask("HEAD", PATH)).status;
  await node.ask("PUT", PATH, "x", { ...TEXT, "stream-ttl": `${TTL_MS / 1_000}` });
  await keep(node);
  assert.equal(await status(), 200);
  await node.clock.run(EXPIRY_MS);
  assert.equal(await status(), 404);
  await node.close();
}

Deno.test("reads extend the TTL of a stream", () =>
  assertKept(async ({ ask, clock }) => {
    for (let n = 0; n < 6; n++) {
      await clock.run(0.8 * TTL_MS);
      assert.equal((await ask("GET", PATH)).status, 200);
    }
  }));

Deno.test("writes extend the TTL of a stream, including a close", () =>
  assertKept(async ({ ask, clock }) => {
    for (let n = 0; n < 6; n++) {
      await clock.run(0.8 * TTL_MS);
      assert.equal((await ask("POST", PATH, "y", TEXT)).status, 204);
    }
    await clock.run(0.8 * TTL_MS);
    assert.equal((await ask("POST", PATH, undefined, { "stream-closed": "true" })).status, 204);
    await clock.run(0.8 * TTL_MS);
  }));

Deno.test("a live reader extends the TTL of a stream until it disconnects", () =>
  assertKept(async ({ begin, clock }) => {
    const { body } = await clock.until(begin("GET", `${PATH}?offset=-1&live=sse`));
    await clock.run(5 * TTL_MS);
    await body?.cancel();
  }));

Deno.test("a live read of many streams extends the TTL of those that it names", async () => {
  const node = await givenPlane();
  const headers = { ...TEXT, "stream-ttl": `${TTL_MS / 1_000}` };
  for (const name of ["named", "matched"]) {
    await node.ask("PUT", `/v1/stream/a/${name}`, "x", headers);
  }
  const query = "stream=a/named&pattern=a/*";
  const { body } = await node.clock.until(node.begin("GET", `/__ursula/live?${query}`));
  await node.clock.run(EXPIRY_MS);
  const status = async (name: string) => (await node.ask("HEAD", `/v1/stream/a/${name}`)).status;
  assert.deepEqual([await status("named"), await status("matched")], [200, 404]);
  await body?.cancel();
  await node.close();
});
