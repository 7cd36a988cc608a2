import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import type { ColdRange } from "../cold/ranges.ts";
import type { Command } from "../commands.ts";
import { GAP_BYTES as G, offsetAt } from "../gaps.ts";
import { copySlices, newSlab, sliceOf } from "../hot/log.ts";
import type { Outcome, StreamFacts } from "../outcomes.ts";
import { GroupState } from "../state.ts";
import { Recoveries } from "./recoveries.ts";

/** Applies commands to a state. */
class Life {
  public state: GroupState;

  constructor(state: GroupState) {
    this.state = state;
  }

  apply(command: Command): Outcome {
    return this.state.apply(command, this.state.index + 1, 1000);
  }

  append(
    key: string,
    text: string,
    { lengths, ...more }: Partial<Command> & { readonly lengths?: readonly number[] } = {},
  ): Outcome {
    const data = sliceOf(new TextEncoder().encode(text));
    const body = text === "" ? undefined : { data, lengths };
    const fields = { type: "append", key, contentType: "text/plain", body, closed: false };
    return this.apply({ ...fields, ...more } as Command);
  }

  create(key: string, more: Partial<Command> = {}): Outcome {
    const fields = { type: "create", key, contentType: "text/plain", closed: false };
    return this.apply({ ...fields, ...more } as Command);
  }

  async recovered(formation: string): Promise<Life> {
    const { state } = this;
    return new Life(await recover([...state.export()], state.formation, formation));
  }

  facts(key: string): StreamFacts {
    const found = this.state.find(key);
    assert.ok("incarnation" in found);
    return found;
  }

  /** Returns the offset at the end of a stream. */
  tail(key: string): number {
    const { gaps, tail } = this.facts(key);
    return offsetAt(gaps, tail);
  }

  /** Returns all text after an offset. */
  read(key: string, offset: number): string {
    const plan = this.state.read(key, offset, 1000, undefined, undefined, true);
    assert.ok("slices" in plan, JSON.stringify(plan));
    return new TextDecoder().decode(copySlices(plan.slices));
  }
}

function recover(
  pieces: readonly Uint8Array[],
  recoveredFrom: string | undefined,
  formation: string,
  others: readonly string[] = [],
): Promise<GroupState> {
  const otherRecoveries = { numbers: new Map(others.map((id) => [id, undefined])), chance: 0 };
  const options = { group: 3, formation, recoveredFrom, otherRecoveries, allocate: newSlab };
  return GroupState.import(pieces, options);
}

function begin(): Life {
  const life = new Life(new GroupState({ group: 3, formation: "old" }));
  life.apply({ type: "set_bucket", bucket: "demo", phase: "open", version: 1 });
  return life;
}

Deno.test("a recovered stream keeps its incarnation and its offsets, and continues after a gap", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const { incarnation } = old.facts("demo/a");
  const life = await old.recovered("new");
  assert.equal(life.facts("demo/a").incarnation, incarnation);
  assert.equal(life.state.index, old.state.index);
  assert.equal(life.tail("demo/a"), 5 + G);
  life.append("demo/a", "again");
  assert.equal(life.tail("demo/a"), 10 + G);
  assert.equal(life.read("demo/a", 2), "lloagain");
  // Offsets of lost data mean the end of the gap.
  for (const offset of [5, 9, 5 + G]) assert.equal(life.read("demo/a", offset), "again");
  assert.equal(life.read("demo/a", 7 + G), "ain");
});

Deno.test("a stream that is created after a recovery has an incarnation of the new formation", async () => {
  const old = begin();
  old.create("demo/a");
  const life = await (await old.recovered("newer")).recovered("newest");
  life.create("demo/b");
  life.append("demo/b", "b");
  assert.match(life.facts("demo/a").incarnation, /^old\.3\./);
  assert.match(life.facts("demo/b").incarnation, /^newest\.3\./);
  assert.equal(life.tail("demo/b"), 1 + 2 * G);
  assert.equal(life.facts("demo/a").gaps, life.facts("demo/b").gaps, "no memory for each");
  // Readers of the lost stream start again.
  for (const offset of [0, 70, 70 + G]) assert.equal(life.read("demo/b", offset), "b");
});

Deno.test("a closed stream has no gap after a recovery", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello", { closed: true });
  const life = await old.recovered("new");
  assert.deepEqual(life.facts("demo/a"), old.facts("demo/a"));
});

