import assert from "node:assert/strict";
import { decodeCbor } from "../codec/cbor.ts";
import { newSlab } from "../hot/log.ts";
import {
  FIRST_PRODUCER_IDLE_MS,
  FIRST_PRODUCERS_MAX,
  PRODUCERS_PER_STREAM_MAX,
} from "./producers.ts";
import { GroupState } from "../state.ts";
import { outcomeText, Script, table } from "../testing/script_test.ts";

table(
  "command version 1 ignores producer and Stream-Seq of a create",
  `
  put demo/a producer=p/0/0 seq=m body=ab      -> created tail=2
  post demo/a producer=p/0/0 body=ab           -> appended tail=4 producer=0/0
  put demo/a producer=p/0/7                    -> existed tail=4
  put demo/b producer=p/0/7 body=ab            -> created tail=2
  post demo/b seq=a body=c                     -> appended tail=3
  `,
);

table(
  "applyCreate() handles the producer like an append",
  `
  use 2                                        -> done
  put demo/a producer=p/0/0 body=first         -> created tail=5 producer=0/0
  post demo/a producer=p/0/0 body=first        -> repeated tail=5 producer=0/0
  post demo/a producer=p/0/1 body=,next        -> appended tail=10 producer=0/1
  put demo/a producer=p/0/0 body=first         -> existed tail=10 producer=0/1
  read demo/a start                            -> 0..10 "first,next" up-to-date

  # An epoch must start with 0.
  put demo/b producer=p/0/1 body=x             -> refused producer_gap expected=0
  find demo/b                                  -> refused stream_not_found
  put demo/b producer=p/4/0 body=x             -> created tail=1 producer=4/0
  post demo/b producer=p/3/0 body=y            -> refused producer_epoch_stale tail=1 epoch=4

  # The request that has closed the stream can be repeated.
  put demo/c closed producer=p/0/0 body=all    -> created tail=3 closed producer=0/0
  put demo/c closed producer=p/0/0 body=all    -> existed tail=3 closed producer=0/0
  post demo/c close producer=p/0/0 body=all    -> repeated tail=3 closed producer=0/0
  post demo/c close producer=p/0/1 body=all    -> refused stream_closed tail=3 closed
  put demo/c closed producer=q/0/0             -> existed tail=3 closed

  # A fork doesn't inherit producers.
  put demo/d from=demo/a producer=p/0/0 body=! -> created tail=11 producer=0/0
  post demo/d producer=p/0/1 body=!            -> appended tail=12 producer=0/1
  post demo/a producer=p/0/2 body=?            -> appended tail=11 producer=0/2
  `,
);

table(
  "applyCreate() on an existing stream doesn't accept the producer's number for ignored data",
  `
  use 2
  put demo/a                                   -> created tail=0
  put demo/a producer=p/0/0 body=x             -> existed tail=0
  post demo/a producer=p/0/1 body=y            -> refused producer_gap tail=0 expected=0
  post demo/a producer=p/0/0 body=x            -> appended tail=1 producer=0/0
  put demo/a producer=p/0/5                    -> refused producer_gap tail=1 epoch=0 expected=1
  put demo/a producer=p/0/1                    -> existed tail=1 producer=0/1
  put demo/a producer=p/0/1                    -> existed tail=1 producer=0/1
  post demo/a producer=p/0/2 body=y            -> appended tail=2 producer=0/2
  put demo/a type=json producer=p/0/3          -> refused stream_exists tail=2
  put demo/a producer=q/0/0                    -> existed tail=2 producer=0/0
  post demo/a producer=q/0/1 body=z            -> appended tail=3 producer=0/1
  `,
);

table(
  "applyCreate() sets the first Stream-Seq",
  `
  use 2
  put demo/a seq=m body=x                      -> created tail=1
  post demo/a seq=m body=y                     -> refused stream_seq_conflict tail=1 last=m
  post demo/a seq=n body=y                     -> appended tail=2
  # A repeated create appends nothing, so there is no order to check.
  put demo/a seq=m body=x                      -> existed tail=2
  `,
);

/** Appends one byte for each of `count` producers, with `apply()`. */
function appendAs(state: GroupState, from: number, count: number, stampMs = state.stampMs): void {
  for (let i = from; i < from + count; i++) {
    const producer = { id: `p${i}`, epoch: 0, seq: 0 };
    const outcome = state.apply(
      { type: "append", key: "demo/a", closed: false, producer },
      state.index + 1,
      stampMs,
    );
    assert.ok("ok" in outcome && outcome.ok === "appended", outcomeText(outcome));
  }
}

