import assert from "node:assert/strict";
import type { CommandResult, Unavailable } from "../../group/mod.ts";
import type { GroupAccess, ResultOf } from "../../shard/mod.ts";
import type { AppendStream } from "../../stream/mod.ts";
import { factsOf } from "../../tests/fixtures/cluster.ts";
import { appendOf } from "../../tests/fixtures/commands.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { AppendRetries, RETRY_WINDOW_MS, type RoutedAppend } from "./append_retries.ts";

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

Deno.test("AppendRetries doesn't retry if the leader can't be asked, or on an isolated node", async () => {
  const busy = given([UNKNOWN, OK], { unavailable: "overloaded" });
  for (const { clock, append } of [busy, given([UNKNOWN, OK], undefined, true)]) {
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

/** The test ends each attempt itself, with `settle()`. The node has been running for a minute. */
async function givenPending(
  found: ResultOf<"incarnation"> | Unavailable = { incarnation: "first", msSinceDelete: 60_000 },
) {
  const clock = new SimClock(), asked: unknown[] = [], results: CommandResult[] = [];
  const sent: { command: AppendStream; done: (result: CommandResult) => void }[] = [];
  await clock.run(60_000);
  const retries = new AppendRetries({
    clock,
    ask: ((...question: unknown[]) => (asked.push(question), found)) as GroupAccess["ask"],
    propose: (_, command, done) => void sent.push({ command: command as AppendStream, done }),
    isIsolated: () => false,
  });
  const append = (more: Partial<RoutedAppend>) =>
    retries.propose(0, appendOf("demo/a", "x", more), (result) => results.push(result));
  const settle = (attempt: number, result: CommandResult) => {
    sent[attempt]?.done(result);
    return clock.run(600);
  };
  const seqs = () => sent.map(({ command }) => command.producer?.seq);
  return { clock, retries, asked, results, sent, append, settle, seqs };
}

const stamp = (seq: number, id = "p") => ({ producer: { id, epoch: 1, seq } });

Deno.test("AppendRetries only retries an append that can't be stored twice", async () => {
  const rows: [Partial<RoutedAppend>, isRetried: boolean][] = [
    [{}, false],
    [{ closed: true }, false],
    [{ body: undefined }, false],
    [{ ...stamp(0), later: { ms: 9_000, isDelay: true, isHeld: false, mayDelete: false } }, false],
    [{ closed: true, body: undefined }, true],
    [{ allowsDuplicates: true }, true],
  ];
  for (const [more, isRetried] of rows) {
    const { append, settle, results } = await givenPending();
    append(more);
    await settle(0, UNKNOWN);
    await settle(1, OK);
    assert.deepEqual(results, [isRetried ? OK : UNKNOWN], JSON.stringify(more));
  }
});

Deno.test("AppendRetries sends nothing again if the stream was deleted since the request arrived", async () => {
  const { clock, append, settle, results, asked, seqs } = await givenPending({
    incarnation: "second",
    msSinceDelete: 500,
  });
  append(stamp(0));
  await clock.run(1_000);
  await settle(0, UNKNOWN);
  assert.deepEqual([results, seqs()], [[UNKNOWN], [0]]);
  assert.deepEqual(asked, [[0, "incarnation", { key: "demo/a", producerId: "p" }]]);
});

Deno.test("AppendRetries only refuses a producer that was fenced before its request arrived", async () => {
  const stale: CommandResult = { refused: "producer_epoch_stale" };
  for (
    const [epoch, msSinceChange, result] of [
      [2, 5_000, stale],
      [2, 500, UNKNOWN],
      [1, 5_000, UNKNOWN],
    ] as const
  ) {
    const { clock, append, settle, results } = await givenPending({
      incarnation: "first",
      msSinceDelete: 60_000,
      producer: { epoch, msSinceChange },
    });
    append(stamp(0));
    await clock.run(1_000);
    await settle(0, UNKNOWN);
    await settle(1, stale);
    assert.deepEqual(results, [result]);
  }
});

Deno.test("a stalled pipeline waits for its attempts, resends in order, and holds up no other producer", async () => {
  const { append, settle, seqs } = await givenPending();
  for (const seq of [0, 1, 3]) append(stamp(seq));
  await settle(0, OK);
  await settle(1, UNKNOWN);
  append(stamp(2));
  append(stamp(9, "other"));
  assert.deepEqual(seqs(), [0, 1, 3, 9]);
  await settle(2, GAP);
  assert.deepEqual(seqs(), [0, 1, 3, 9, 1, 2, 3]);
});

Deno.test("AppendRetries retries a gap whose missing append has succeeded meanwhile", async () => {
  const { append, settle, seqs, results } = await givenPending();
  for (const seq of [1, 2, 5]) append(stamp(seq));
  await settle(0, OK);
  await settle(1, { refused: "producer_gap", expectedSeq: 1 });
  await settle(2, { refused: "producer_gap", expectedSeq: 1 });
  assert.deepEqual(seqs(), [1, 2, 5, 2, 5]);
  const real = { refused: "producer_gap", expectedSeq: 3 } as const;
  await settle(3, OK);
  await settle(4, real);
  assert.deepEqual(results, [OK, OK, real]);
});

Deno.test("AppendRetries reports a gap that no earlier request will fill", async () => {
  for (const [order, attempt] of [[[5, 3], 0], [[5, 3], 1], [[3, 3], 1]] as const) {
    const { append, settle, results } = await givenPending();
    for (const seq of order) append(stamp(seq));
    await settle(attempt, GAP);
    assert.deepEqual(results, [GAP]);
  }
});

Deno.test("AppendRetries briefly waits for the start of an epoch, unless a recovery has lost it", async () => {
  const start = { refused: "producer_epoch_start" } as const,
    lost = { ...start, recovered: true } as const;
  const rows = [
    [[start, OK], OK],
    [[UNKNOWN, start, OK], OK],
    [[start], start],
    [[lost, OK], lost],
  ] as const;
  for (const [results, expected] of rows) {
    const { clock, append } = given(results);
    assert.deepEqual(await clock.until(append(1), 4_000), expected);
  }
});

Deno.test("AppendRetries only says that an append wasn't applied if it was never sent", async () => {
  const { clock, append } = given([UNKNOWN, OK], { unavailable: "no_leader" });
  assert.deepEqual(await clock.until(Promise.all([append(0), append(1)])), [UNKNOWN, {
    unavailable: "no_leader",
  }]);
  const closing = await givenPending();
  closing.append(stamp(0));
  closing.retries.close();
  await closing.settle(0, UNKNOWN);
  assert.deepEqual([closing.results, closing.seqs()], [[UNKNOWN], [0]]);
});
