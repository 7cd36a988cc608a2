import assert from "node:assert/strict";
import type { Streams } from "../../node/streams/streams.ts";
import type { AppendStream } from "../../stream/mod.ts";
import { factsOf } from "../../tests/fixtures/facts.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { WriterMonitor } from "./writer_monitor.ts";

/** Monitors a response for a minute. Returns in which second it was first closed as interrupted. */
async function interruptedAt(
  { writesUntil, hasLeader }: { writesUntil: number; hasLeader: (second: number) => boolean },
): Promise<number | undefined> {
  const clock = new SimClock();
  const startMs = clock.monotonicMs();
  const second = () => Math.floor((clock.monotonicMs() - startMs) / 1_000);
  let closedAt: number | undefined;
  const streams = {
    read() {
      if (!hasLeader(second())) return Promise.resolve({ unavailable: "no_leader" });
      const lastWriteAtMs = Math.min(second(), writesUntil) * 1_000;
      const facts = { ...factsOf(), closed: closedAt !== undefined, lastWriteAtMs };
      return Promise.resolve({ plan: { facts } });
    },
    append({ closed, streamSeq }: AppendStream) {
      assert.deepEqual([closed, streamSeq], [true, "interrupted"]);
      closedAt ??= second();
      return Promise.resolve({ ok: "appended" });
    },
  } as unknown as Streams; // the only parts that are used
  const errors: unknown[] = [];
  const { signal } = new AbortController();
  new WriterMonitor(streams, clock, signal, (error) => errors.push(error)).add("a/b", "i", 60_000);
  await clock.run(70_000);
  assert.deepEqual(errors, []);
  return closedAt;
}

Deno.test("WriterMonitor closes a response four seconds after its writer's last sign", async () => {
  assert.equal(await interruptedAt({ writesUntil: 10, hasLeader: () => true }), 14);
  assert.equal(await interruptedAt({ writesUntil: Infinity, hasLeader: () => true }), undefined);
});

Deno.test("WriterMonitor doesn't blame a writer for the time without a leader", async () => {
  const hasLeader = (second: number) => second < 10 || second >= 30;
  assert.equal(await interruptedAt({ writesUntil: Infinity, hasLeader }), undefined);
  // Its silence counts anew from when it could write again.
  assert.equal(await interruptedAt({ writesUntil: 7, hasLeader }), 33);
});
