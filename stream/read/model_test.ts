import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import { bodyOf } from "../codec/codec.ts";
import type { Command, CreateStream } from "../commands.ts";
import { countBack, type LastMessages } from "./last.ts";
import { copySlices } from "../hot/log.ts";
import { endsWithin, timesWithin } from "./messages.ts";
import type { Outcome } from "../outcomes.ts";
import { decodeTimes, type TimeRuns } from "../cold/packed.ts";
import type { ColdPiece, Count, ReadFrom } from "./read_plan.ts";
import { coldStep, takeColdStep } from "../testing/cold_steps_test.ts";
import { history } from "../testing/history_test.ts";
import { Script } from "../testing/script_test.ts";
import { olderThan, seekIn, type Since } from "./times.ts";

/** A simple model of a stream: all data, the ends of messages, and when they were appended. */
interface Plain {
  bytes: number[];
  boundaries: number[];
  times: number[];
  json: boolean;
}

/** Applies a successful command to the model. */
function follow(
  streams: Map<string, Plain>,
  command: Command,
  outcome: Outcome,
  { stampMs, state }: Script,
): void {
  // Earlier versions don't store times.
  const timeMs = state.commandVersion < 6 ? 0 : stampMs;
  if (command.type === "create" && "ok" in outcome && outcome.ok === "created") {
    const plain = beginning(streams, command, outcome.facts.json);
    streams.set(command.key, plain);
    add(plain, command, timeMs);
    assert.equal(outcome.facts.tail, plain.bytes.length);
  } else if (command.type === "append" && "ok" in outcome && outcome.ok === "appended") {
    const plain = streams.get(command.key);
    assert.ok(plain !== undefined);
    add(plain, command, timeMs);
    assert.equal(outcome.facts.tail, plain.bytes.length);
  }
}

function beginning(streams: Map<string, Plain>, command: CreateStream, json: boolean): Plain {
  const { fork } = command;
  if (fork === undefined) return { bytes: [], boundaries: [0], times: [], json };
  const source = streams.get(fork.source);
  assert.ok(source !== undefined);
  const anchor = fork.offset ?? source.bytes.length;
  const behind = source.boundaries.filter((boundary) => boundary > anchor);
  const end = fork.subOffset === 0
    ? anchor
    : json
    ? behind[fork.subOffset - 1]
    : anchor + fork.subOffset;
  assert.ok(end !== undefined && (fork.subOffset === 0 || json || end <= (behind[0] ?? -1)));
  const boundaries = source.boundaries.filter((boundary) => boundary < end);
  const times = source.times.slice(0, boundaries.length);
  return { bytes: source.bytes.slice(0, end), boundaries: [...boundaries, end], times, json };
}

function add(plain: Plain, command: Command, timeMs: number): void {
  const body = bodyOf(command);
  if (body === undefined) return;
  const bytes = copySlices([body.data]);
  let end = plain.bytes.length;
  plain.bytes.push(...bytes);
  for (const length of body.lengths ?? [bytes.length]) {
    plain.boundaries.push(end += length);
    plain.times.push(timeMs);
  }
}

/** Returns where a read of `max` bytes from `from` should end. */
function expectedNext({ bytes, boundaries }: Plain, from: number, max: number): number {
  if (bytes.length - from <= max) return Math.max(from, bytes.length);
  const within = boundaries.filter((boundary) => boundary > from && boundary <= from + max);
  const last = within[within.length - 1];
  return last ?? boundaries.find((boundary) => boundary > from) ?? bytes.length;
}

function check(script: Script, key: string, plain: Plain, from: number, max: number): void {
  const planned = script.state.read(key, from, max);
  const plan = "slices" in planned ? script.store.settle(planned) : planned;
  const facts = script.state.find(key);
  assert.ok("earliest" in facts);
  if (from < facts.earliest) {
    assert.ok("refused" in plan && plan.refused === "offset_trimmed");
    return;
  }
  const snapshot = script.state.snapshot(key);
  assert.equal(snapshot?.offset ?? 0, facts.earliest);
  if (snapshot !== undefined) assert.ok(script.store.payloads.has(snapshot.number));
  if (plain.json && from < plain.bytes.length && !plain.boundaries.includes(from)) {
    assert.ok("refused" in plan && plan.refused === "offset_not_boundary");
    return;
  }
  assert.ok("slices" in plan);
  const next = expectedNext(plain, from, max);
  assert.equal(plan.from, from);
  assert.equal(plan.next, next);
  assert.equal(plan.upToDate, next >= plain.bytes.length);
  assert.deepEqual([...script.store.read(plan)], plain.bytes.slice(from, next));
}

