import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import { MemoryColdStore, objectKey } from "../../storage/cold/mod.ts";
import { type Command, GroupState, type Outcome } from "../../stream/mod.ts";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { MissingObjects, StoredObjects, TrackedStore } from "./own_store.ts";

const FORMATION = "f0000000";
const keyOf = (group: number, number: number, term = 1, formation = FORMATION) =>
  objectKey({ formation, group, number, term });
const BYTES = [Uint8Array.of(1)];

function given() {
  const inner = new MemoryColdStore();
  const stored = new StoredObjects(FORMATION);
  return { inner, stored, store: new TrackedStore(inner, stored) };
}

Deno.test("StoredObjects knows what was there, what is put, and what is deleted", async () => {
  const { inner, stored, store } = given();
  await inner.put(keyOf(1, 7), 1, BYTES);
  await inner.put(keyOf(10, 8), 1, BYTES);
  await inner.put(keyOf(1, 9, 1, "another"), 1, BYTES);
  assert.equal(stored.has(1, { number: 7, term: 1 }), false);
  assert.equal(stored.isListed(1), false);
  await stored.list(store, 1);
  assert.equal(stored.isListed(1), true);
  assert.equal(stored.has(1, { number: 7, term: 1 }), true);
  assert.equal(stored.has(1, { number: 7, term: 2 }), false);
  assert.equal(stored.has(1, { number: 9, term: 1 }), false);
  assert.equal(stored.isListed(10), false);
  await store.put(keyOf(1, 7, 2), 1, BYTES);
  await store.delete(keyOf(1, 7));
  assert.equal(stored.has(1, { number: 7, term: 1 }), false);
  assert.equal(stored.has(1, { number: 7, term: 2 }), true);
  assert.equal(stored.removals(1), 1);
  assert.equal(stored.removals(10), 0);
});

Deno.test("TrackedStore leaves out puts that failed, and what turns out to be missing", async () => {
  const { inner, stored, store } = given();
  await assert.rejects(store.put(keyOf(1, 1), 2, BYTES), RangeError);
  assert.equal(stored.has(1, { number: 1, term: 1 }), false);
  await store.put(keyOf(1, 1), 1, BYTES);
  await inner.delete(keyOf(1, 1));
  await assert.rejects(store.get(keyOf(1, 1), 0, 1), { kind: "not_found" });
  assert.equal(stored.has(1, { number: 1, term: 1 }), false);
  await store.put("folder/any.other", 1, BYTES);
  assert.deepEqual(await Array.fromAsync(store.list("folder/")), ["folder/any.other"]);
});

/** A replica whose state the test changes, and the objects that its node has. */
class Stage {
  readonly stored = new StoredObjects(FORMATION);
  readonly state: GroupState;
  readonly missing: MissingObjects;
  #index = 0;

  constructor() {
    this.state = new GroupState({ group: 0, formation: FORMATION, pinsFlushed: true });
    this.missing = new MissingObjects({ id: 0, state: this.state } as Group, this.stored); // all it uses
    this.apply(openBucketOf("demo"));
  }

  apply(command: Command): Outcome {
    return this.state.apply(command, ++this.#index, 0);
  }

  /** A stream whose only bytes are in an object. */
  flush(number: number): void {
    const key = `demo/${number}`;
    this.apply(createOf(key));
    this.apply(appendOf(key, "bytes"));
    const { ranges, length } = this.state.cold.planFlush({ maxBytes: 100 });
    this.apply({ type: "flush", object: { number, term: 1, length }, ranges });
  }

  numbers(): number[] {
    return this.missing.all().map(({ number }) => number);
  }
}

Deno.test("an object is missing if it is referred to and neither pinned nor stored", () => {
  const stage = new Stage();
  stage.flush(1);
  assert.deepEqual(stage.numbers(), [], "pinned");
  stage.flush(2);
  stage.state.cold.unpin(2);
  assert.deepEqual(stage.numbers(), [2]);
  stage.state.cold.unpin(1);
  assert.deepEqual(stage.numbers(), [1, 2]);
  stage.stored.add(keyOf(0, 2));
  assert.deepEqual(stage.numbers(), [1]);
  stage.flush(3);
  assert.deepEqual(stage.numbers(), [1]);
  stage.apply({ type: "delete", key: "demo/1" });
  assert.deepEqual(stage.numbers(), []);
  stage.stored.remove(keyOf(0, 2));
  assert.deepEqual(stage.numbers(), [2]);
});

Deno.test("a staged object is missing once it is whole, until it is condemned", () => {
  const stage = new Stage();
  const object = { number: 1, term: 1, length: 4 };
  stage.apply({ type: "stage", object, at: 0, body: bodyOf("ab") });
  stage.state.cold.unpin(1);
  assert.deepEqual(stage.numbers(), []);
  stage.apply({ type: "stage", object, at: 2, body: bodyOf("cd") });
  assert.deepEqual(stage.numbers(), [], "pinned");
  stage.state.cold.unpin(1);
  assert.deepEqual(stage.numbers(), [1]);
  stage.apply({ type: "condemn", below: 0, numbers: [1] });
  assert.deepEqual(stage.numbers(), []);
});

Deno.test("an object without bytes is never missing", () => {
  const stage = new Stage();
  const object = { number: 1, term: 1, length: 0 };
  stage.apply({ type: "stage", object, at: 0 });
  assert.deepEqual(stage.numbers(), []);
  stage.apply(createOf("demo/a"));
  const contentType = "text/plain";
  stage.apply({ type: "publish", key: "demo/a", offset: 0, contentType, object, digest: "d" });
  assert.equal(stage.state.cold.objects.get(1)?.references, 1);
  assert.deepEqual(stage.numbers(), []);
});
