import assert from "node:assert/strict";
import type { Command } from "../../stream/mod.ts";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { MemoryReserve, Reserve } from "./reserve.ts";

Deno.test("Reserve leaves room for others, however many streams a flood has", () => {
  const reserve = new Reserve(1_024);
  let taken = 0;
  for (let at = 0; at < 10_000; at++) if (reserve.take(`users/kim/${at}`, 1)) taken++;
  assert.ok(taken <= 256, `${taken}`);
  assert.ok(reserve.take("users/sam/notes", 50) && reserve.take("shop/orders", 150));
  for (let at = 0; at < 10_000; at++) if (reserve.take(`other${at}/a`, 1)) taken++;
  assert.ok(taken + 200 <= 1_024, `${taken}`);
});

Deno.test("MemoryReserve only takes small appends, and is renewed once there was room", async () => {
  const { state } = (await givenShard()).shard.group(0);
  const reserve = new MemoryReserve(1 << 20);
  const small = appendOf("demo/a", "x".repeat(1_000));
  assert.equal(reserve.admits(state, appendOf("demo/a", "x".repeat(5_000)), true), false);
  const fill = () => Array.from({ length: 100 }, () => reserve.admits(state, small, true));
  assert.equal(fill().indexOf(false), 16);
  assert.equal(fill().indexOf(true), -1);
  reserve.admits(state, small, false);
  assert.equal(fill().indexOf(false), 16);
});

Deno.test("a shard whose memory one stream has filled accepts small appends to others", async () => {
  const { clock, shard } = await givenShard({ groupCount: 1, hotBytesMax: 1 << 20 });
  const isAccepted = async (command: Command) =>
    "ok" in await clock.until(shard.submit(0, command));
  for (const command of [openBucketOf("demo"), createOf("demo/flood"), createOf("demo/chat")]) {
    assert.ok(await isAccepted(command));
  }
  for (const bytes of [100_000, 4_000, 10]) {
    while (await isAccepted(appendOf("demo/flood", "x".repeat(bytes)))) await clock.run(20);
  }
  for (let at = 0; at < 100; at++) assert.ok(await isAccepted(appendOf("demo/chat", "x")));
  assert.equal(await isAccepted(appendOf("demo/chat", "x".repeat(100_000))), false);
});