Deno.test("If-Match fails with an offset of lost data", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const life = await old.recovered("new");
  for (const ifMatch of [5, 6, 4 + G, 6 + G]) {
    const outcome = life.append("demo/a", "x", { ifMatch });
    assert.ok("refused" in outcome && outcome.refused === "offset_mismatch");
  }
  assert.ok("ok" in life.append("demo/a", "x", { ifMatch: 5 + G }));
});

Deno.test("a fork has the offsets of its source, and ends at the requested one", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const made = { fork: { source: "demo/a", offset: 3, subOffset: 0 } };
  old.create("demo/old", made);
  const life = await old.recovered("new");
  life.append("demo/a", "again");
  assert.ok("ok" in life.create("demo/old", made), "the same request finds the same fork");
  const rows = [
    [0, "own"],
    [3, "helown"],
    [5 + G, "helloown"],
    [7 + G, "helloagown"],
    [undefined, "helloagainown"],
  ] as const;
  for (const [i, [offset, text]] of rows.entries()) {
    const key = `demo/${i}`, fork = { source: "demo/a", offset, subOffset: 0 };
    const outcome = life.create(key, { fork });
    assert.ok("ok" in outcome && outcome.ok === "created");
    const asked = offset ?? 10 + G;
    assert.equal(life.tail(key), asked);
    assert.deepEqual(life.create(key, { fork }), { ...outcome, ok: "existed" });
    life.append(key, "own", { ifMatch: asked });
    assert.deepEqual([life.read(key, 0), life.read(key, asked)], [text, "own"]);
  }
  // The end of the source in the old cluster, and a lost offset.
  for (const offset of [5, 8]) {
    life.create("demo/f", { fork: { source: "demo/a", offset, subOffset: 0 } });
    assert.equal(life.tail("demo/f"), 5 + G);
    life.apply({ type: "delete", key: "demo/f" });
  }
});

Deno.test("a snapshot can be published at offsets before and after a gap", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const life = await old.recovered("new");
  life.append("demo/a", "again");
  for (const [offset, position] of [[5, 5], [10 + G, 10]] as const) {
    const object = { number: life.state.cold.nextNumber, term: 1, length: 3 };
    const command = { key: "demo/a", offset, contentType: "text/plain", object, digest: "d" };
    const outcome = life.apply({ type: "publish", ...command });
    assert.ok("ok" in outcome && outcome.ok === "published");
    assert.equal(life.state.snapshot("demo/a")?.offset, position);
    assert.equal(life.facts("demo/a").earliest, position);
  }
});

Deno.test("a checkpoint is refused at an offset that a recovery has lost", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const life = await old.recovered("new");
  life.append("demo/a", "again");
  const object = { number: life.state.cold.nextNumber, term: 1, length: 3 };
  const fields = { key: "demo/a", contentType: "text/plain", object, digest: "d" };
  const save = (offset: number) => life.apply({ type: "checkpoint", ...fields, offset });
  assert.partialDeepStrictEqual(save(8), { refused: "snapshot_beyond_tail" });
  assert.partialDeepStrictEqual(save(10 + G), { ok: "published" });
  assert.equal(life.state.checkpoint("demo/a")?.offset, 10);
});

Deno.test("proofs for offsets after a gap use the right position in the object", async () => {
  const old = begin();
  const contentType = "application/json";
  const append = (life: Life) => life.append("demo/j", "1,2,", { contentType, lengths: [2, 2] });
  old.create("demo/j", { contentType });
  append(old);
  const life = await old.recovered("new");
  append(life);
  const { cold } = life.state;
  const { ranges, length } = cold.planFlush({ maxBytes: 99, rangeBytes: 99 });
  life.apply({ type: "flush", object: { number: 1, term: 1, length }, ranges });
  // All messages have two bytes.
  const ends = ({ from, to }: ColdRange) =>
    Uint32Array.from({ length: (to - from) / 2 }, (_, i) => 2 * i + 2);
  const object = { number: 2, term: 1, length: 3 };
  for (const [offset, isEnd] of [[5 + G, false], [6 + G, true]] as const) {
    const found = cold.proveBoundary("demo/j", offset, ends);
    assert.ok(found !== undefined && "incarnation" in found === isEnd);
    const fork = { source: "demo/j", offset, subOffset: 0 };
    const proof = cold.proveFork(fork, ends);
    assert.ok(proof !== undefined && "incarnation" in proof === isEnd);
    if (!("incarnation" in proof)) continue;
    const forked = life.create("demo/f", { contentType, fork: { ...fork, proof } });
    assert.ok("ok" in forked && forked.ok === "created" && forked.facts.tail === 6);
    const publication = { key: "demo/j", offset, contentType, object, digest: "d" };
    assert.deepEqual(life.apply({ type: "publish", ...publication }), { ok: "unproven" });
    const { incarnation: provenIn } = proof;
    const published = life.apply({ type: "publish", ...publication, provenIn });
    assert.ok("ok" in published && published.ok === "published" && published.facts.earliest === 6);
  }
});

