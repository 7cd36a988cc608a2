/** Aggregates and offsets with what only this client has. See also the contract. */

import assert from "node:assert/strict";
import { type Stream, Ursula } from "../../client/mod.ts";
import { sharedServer } from "./server.ts";

const ursula = new Ursula((await sharedServer()).url);

async function created(...messages: number[]): Promise<Stream<number>> {
  const stream = ursula.stream<number>(`bank/${crypto.randomUUID()}`);
  await stream.create({ messages });
  return stream;
}

Deno.test("load() leaves the initial state as it is, at any depth", async () => {
  const stream = await created(1, 2);
  const empty = () => ({ all: new Set<number>(), byName: new Map([["kim", [0]]]), none: null });
  const initial = empty();
  const { state } = await stream.load((state, amount) => {
    state.all.add(amount);
    state.byName.get("kim")?.push(amount);
    return state;
  }, initial);
  const byName = new Map([["kim", [0, 1, 2]]]);
  assert.deepEqual([state, initial], [{ all: new Set([1, 2]), byName, none: null }, empty()]);
});

Deno.test("load() passes an instance of a class to the reducer unchanged", async () => {
  class Balance {
    constructor(readonly cents: number) {}
    plus(amount: number): Balance {
      return new Balance(this.cents + amount);
    }
  }
  const { state } = await (await created(1, 2)).load((sum, one) => sum.plus(one), new Balance(0));
  assert.equal(state.cents, 3);
});

Deno.test("load() waits for asynchronous functions, and takes a state that is falsy", async () => {
  const stream = await created(5);
  await stream.saveCheckpoint(0, (await stream.append(-5)).offset);
  await stream.append(2);
  for (const [isAccepted, expected] of [[true, 2], [false, 102]] as const) {
    const accepts = () => Promise.resolve(isAccepted);
    const { state } = await stream.load((sum, one) => Promise.resolve(sum + one), 100, { accepts });
    assert.equal(state, expected);
  }
});

Deno.test("the offset of each message stays with its stream", async () => {
  const sources: ((stream: Stream<number>) => Promise<string | undefined>)[] = [
    async (stream) => (await stream.appendBatch([1, 2]))[0]?.offset,
    async (stream) => (await stream.appendBatch([1, 2], { seq: "a" }))[0]?.offset,
    async (stream) => {
      await ursula.stream(stream.name).appendBatch([1, 2]);
      const [batch] = await Array.fromAsync(stream.open({ live: false, times: true }).batches());
      return batch?.offsets?.[1];
    },
  ];
  for (const source of sources) {
    const stream = await created(), offset = await source(stream) ?? "";
    await stream.delete();
    await stream.create({ messages: [3, 4] });
    assert.equal(await stream.publishSnapshot(1, offset), false);
  }
});

Deno.test("an incarnation without a condition only concerns its own append", async () => {
  const stream = await created(), other = { incarnation: "other" };
  const writes = [
    stream.append(1),
    stream.append(2, other),
    stream.append(3),
    stream.appendBatch([4], other),
  ];
  const codes = await Promise.all(writes.map((one) => one.then(() => "", ({ code }) => code)));
  assert.deepEqual(codes, ["", "incarnation_mismatch", "", "incarnation_mismatch"]);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), [1, 3]);
});
