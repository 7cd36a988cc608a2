import assert from "node:assert/strict";
import type { CommandResult, Unavailable } from "../../group/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import type { AppendStream } from "../../stream/mod.ts";
import { factsOf } from "../../tests/fixtures/cluster.ts";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { AppendRetries, RETRY_WINDOW_MS } from "./append_retries.ts";

const OK: CommandResult = { ok: "appended", facts: factsOf(1) };
const GAP: CommandResult = { refused: "producer_gap" };
const UNKNOWN: CommandResult = { unavailable: "outcome_unknown" };

/** Attempts get these results in turn, and then the last one again. */
function given(
  results: readonly CommandResult[],
  found: ResultOf<"incarnation"> | Unavailable = { incarnation: "first", msSinceDelete: 60_000 },
  isIsolated = false,
) {
  const clock = new SimClock();
  const sent: AppendStream[] = [];
  const retries = new AppendRetries({
    clock,
    ask: (() => found) as GroupAccess["ask"],
    propose: (_, command, done) =>
      done(results[sent.push(command as AppendStream) - 1] ?? results.at(-1) ?? OK),
    isIsolated: () => isIsolated,
  });
  const append = (seq: number) =>
    new Promise<CommandResult>((done) =>
      retries.propose(0, appendOf("demo/a", "x", { producer: { id: "p", epoch: 0, seq } }), done)
    );
  return { clock, sent, retries, append };
}

Deno.test("AppendRetries pins a retry to its incarnation, and waits for a gap to fill", async () => {
  const { clock, sent, append } = given([UNKNOWN, GAP, OK]);
  assert.deepEqual(await clock.until(Promise.all([append(1), append(2)])), [OK, OK]);
  assert.deepEqual(
    sent.map(({ producer, incarnation }) => [producer?.seq, incarnation]),
    [[1, undefined], [1, "first"], [1, "first"], [2, undefined]],
  );
});

Deno.test("AppendRetries only passes a refusal on if no attempt can be applied", async () => {
  const refusals: CommandResult[] = [
    GAP,
    { refused: "incarnation_mismatch" },
    { refused: "stream_not_found" },
    { unavailable: "no_leader" },
    { unavailable: "overloaded" },
  ];
  for (const refusal of refusals) {
    assert.deepEqual(await given([refusal, OK]).append(1), refusal);
    const { clock, append } = given([UNKNOWN, refusal]);
    assert.deepEqual(await clock.until(append(1), RETRY_WINDOW_MS + 1_000), UNKNOWN);
    assert.equal(await clock.step(), false, "no timer is left");
  }
});

Deno.test("AppendRetries doesn't retry with an older leader, or on an isolated node", async () => {
  const older = given([UNKNOWN, OK], { unavailable: "overloaded" });
  for (const { clock, append } of [older, given([UNKNOWN, OK], undefined, true)]) {
    assert.deepEqual(await clock.until(Promise.all([append(0), append(1)])), [UNKNOWN, OK]);
  }
});

Deno.test("AppendRetries.close() ends a stalled pipeline", async () => {
  const { clock, sent, retries, append } = given([UNKNOWN, OK]);
  const results = Promise.all([append(0), append(1)]);
  retries.close();
  assert.deepEqual(await results, [UNKNOWN, { unavailable: "stopping" }]);
  assert.deepEqual([await clock.step(), sent.length], [false, 1]);
});

Deno.test("AppendRetries only follows a link to a fork if the group didn't have the stream", async () => {
  const moved = { ok: "moved", target: 1 } as CommandResult; // all that matters here
  const recreated = given([UNKNOWN, moved]);
  assert.deepEqual(await recreated.clock.until(recreated.append(1)), UNKNOWN);
  const linked = given([UNKNOWN, moved], { msSinceDelete: 60_000 });
  assert.deepEqual(await linked.clock.until(linked.append(1)), moved);
});
