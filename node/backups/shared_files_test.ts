import assert from "node:assert/strict";
import { intactBackups, listBackups } from "../../storage/backups/mod.ts";
import { type GivenBackups, givenBackups } from "../../tests/fixtures/backups.ts";
import { ALWAYS } from "../../tests/fixtures/parking.ts";
import { COLD_FORMATION } from "../../tests/fixtures/shard.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { VerificationTurns, VERIFIED_FILES_MAX } from "./shared_files.ts";

const MINUTE = 60_000;

/** A node whose groups have tables of parked streams, and a first backup. */
async function givenTables(intervalMs: number): Promise<GivenBackups> {
  const node = await givenBackups({ intervalMs, setup: { parking: ALWAYS } });
  for (let n = 0; n < 20; n++) await node.ask("PUT", `/v1/stream/chats/${n}`, "");
  await node.clock.run(5_000);
  await node.back();
  return node;
}

function damage({ bucket }: GivenBackups, suffix: string): void {
  const key = bucket.keys().find((key) => key.endsWith(suffix)) ?? assert.fail(`no ${suffix}`);
  const bytes = bucket.content(key) ?? assert.fail();
  bytes[10] = ~(bytes[10] ?? 0);
}

/** Whether each backup can be recovered, the newest first. */
async function soundness({ clock, store }: GivenBackups): Promise<boolean[]> {
  const intact = await clock.until(Array.fromAsync(intactBackups(store, COLD_FORMATION)));
  return (await clock.until(listBackups(store, COLD_FORMATION))).map((id) => intact.includes(id));
}

Deno.test("a manual backup replaces a damaged table part, which repairs older backups, too", async () => {
  const node = await givenTables(0);
  damage(node, ".table");
  assert.deepEqual(await soundness(node), [false]);
  await node.back();
  assert.deepEqual(await soundness(node), [true, true]);
  assert.match(node.lines.join(), /is damaged, and is stored again: .*\.table.*checksum/);
  await node.close();
});

Deno.test("a backup doesn't take over the damaged or missing state of an idle group", async () => {
  const node = await givenTables(0);
  damage(node, ".state");
  await node.back();
  assert.deepEqual(await soundness(node), [true, false]);
  for (const key of node.bucket.keys()) if (key.endsWith(".state")) node.bucket.delete(key);
  await node.back();
  assert.deepEqual(await soundness(node), [true, false, false]);
  await node.close();
});

Deno.test("automatic backups find and replace a damaged table part", async () => {
  const node = await givenTables(MINUTE);
  await node.clock.run(2 * MINUTE);
  damage(node, ".table");
  await node.clock.run(1.5 * MINUTE);
  assert.deepEqual(new Set(await soundness(node)), new Set([true]));
  await node.close();
});

Deno.test("VerificationTurns gives every file a turn, and only a few at a time", () => {
  const files = Array.from({ length: 100 }, (_, n) => ({ key: `${n}`, size: 1, sha256: "" }));
  const turns = new VerificationTurns(new SimRandom(1));
  const rounds = Array.from(
    { length: Math.ceil(100 / VERIFIED_FILES_MAX) },
    () => turns.next(files),
  );
  assert.ok(rounds.every(({ length }) => length === VERIFIED_FILES_MAX));
  assert.equal(new Set(rounds.flat()).size, 100);
  assert.deepEqual(turns.next([]), []);
});