function checkMessages(script: Script, key: string, plain: Plain, from: number, max: number): void {
  const plan = script.state.readMessages(key, from, from + max);
  const facts = script.state.find(key);
  assert.ok("earliest" in facts);
  if (from < facts.earliest) {
    assert.ok("refused" in plan && plan.refused === "offset_trimmed");
    return;
  }
  assert.ok("pieces" in plan);
  const end = Math.max(from, Math.min(from + max, plain.bytes.length));
  assert.deepEqual([plan.from, plan.to], [from, end]);
  const bytes: number[] = [], ends: number[] = [], times: number[] = [];
  let at = from;
  for (const piece of plan.pieces) {
    assert.equal(piece.from, at, "a gap");
    const found = "cold" in piece ? endsWithin(piece, script.store.ends(piece.cold)) : piece.ends;
    const timed = "cold" in piece
      ? timesWithin(piece, script.store.ends(piece.cold), runsOf(script, piece.cold))
      : piece.times;
    for (let i = 0; i < timed.length; i += 2) {
      while (times.length < at - from + (timed[i] ?? 0)) times.push(timed[i + 1] ?? NaN);
    }
    for (const within of found) ends.push(at + within);
    if ("cold" in piece) bytes.push(...script.store.part(piece.cold, piece.from, piece.to));
    else bytes.push(...copySlices(piece.slices));
    at = piece.to;
  }
  assert.equal(at, end);
  assert.deepEqual(bytes, plain.bytes.slice(from, end));
  assert.deepEqual(ends, plain.boundaries.filter((boundary) => boundary > from && boundary <= end));
  const timeAt = (position: number) => {
    return plain.times[plain.boundaries.findIndex((boundary) => boundary > position) - 1];
  };
  assert.deepEqual(times, bytes.map((_, i) => timeAt(from + i)));
}

/** Returns where the newest `last.messages` messages before `end` should start. */
function expectedFirst({ boundaries }: Plain, earliest: number, end: number, last: LastMessages) {
  const { messages, bytesMax = Infinity } = last;
  const starts = boundaries.filter((start) => start >= earliest && start < end).reverse();
  const fitting = starts.slice(0, messages).filter((start, i) =>
    i === 0 || end - start <= bytesMax
  );
  return fitting.at(-1) ?? end;
}

function readLast(script: Script, key: string, until: ReadFrom, last: LastMessages) {
  let counted: Count | undefined;
  for (let left = 40;; left--) {
    assert.ok(left > 0, "a count makes progress");
    const plan = script.state.readLast(key, until, 1 << 22, { ...last, counted });
    if (!("cold" in plan) || plan.cold?.count === undefined) {
      return "slices" in plan ? script.store.settle(plan) : plan;
    }
    const { count } = plan.cold;
    assert.ok(count.ranges.length > 0);
    const found = countBack(count, count.ranges.map((range) => script.store.ends(range)));
    if (typeof found === "string") return { refused: found };
    counted = found;
  }
}

function checkLast(script: Script, key: string, plain: Plain, until: number, messages: number) {
  const facts = script.state.find(key);
  assert.ok("earliest" in facts);
  const { earliest } = facts;
  const end = Math.min(until, plain.bytes.length);
  for (const bytesMax of [undefined, messages, 5]) {
    const last = { messages, bytesMax };
    const plan = readLast(script, key, until, last);
    if (end < earliest) {
      assert.ok("refused" in plan && plan.refused === "offset_trimmed");
      continue;
    }
    if (plain.json && !plain.boundaries.includes(end)) {
      assert.ok("refused" in plan && plan.refused === "offset_not_boundary");
      continue;
    }
    assert.ok("slices" in plan);
    const from = expectedFirst(plain, earliest, end, last);
    assert.deepEqual([plan.from, plan.next], [from, end], JSON.stringify(last));
    assert.deepEqual([...script.store.read(plan)], plain.bytes.slice(from, end));
  }
  const all = plain.bytes.length;
  const from = expectedFirst(plain, earliest, all, { messages });
  const live = readLast(script, key, "now", { messages, goesOn: true });
  assert.ok("slices" in live);
  assert.deepEqual([live.from, live.next, live.upToDate], [from, all, true]);
}

