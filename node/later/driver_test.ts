import assert from "node:assert/strict";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const REMINDER = "demo/bob/reminder";

/** The messages of one user. Each burst needs at least ten commands. */
const BURSTS = {
  "in one stream": { count: 3_000, bytes: 10, keyOf: () => "demo/ada/a" },
  "in many streams": { count: 3_000, bytes: 10, keyOf: (at: number) => `demo/ada/${at}` },
  "in many folders": { count: 3_000, bytes: 10, keyOf: (at: number) => `demo/ada/${at}/a` },
  "that are large": { count: 50, bytes: 60_000, keyOf: () => "demo/ada/a" },
};

for (const [which, { count, bytes, keyOf }] of Object.entries(BURSTS)) {
  Deno.test(`a reminder doesn't wait for another user's earlier messages ${which}`, async () => {
    const node = await givenPlane({}, { groupCount: 1 });
    await using _ = { [Symbol.asyncDispose]: node.close };
    const { clock, runtime: { shard } } = node;
    const keys = [...Array.from({ length: count }, (_, at) => keyOf(at)), REMINDER];
    for (const key of new Set(keys)) await node.ask("PUT", `/v1/stream/${key}`);
    const dueMs = Math.ceil(clock.wallMs()) + 60_000;
    for (const key of keys) {
      const ms = key === REMINDER ? dueMs : dueMs - 1;
      const later = { ms, isDelay: false, isHeld: false, mayDelete: false };
      const append = appendOf(key, "x".repeat(bytes), { later });
      await clock.until(new Promise((resolve) => shard.propose(0, append, resolve)));
    }
    const { streams, waiting: { scheduled } } = shard.group(0).state;
    assert.equal(scheduled.size, count + 1);
    await clock.run(dueMs - clock.wallMs() - 2);
    for (let ms = 0; ms < 10_000 && streams.get(REMINDER)?.tail === 0; ms++) await clock.run(1);
    assert.ok(scheduled.size > count / 2, `only ${scheduled.size} come after the reminder`);
    await clock.run(1_000);
    assert.deepEqual([scheduled.size, node.errors], [0, []]);
  });
}
