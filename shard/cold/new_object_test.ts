import assert from "node:assert/strict";
import { ColdError } from "../../storage/cold/mod.ts";
import { ColdGroup } from "../../tests/fixtures/cold_group.ts";
import { createObject, LedGroup, type NewObject } from "./new_object.ts";

const SNAPSHOT: NewObject = {
  length: 3,
  bytesSource: "sender",
  bytes: () => ({ parts: () => [new Uint8Array(3)] }),
  command: (object) => ({
    type: "publish",
    key: "demo/a",
    offset: 0,
    contentType: "text/plain",
    object,
    digest: "d",
  }),
};

Deno.test("createObject() leaves the retries of a snapshot's upload to the store", async () => {
  for (const [kind, failures] of [["unavailable", 0], ["unavailable", 1], ["denied", 1]] as const) {
    const all = await ColdGroup.open({ isShared: true });
    await all.append("demo/a", "hello");
    all.store.fail("put", kind, failures);
    const { signal } = new AbortController();
    const group = new LedGroup(all.group, all.parts, signal);
    const made = createObject({ ...all.parts, smallBytesMax: 0 }, group, SNAPSHOT).catch((reason) =>
      reason
    );
    await all.settle();
    const result = await made;
    assert.equal(all.store.askedTo("put").length, 1);
    assert.equal(result instanceof ColdError, failures > 0, `${kind} ${failures} times`);
    assert.deepEqual(await all.store.numbers(), failures > 0 ? [] : [1]);
  }
});
