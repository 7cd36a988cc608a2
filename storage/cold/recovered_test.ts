import assert from "node:assert/strict";
import {
  beginRecovering,
  copyObject,
  endRecovering,
  olderFormations,
  olderFormationsOf,
  RecoveredStore,
} from "./recovered.ts";
import { MemoryColdStore } from "./memory.ts";
import { type ColdObject, plainBytes } from "./layout.ts";
import { checkObject } from "./object.ts";
import { putObject } from "./object_writer.ts";
import { objectKey } from "./keys.ts";
import { ColdError, ColdStoreWrapper } from "./store.ts";

const BYTES = 200_000;
const OLD: ColdObject = { formation: "old", group: 3, number: 7, term: 9, bytes: BYTES };
const NEW: ColdObject = { ...OLD, formation: "new" };

function payload(): Uint8Array {
  return Uint8Array.from({ length: BYTES }, (_, at) => (at * 31 + (at >> 8)) % 251);
}

async function recovered(): Promise<{ inner: MemoryColdStore; store: RecoveredStore }> {
  const inner = new MemoryColdStore();
  await putObject(inner, OLD, [payload()]);
  await beginRecovering(inner, NEW, ["older", "old"]);
  return { inner, store: new RecoveredStore(inner) };
}

Deno.test("RecoveredStore reads any range of an object of the older formation", async () => {
  const { store } = await recovered();
  const expected = new MemoryColdStore();
  await putObject(expected, NEW, [payload()]);
  await checkObject(store, NEW);
  const size = plainBytes(NEW);
  const stretches = [[0, size], [0, 10], [100, 100], [130, 1], [65_600, 70_000], [size - 3, 3]];
  for (const [start = 0, length = 0] of stretches) {
    const key = objectKey(NEW);
    assert.deepEqual(await store.get(key, start, length), await expected.get(key, start, length));
  }
});

Deno.test("RecoveredStore reads the copy if the older object was deleted", async () => {
  const { inner, store } = await recovered();
  await checkObject(store, NEW);
  await copyObject(inner, OLD, inner, NEW);
  await inner.delete(objectKey(OLD));
  await endRecovering(inner, NEW);
  await checkObject(store, NEW);
  await checkObject(inner, NEW);
});

for (const step of ["stat", "get"] as const) {
  Deno.test(`RecoveredStore finds a copy that is completed before its ${step}()`, async () => {
    const { inner } = await recovered();
    const complete = async (at: typeof step, key: string) => {
      if (at !== step || !key.endsWith(".json")) return;
      await copyObject(inner, OLD, inner, NEW);
      await endRecovering(inner, NEW);
    };
    const slow = new class extends ColdStoreWrapper {
      override async stat(key: string) {
        await complete("stat", key);
        return await super.stat(key);
      }
      override async get(key: string, start: number, length: number) {
        await complete("get", key);
        return await super.get(key, start, length);
      }
    }(inner);
    await checkObject(new RecoveredStore(slow), NEW);
  });
}

Deno.test("the error for a missing object of a RecoveredStore names all its keys", async () => {
  const { store, inner } = await recovered();
  const keyIn = (formation: string) => objectKey({ ...NEW, formation, number: 8 });
  const error = async () => {
    const reason = await store.get(keyIn("new"), 0, 1).catch((reason) => reason);
    assert.ok(reason instanceof ColdError && reason.kind === "not_found", `${reason}`);
    return reason;
  };
  const { key, message } = await error();
  assert.equal(key, keyIn("older"));
  assert.ok(message.includes(`missing, also as ${keyIn("old")}; restore it`), message);
  await endRecovering(inner, NEW);
  assert.equal((await error()).key, keyIn("new"));
});

Deno.test("copyObject() stores nothing if the older object is damaged", async () => {
  const { inner } = await recovered();
  const key = objectKey(OLD), size = plainBytes(OLD);
  const bytes = await inner.get(key, 0, size);
  bytes[size - 100] = (bytes[size - 100] ?? 0) ^ 1;
  await inner.put(key, size, [bytes]);
  const isCorrupt = (reason: unknown) => reason instanceof ColdError && reason.kind === "corrupt";
  await assert.rejects(copyObject(inner, OLD, inner, NEW), isCorrupt);
  assert.equal(await inner.stat(objectKey(NEW)), undefined);
});

Deno.test("olderFormations() returns formations until all groups have copied their objects", async () => {
  const { inner } = await recovered();
  assert.deepEqual(await olderFormations(inner, "new"), ["older", "old"]);
  assert.deepEqual(await olderFormationsOf(inner, { ...NEW, group: 4 }), []);
  await endRecovering(inner, NEW);
  assert.deepEqual(await olderFormations(inner, "new"), []);
});
