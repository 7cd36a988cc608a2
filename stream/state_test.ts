import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../tests/long.ts";
import { newSlab } from "./hot/log.ts";
import type { Outcome } from "./outcomes.ts";
import { GroupState } from "./state.ts";
import { history, type Step } from "./testing/history_test.ts";
import { Script } from "./testing/script_test.ts";
import type { Slab } from "./types.ts";

const ALL = ["demo/a", "demo/b", "work/c", "demo/j", "work/k"];

/** Returns the results of all queries. */
function results(script: Script): unknown {
  const { state, stampMs } = script;
  return {
    find: ALL.map((key) => state.find(key)),
    read: ALL.map((key) => {
      const plan = state.read(key, "start", 9);
      return "slices" in plan ? { ...plan, slices: undefined } : plan;
    }),
    links: ALL.map((key) => state.linkOf(key)),
    touch: ALL.map((key) => state.touchWanted(key, stampMs + 500)),
    streams: ["demo", "work"].map((bucket) => state.listStreams(bucket, "", undefined, 9)),
    buckets: [state.listBuckets("", undefined, 9), state.bucket("else")],
    pending: [state.pendingIntents(), state.pendingReservations(stampMs), state.pendingUnlinks()],
    due: state.due(stampMs + 1000, 9),
    counts: [state.hotBytes, state.hotFootprint, state.streamCount, state.index, state.stampMs],
    hash: state.stateHash(),
  };
}

function step(script: Script, { waitMs, command }: Step): Outcome {
  script.stampMs += waitMs;
  return script.apply(command);
}

function endAll(script: Script): void {
  // Sources exist as long as their forks, so a chain takes several rounds.
  for (let round = 0; round < ALL.length; round++) {
    for (const key of ALL) script.apply({ type: "delete", key });
  }
  script.finish([]);
}

Deno.test("an imported state behaves like the original, whenever it was exported", async () => {
  const property = fc.property(
    history(),
    fc.nat(60),
    fc.nat(4),
    fc.constantFrom(8, 100, 2000),
    async (steps, cut, pulls, pieceBytes) => {
      const original = new Script();
      const before = steps.slice(0, cut), after = steps.slice(cut);
      for (const each of before) step(original, each);
      original.state.changed.clear();

      // Read the export while the original continues.
      const hash = original.state.stateHash();
      const atCut = results(original);
      const resumed = new Script();
      resumed.index = original.index;
      resumed.stampMs = original.stampMs;
      const exported = original.state.export(pieceBytes);
      const pieces: Uint8Array[] = [];
      const pull = () => {
        const next = exported.next();
        if (!next.done) pieces.push(next.value);
        return !next.done;
      };
      pull();
      const expected: Outcome[] = [];
      for (const each of after) {
        expected.push(step(original, each));
        for (let i = 0; i < pulls; i++) pull();
      }
      while (pull());

      resumed.state = await GroupState.import(pieces, {
        group: 3,
        formation: "f",
        allocate: (bytes) => {
          const slab = newSlab(bytes);
          resumed.slabs.push(slab);
          return slab;
        },
      });
      assert.equal(resumed.state.stateHash(), hash);
      assert.deepEqual(results(resumed), atCut);
      for (const [i, each] of after.entries()) assert.deepEqual(step(resumed, each), expected[i]);
      assert.deepEqual(results(resumed), results(original));
      assert.deepEqual(resumed.state.changed, original.state.changed);
      endAll(original);
      endAll(resumed);
    },
  );
  await fc.assert(property, { numRuns: isLong ? 1000 : 150 });
});

Deno.test("GroupState.apply() changes nothing for rejected or repeated commands", async () => {
  await fc.assert(
    fc.property(history(), (steps) => {
      const script = new Script();
      for (const { waitMs, command } of steps) {
        script.stampMs += waitMs;
        const before = resultsBut(script);
        const outcome = script.apply(command);
        if ("refused" in outcome || outcome.ok === "repeated" || outcome.ok === "moved") {
          assert.deepEqual(resultsBut(script), before);
        }
      }
      endAll(script);
    }),
    { numRuns: 150 },
  );
});

/** Leaves out what every entry changes. */
function resultsBut(script: Script): unknown {
  return { ...(results(script) as object), hash: undefined, counts: undefined };
}