Deno.test("an export of a recovered state has its own version, and can be imported", async () => {
  const old = begin();
  for (const key of ["demo/a", "demo/b", "demo/c"]) old.create(key);
  old.append("demo/a", "hello");
  old.append("demo/b", "", { closed: true });
  const life = await old.recovered("new");
  life.create("demo/d");
  life.create("demo/e", { fork: { source: "demo/a", offset: 2, subOffset: 0 } });
  const pieces = [...life.state.export()];
  assert.equal(pieces[0]?.[5 + 15], 4);
  const copy = new Life(await recover(pieces, undefined, "new"));
  assert.equal(copy.state.stateHash(), life.state.stateHash());
  for (const key of life.state.streams.keys()) assert.deepEqual(copy.facts(key), life.facts(key));
  assert.notEqual(copy.state.stateHash(), (await old.recovered("new")).state.stateHash());
  for (const each of [life, copy]) each.create("demo/x");
  assert.deepEqual(copy.facts("demo/x"), life.facts("demo/x"));
});

Deno.test("import() only recovers a group from the given formation, and into a new one", async () => {
  const old = begin();
  const pieces = [...old.state.export()];
  await assert.rejects(recover(pieces, "else", "new"), /formation old, not .* formation else/);
  await assert.rejects(recover(pieces, "old", "old"), /needs a new formation/);
  await assert.rejects(recover(pieces, undefined, "new"), /formation old, not .* formation new/);
});

Deno.test("clusters that are recovered from the same backup have different offsets", async () => {
  const old = begin();
  old.create("demo/a");
  old.append("demo/a", "hello");
  const pieces = [...old.state.export()];
  const first = new Life(await recover(pieces, "old", "first", ["old"]));
  const second = new Life(await recover(pieces, "old", "second", ["first", "old"]));
  assert.deepEqual([first.tail("demo/a"), second.tail("demo/a")], [5 + G, 5 + 2 * G]);
  first.append("demo/a", " lost");
  second.append("demo/a", " again");
  assert.equal(second.read("demo/a", first.tail("demo/a")), " again");
  const third = await recover([...second.state.export()], "second", "third", ["old", "first"]);
  assert.ok(third.recoveries.number > second.state.recoveries.number);
});

Deno.test("an empty group is recovered at index 1", async () => {
  const empty = new Life(new GroupState({ group: 3, formation: "old" }));
  const life = await empty.recovered("new");
  assert.equal(life.state.index, 1);
  assert.equal((await life.recovered("newer")).state.index, 1);
});

/** A unique value for each byte that is written. */
type Written = number;

interface Told {
  readonly key: string;
  readonly offset: number;
  /** The data before the offset when the server returned it. */
  readonly before: readonly Written[];
}

/** Forks and their sources. Clients create lost forks again with the same request. */
const FORKS: Record<string, string> = {
  "demo/f": "demo/a",
  "demo/g": "demo/f",
  "demo/h": "demo/b",
};
const KEYS = ["demo/a", "demo/b", ...Object.keys(FORKS)];

const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      does: fc.constant("append"),
      key: fc.constantFrom(...KEYS),
      at: fc.nat(4),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      does: fc.constant("create"),
      key: fc.constantFrom(...KEYS),
      at: fc.nat(99),
    }),
  },
  fc.record({
    does: fc.constantFrom("close", "publish"),
    key: fc.constantFrom(...KEYS),
    at: fc.nat(99),
  }),
  {
    weight: 2,
    arbitrary: fc.record({
      does: fc.constantFrom("backup", "recover"),
      key: fc.constant(""),
      at: fc.constant(0),
    }),
  },
);