Deno.test("applyAppend() accepts new producers and removes the one that is idle longest", () => {
  const script = new Script();
  script.run("set demo open 2\nuse 2\nput demo/a");
  const { state } = script;
  appendAs(state, 0, PRODUCERS_PER_STREAM_MAX);
  const full = state.producerBytes;
  script.index = state.index;
  script.run(`
    post demo/a producer=p0/0/1 body=x                  -> appended tail=1 producer=0/1
    post demo/a producer=new/0/0 body=x                 -> appended tail=2 producer=0/0
    post demo/a producer=p1/0/1 body=x                  -> refused producer_gap tail=2 expected=0
    post demo/a producer=p2/0/0 body=x                  -> repeated tail=2 producer=0/0
    post demo/a producer=p0/0/1 body=x                  -> repeated tail=2 producer=0/1
    # A repeated request doesn't count as use, so p2 is removed next.
    post demo/a producer=p1/0/0 body=x                  -> appended tail=3 producer=0/0
    post demo/a producer=p2/0/1 body=x                  -> refused producer_gap tail=3 expected=0
  `);
  assert.ok(Math.abs(state.producerBytes - full) < 10, "memory grows with a full table");
  script.finish(["demo/a"]);
});

Deno.test("producers of command version 1 are sorted by their last use in version 2", async () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a");
  appendAs(script.state, 0, FIRST_PRODUCERS_MAX - 1);
  script.index = script.state.index;
  script.run(`
    now 1
    post demo/a producer=last/0/0 body=x     -> appended tail=1 producer=0/0
    post demo/a producer=p0/0/1 body=x       -> appended tail=2 producer=0/1
    post demo/a producer=new/0/0 body=x      -> refused producer_limit tail=2
    use 2                                    -> done
    post demo/a producer=new/0/0 body=x      -> appended tail=3 producer=0/0
    use 1                                    -> done
    post demo/a producer=new2/0/0 body=x     -> appended tail=4 producer=0/0
  `);
  await script.reload();
  appendAs(script.state, 10_000, PRODUCERS_PER_STREAM_MAX - FIRST_PRODUCERS_MAX - 2);
  script.index = script.state.index;
  script.run(`
    post demo/a producer=one-more/0/0 body=x -> appended tail=5 producer=0/0
    # In the order of first use, this would have been p0.
    post demo/a producer=p1/0/1 body=x       -> refused producer_gap tail=5 expected=0
    post demo/a producer=p0/0/2 body=x       -> appended tail=6 producer=0/2
  `);
  script.finish(["demo/a"]);
});

Deno.test("which producer is replaced depends on the command version at its entry", () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a");
  appendAs(script.state, 0, FIRST_PRODUCERS_MAX);
  script.index = script.state.index;
  script.run(`
    now ${FIRST_PRODUCER_IDLE_MS}
    post demo/a producer=new/0/0 body=x  -> appended tail=1 producer=0/0
    post demo/a producer=p0/0/1 body=x   -> refused producer_gap tail=1 expected=0
    use 2
    post demo/a producer=new2/0/0 body=x -> appended tail=2 producer=0/0
    post demo/a producer=p1/0/1 body=x   -> appended tail=3 producer=0/1
  `);
  script.finish(["demo/a"]);
});

/** Returns the version in the head of an export. */
function layoutOf(state: GroupState): number {
  const [piece] = state.export();
  assert.ok(piece !== undefined);
  const length = new DataView(piece.buffer, piece.byteOffset).getUint32(1);
  return (decodeCbor(piece.subarray(5, 5 + length)) as number[])[2] ?? 0;
}

Deno.test("export() uses the format of earlier releases until command version 2 is used", () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a\npost demo/a producer=p/0/0 body=x");
  assert.equal(layoutOf(script.state), 1);
  script.run("drain -> stored 0 bytes=1");
  assert.equal(layoutOf(script.state), 2);
  script.run("use 2");
  assert.equal(layoutOf(script.state), 3);
});

Deno.test("import() rejects a state with a newer command version", async () => {
  const state = new GroupState({ group: 3, formation: "f" });
  state.apply({ type: "use_version", version: 99 }, 1, 1);
  await assert.rejects(
    GroupState.import(state.export(), { group: 3, formation: "f", allocate: newSlab }),
    /uses command version 99, but this version of Ursula reads 1 to \d+/,
  );
});