/** Returns when the messages of a range were appended. */
function runsOf({ store }: Script, piece: ColdPiece): TimeRuns {
  const row = store.bytes(piece, piece.at, piece.rowBytes);
  return decodeTimes(row, store.ends(piece).length, piece.firstMs);
}

/** Reads from a time on, with the times in objects if they are needed. */
function readSince(script: Script, key: string, ms: number) {
  let sought: Since["sought"];
  for (let left = 40;; left--) {
    assert.ok(left > 0, "a search makes progress");
    const plan = script.state.readSince(key, { ms, sought }, 5);
    if (!("cold" in plan) || plan.cold?.seek === undefined) {
      return "slices" in plan ? script.store.settle(plan) : plan;
    }
    const { seek, seek: { piece } } = plan.cold;
    sought = seekIn(seek, plan.facts.incarnation, script.store.ends(piece), runsOf(script, piece));
  }
}

function checkSince(script: Script, key: string, { boundaries, times }: Plain, agoMs: number) {
  const facts = script.state.find(key);
  assert.ok("earliest" in facts);
  const ms = script.stampMs - agoMs;
  const first = times.findIndex((timeMs) => timeMs >= ms);
  const from = Math.max(facts.earliest, boundaries.at(first) ?? 0);
  const plan = readSince(script, key, ms);
  assert.ok("slices" in plan);
  assert.equal(plan.from, from);
  const stream = script.state.streams.get(key);
  assert.ok(stream !== undefined);
  const older = olderThan(stream, ms);
  assert.ok(older <= from && (older === 0 || boundaries.includes(older)), `${older}, not ${from}`);
  // A fork can end within a range whose other messages are newer.
  const isExact = stream.log?.origin === undefined && facts.earliest === 0;
  if (isExact && from > (stream.log?.start ?? 0)) assert.equal(older, from);
}

Deno.test("GroupState.read() matches a simple model for any history", async () => {
  const reads = fc.array(fc.tuple(fc.nat(40), fc.nat(12)), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.property(history(), reads, (steps, asked) => {
      const script = new Script();
      const streams = new Map<string, Plain>();
      for (const { waitMs, command } of steps) {
        script.stampMs += waitMs;
        follow(streams, command, script.apply(command), script);
        for (const [key, plain] of streams) {
          if (!("contentType" in script.state.find(key))) {
            streams.delete(key);
            continue;
          }
          for (const [from, max] of asked) check(script, key, plain, from, max);
        }
      }
    }),
    { numRuns: isLong ? 300 : 100 },
  );
});

Deno.test("all reads match a simple model with any flushes, repacks and upgrades", async () => {
  const reads = fc.array(fc.tuple(fc.nat(40), fc.nat(12)), { minLength: 1, maxLength: 6 });
  const colds = fc.array(coldStep(), { minLength: 20, maxLength: 64, size: "max" });
  const reloads = fc.uniqueArray(fc.nat(60), { maxLength: 3 });
  const property = fc.property(
    history(),
    colds,
    reloads,
    reads,
    fc.nat(20),
    async (steps, cold, reloaded, asked, upgraded) => {
      const script = new Script();
      const streams = new Map<string, Plain>();
      for (const [i, { waitMs, command }] of steps.entries()) {
        script.stampMs += waitMs;
        follow(streams, command, script.apply(command), script);
        if (i === upgraded) {
          script.commit({ type: "use_version", version: 7 }, script.between());
        }
        takeColdStep(script, cold[i % cold.length] ?? { does: "nothing" });
        if (reloaded.includes(i)) await script.reload();
        for (const [key, plain] of streams) {
          if (!("contentType" in script.state.find(key))) {
            streams.delete(key);
            continue;
          }
          for (const [from, max] of asked) {
            check(script, key, plain, from, max);
            checkMessages(script, key, plain, from, max);
            checkLast(script, key, plain, from, max + 1);
            checkSince(script, key, plain, 200 * from);
          }
        }
      }
    },
  );
  await fc.assert(property, { numRuns: isLong ? 1000 : 30 });
});