Deno.test("an offset always means the same data, whatever is written, forked, trimmed or lost", async () => {
  const property = fc.property(
    fc.array(step, { minLength: 5, maxLength: 60, size: "max" }),
    async (steps) => {
      let life = begin();
      let written = new Map<string, Written[]>();
      const told: Told[] = [];
      const askedOffsets = new Map<string, number | undefined>();
      const formations = ["old"];
      let bytes = 0;
      const copyOf = (all: Map<string, Written[]>) =>
        new Map(Array.from(all, ([key, ids]) => [key, [...ids]]));
      const takeBackup = () => ({
        pieces: [...life.state.export()],
        formation: life.state.formation,
        written: copyOf(written),
      });
      let backup = takeBackup();
      for (const { does, key, at } of steps) {
        const all = written.get(key);
        if (does === "backup") backup = takeBackup();
        else if (does === "recover") {
          const { pieces, formation } = backup;
          const next = `f${formations.length}`;
          life = new Life(await recover(pieces, formation, next, formations));
          formations.push(next);
          written = copyOf(backup.written);
        } else if (does === "create" && all === undefined) {
          const source = FORKS[key];
          const inherited = written.get(source ?? "");
          if (source !== undefined && inherited === undefined) continue;
          const known = told.filter((one) => one.key === source);
          if (!askedOffsets.has(key)) askedOffsets.set(key, known[at % known.length]?.offset);
          const offset = askedOffsets.get(key);
          const outcome = life.create(
            key,
            { fork: source && { source, offset, subOffset: 0 } } as Partial<Command>,
          );
          if (!("ok" in outcome) || outcome.ok !== "created") continue;
          written.set(key, inherited?.slice(0, outcome.facts.tail) ?? []);
        } else if (does === "append" && all !== undefined) {
          const own = Array.from({ length: at + 1 }, () => ++bytes);
          const text = String.fromCharCode(...own.map((byte) => 33 + byte % 90));
          if ("ok" in life.append(key, text)) all.push(...own);
        } else if (does === "close") {
          life.append(key, "", { closed: true });
        } else if (does === "publish" && all !== undefined) {
          const object = { number: life.state.cold.nextNumber, term: 1, length: 3 };
          const known = told.filter((one) => one.key === key);
          const offset = known[at % known.length]?.offset ?? 0;
          life.apply({
            type: "publish",
            key,
            offset,
            contentType: "t",
            object,
            digest: `${bytes}`,
          });
        }
        for (const [key, all] of written) {
          const { gaps, tail, earliest } = life.facts(key);
          assert.equal(tail, all.length);
          for (const one of told) {
            if (one.key !== key) continue;
            let same = 0;
            while (same < one.before.length && one.before[same] === all[same]) same++;
            // The read continues at the end of the known data, or where it was lost.
            const plan = life.state.read(key, one.offset, 1000, undefined, undefined, true);
            if (same < earliest) assert.ok("refused" in plan && plan.refused === "offset_trimmed");
            else assert.ok("from" in plan && plan.from === same, `${one.offset} in ${gaps}`);
            if (one.offset === offsetAt(gaps, tail)) assert.deepEqual(one.before, all);
          }
          for (let position = 0; position <= tail; position++) {
            const offset = offsetAt(gaps, position);
            const isKnown = told.some((one) => one.key === key && one.offset === offset);
            if (!isKnown) told.push({ key, offset, before: all.slice(0, position) });
          }
        }
      }
    },
  );
  await fc.assert(property, { numRuns: isLong ? 300 : 100 });
});

Deno.test("recoveries of one backup rarely get the same number, and a chain of them is at least 512 long", () => {
  const next = (recoveries: Recoveries, chance: number): number => {
    recoveries.begin(`f${recoveries.all.length}`, 1, { numbers: new Map(), chance });
    return recoveries.number;
  };
  const chances = Array.from({ length: 10_000 }, (_, n) => n / 10_000);
  assert.equal(new Set(chances.map((chance) => next(new Recoveries(0, "new"), chance))).size, 896);
  const chain = new Recoveries(0, "new");
  for (let count = 0; count < 512; count++) next(chain, 0.999_999);
  assert.throws(() => chances.forEach((chance) => next(chain, chance)), /recovered too often/);
});
