import assert from "node:assert/strict";
import type { GroupAccess } from "../../shard/mod.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { SimClock } from "../../tests/sim/clock.ts";

Deno.test("watch() finds no feed when nobody leads, and when the incarnation is over", async () => {
  for (const result of [{ unavailable: "no_leader" }, { refused: "stream_not_found" }]) {
    const access = { groupCount: 1, read: () => result } as unknown as GroupAccess; // all it uses
    assert.equal(await streamsOf(access, new SimClock()).watch("demo/a", "i"), undefined);
  }
});

Deno.test("create() never says of a bucket that it was to make that it is missing", async () => {
  const access = {
    groupCount: 1,
    ask: () => ({}),
    submit: (_group: number, { type }: { type: string }) =>
      Promise.resolve(
        type === "create"
          ? { refused: "bucket_not_found" }
          : { ok: "bucket", phase: "open", version: 2, existed: true, streams: 0 },
      ),
  } as unknown as GroupAccess; // the parts that a create uses
  const clock = new SimClock();
  const streams = streamsOf(access, clock);
  const command = { type: "create", key: "demo/a", closed: false } as const;
  const made = await clock.until(streams.create(command, "make"));
  assert.deepEqual(made, { unavailable: "no_leader" });
  const refused = await clock.until(streams.create(command, "refuse"));
  assert.deepEqual(refused, { refused: "bucket_not_found" });
});
