import assert from "node:assert/strict";
import { OWN_STORE, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import type { ColdSetup } from "../../shard/mod.ts";

const MIB = 1024 * 1024;
const HOT_BYTES = 16 * MIB;
const FITTING_BYTES = HOT_BYTES * 63 / 64;

async function given(cold: ColdSetup | undefined, snapshotBytesMax = 128 * MIB) {
  const store = cold === SHARED_STORE ? new GivenStore(true) : undefined;
  const node = await givenPlane({ snapshotBytesMax }, { cold, hotBytesMax: HOT_BYTES }, store);
  await node.ask("PUT", "/v1/stream/games/level", "move");
  const upload = async (bytes: number, path = "snapshot/4", headers = {}): Promise<string> => {
    const response = await node.ask("PUT", `/games/level/${path}`, new Uint8Array(bytes), headers);
    return `${response.status} ${await response.text()}`.trim();
  };
  return { node, upload, [Symbol.asyncDispose]: () => node.close() };
}

for (const [name, cold] of [["no store", undefined], ["an own store", OWN_STORE]] as const) {
  Deno.test(`with ${name}, a snapshot that can never fit gets 413 at once`, async () => {
    await using games = await given(cold);
    const { node: { clock }, upload } = games, beganMs = clock.monotonicMs();
    const refusal = new RegExp(`^413 .*up to ${FITTING_BYTES} bytes; raise --max-memory `);
    assert.match(await upload(FITTING_BYTES + 1), refusal);
    const copied = { "stream-copy-start": "4", "stream-copy-base": "snapshot" };
    assert.match(await upload(FITTING_BYTES + 1, "copy", copied), refusal);
    assert.ok(clock.monotonicMs() - beganMs < 1_000);
    assert.equal(await upload(FITTING_BYTES), "204");
  });
}

Deno.test("a node that is only full for now answers a snapshot with 503", async () => {
  await using games = await given(undefined);
  await games.node.ask("PUT", "/v1/stream/games/other", new Uint8Array(HOT_BYTES / 2));
  assert.match(await games.upload(FITTING_BYTES), /^503 .*overloaded/);
});

Deno.test("with a shared store, only --max-snapshot-bytes limits a snapshot", async () => {
  await using games = await given(SHARED_STORE, HOT_BYTES + 1);
  assert.match(await games.upload(HOT_BYTES + 2), /^413 .*raise --max-snapshot-bytes /);
  assert.equal(await games.upload(HOT_BYTES + 1), "204");
});
