import assert from "node:assert/strict";
import type { Command } from "../stream/mod.ts";
import { joined } from "../tests/fixtures/bytes.ts";
import { appendOf, createOf, openBucketOf } from "../tests/fixtures/commands.ts";
import { givenGroup } from "../tests/fixtures/group.ts";

/** A group with a few streams, whose exports consist of several pieces. */
function given() {
  const { group, propose, turn } = givenGroup();
  const run = (command: Command) => {
    const results = propose(command);
    while (group.dirty) turn();
    const [answer] = results;
    assert.ok(answer !== undefined && "ok" in answer, JSON.stringify(answer));
  };
  run(openBucketOf("demo"));
  for (const name of "abc") {
    run(createOf(`demo/${name}`));
    run(appendOf(`demo/${name}`, name.repeat(100)));
  }
  return { group, run };
}

Deno.test("a RaftSnapshot contains the state of its mark, whatever is applied while it is read", () => {
  const { group, run } = given();
  const before = joined([...group.snapshot().chunks]);
  const source = group.snapshot();
  run(appendOf("demo/a", "later"));
  const pieces: Uint8Array[] = [];
  for (const piece of source.chunks) {
    pieces.push(piece.slice());
    run(appendOf("demo/c", "later"));
  }
  assert.deepEqual(joined(pieces), before);
  const after = group.snapshot();
  assert.ok(after.mark.index > source.mark.index);
  assert.notDeepEqual(joined([...after.chunks]), before);
});

Deno.test("the next RaftSnapshot can begin once one was read, or given up", async () => {
  const { group } = given();
  for (const end of ["read", "given up"]) {
    const { chunks } = group.snapshot();
    const { underWay } = group.exports;
    assert.ok(underWay);
    for (const _ of chunks) if (end === "given up") break;
    await underWay;
    assert.equal(group.exports.underWay, undefined, end);
  }
});