Deno.test("GroupState.export() contains streams that are deleted meanwhile, and can be aborted", async () => {
  for (const finish of [true, false]) {
    const script = new Script();
    script.run("set demo open 2\nput demo/a body=aaaa\nput demo/b json=[1,2,3]\nput demo/c body=c");
    const hash = script.state.stateHash();
    const exported = script.state.export(40);
    const pieces = [exported.next().value as Uint8Array];
    assert.throws(() => script.state.export().next(), /another export is running/);
    script.run(
      "post demo/a body=bb\ndelete demo/a\ndelete demo/b\nput demo/a body=new\ndelete demo/a",
    );
    if (finish) {
      for (const piece of exported) pieces.push(piece);
      const allocate = newSlab;
      const copy = await GroupState.import(pieces, { group: 3, formation: "f", allocate });
      assert.equal(copy.stateHash(), hash);
    } else {
      exported.return();
    }
    script.finish(["demo/c"]);
    script.state.export().return();
  }
});

Deno.test("GroupState.import() has a clear error for damaged input", async () => {
  const script = new Script();
  script.run(`
    set demo open 2
    put demo/a json=[1,2,3] ttl=5
    post demo/a producer=p/0/0 json=[4]
    put demo/f from=demo/a at=0 sub=2
    post demo/a close producer=p/0/1
  `);
  const options = { group: 3, formation: "f", allocate: newSlab };
  const whole = [...script.state.export()][0] as Uint8Array;
  await GroupState.import([whole], options);
  for (let length = 0; length < whole.length; length++) {
    await assert.rejects(GroupState.import([whole.subarray(0, length)], options));
  }
  await assert.rejects(
    GroupState.import([whole], { ...options, group: 4 }),
    /it is from group 3 of formation f, not from group 4/,
  );
  const version = whole.slice();
  version[5 + 15] = 9;
  await assert.rejects(
    GroupState.import([version], options),
    /version 9, but this version of Ursula reads 1/,
  );
});

Deno.test("GroupState.import() keeps the order of unfinished bucket changes", async () => {
  const script = new Script();
  script.run(`
    set one open 2
    set two open 2
    intend two delete
    intend one delete
  `);
  const options = { group: 3, formation: "f", allocate: newSlab };
  const copy = await GroupState.import(script.state.export(), options);
  assert.deepEqual(script.state.pendingIntents().map(({ bucket }) => bucket), ["two", "one"]);
  assert.deepEqual(copy.pendingIntents(), script.state.pendingIntents());
});

Deno.test("GroupState.import() accepts parts that are joined or split in any way", async () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a body=hello\nput demo/b json=[1,2]");
  const whole = [...script.state.export()][0] as Uint8Array;
  const bytes = Array.from(whole, (_, i) => whole.subarray(i, i + 1));
  const state = await GroupState.import(bytes, { group: 3, formation: "f", allocate: newSlab });
  assert.equal(state.stateHash(), script.state.stateHash());
});

Deno.test("GroupState.import() puts appends of any size into slabs of 1 MiB or their own", async () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a type=bytes");
  const sizes = [3, 700_000, 700_000, 3_000_000, 5];
  for (const [i, size] of sizes.entries()) {
    const slab: Slab = { bytes: new Uint8Array(size).fill(65 + i) };
    const data = { slab, start: 0, end: size };
    const contentType = "application/octet-stream";
    script.apply({ type: "append", key: "demo/a", contentType, body: { data }, closed: false });
  }
  const slabs: Slab[] = [];
  let largest = 0;
  const pieces = [];
  for (const piece of script.state.export()) {
    largest = Math.max(largest, piece.length);
    pieces.push(piece);
  }
  assert.ok(largest <= 256 * 1024);
  const state = await GroupState.import(pieces, {
    group: 3,
    formation: "f",
    allocate: (bytes) => {
      const slab = newSlab(bytes);
      slabs.push(slab);
      return slab;
    },
  });
  assert.equal(state.stateHash(), script.state.stateHash());
  assert.deepEqual(slabs.map((slab) => slab.bytes.length), [1 << 20, 1 << 20, 3_000_000]);
});
