import assert from "node:assert/strict";
import type { ReadResult } from "../../group/mod.ts";
import { sharedReads } from "./shared_reads.ts";

const NOT_FOUND: ReadResult = { refused: "stream_not_found" };
const NO_LEADER: ReadResult = { unavailable: "no_leader" };

function given() {
  const reads = sharedReads();
  const asked: PromiseWithResolvers<ReadResult>[] = [];
  const read = (name = "a") =>
    reads.run(name, () => {
      const one = Promise.withResolvers<ReadResult>();
      asked.push(one);
      return one.promise;
    });
  return { asked, read };
}

Deno.test("read() asks once more for all who came while a read was under way", async () => {
  const { asked, read } = given();
  const first = read();
  const more = [read(), read(), read()];
  const other = read("b");
  assert.equal(asked.length, 2, "one of each name");
  asked[0]?.resolve(NOT_FOUND);
  assert.equal(await first, NOT_FOUND);
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(asked.length, 3, "no answer is older than its question");
  const late = read();
  asked[2]?.resolve(NOT_FOUND);
  assert.deepEqual(await Promise.all(more), [NOT_FOUND, NOT_FOUND, NOT_FOUND]);
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(asked.length, 4);
  asked[1]?.resolve(NOT_FOUND);
  asked[3]?.resolve(NOT_FOUND);
  await Promise.all([late, other]);
  void read();
  assert.equal(asked.length, 5, "nobody waits for what is over");
});

Deno.test("read() waits but once for a leader that does not come", async () => {
  const { asked, read } = given();
  const both = [read(), read()];
  asked[0]?.resolve(NO_LEADER);
  assert.deepEqual(await Promise.all(both), [NO_LEADER, NO_LEADER]);
  assert.equal(asked.length, 1);
});
