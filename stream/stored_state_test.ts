/**
 * Stored states of this and older releases, in `testdata/`. Each file is the export of a state after
 * `testing/stored_history_test.ts`, up to a command version. Never change a file of a release. For
 * additions to the newest version, extend `COPIES` there, and run this test with `STREAM_REWRITE=1`,
 * which writes `copies.gz` again.
 */

import assert from "node:assert/strict";
import { decodeCbor } from "./codec/cbor.ts";
import { readItems } from "./export/framing.ts";
import { newSlab } from "./hot/log.ts";
import { GroupState } from "./state.ts";
import { applyHistory } from "./testing/stored_history_test.ts";

const mayReadEnvironment =
  Deno.permissions.querySync({ name: "env", variable: "STREAM_REWRITE" }).state === "granted";
const rewrite = mayReadEnvironment && Deno.env.get("STREAM_REWRITE") === "1";

const GROUP = { group: 3, formation: "f", pinsFlushed: true };

function after(release: number): GroupState {
  const state = new GroupState(GROUP);
  applyHistory(state, release);
  return state;
}

function exported(state: GroupState): Promise<Uint8Array> {
  return new Response(new Blob([...state.export()] as BlobPart[])).bytes();
}

async function stored(name: string, current: Uint8Array): Promise<Uint8Array> {
  const file = new URL(`testdata/${name}.gz`, import.meta.url);
  if (rewrite && name === "copies") {
    const packed = new Blob([current as BlobPart]).stream()
      .pipeThrough(new CompressionStream("gzip"));
    await Deno.writeFile(file, packed);
  }
  const packed = new Blob([await Deno.readFile(file)]).stream();
  return await new Response(packed.pipeThrough(new DecompressionStream("gzip"))).bytes();
}

/** Returns records as values, and only the lengths of raw bytes. That is easier to read. */
function itemsOf(bytes: Uint8Array): unknown[] {
  const items: unknown[] = [];
  readItems(bytes, {
    record: (content) => items.push(decodeCbor(content)),
    raw: (_, from, to) => items.push(to - from),
  });
  return items;
}

function same(found: Uint8Array, expected: Uint8Array): void {
  assert.deepEqual(itemsOf(found), itemsOf(expected));
  assert.deepEqual(found, expected);
}

async function reads(bytes: Uint8Array, original: GroupState): Promise<void> {
  const { formation } = original;
  const state = await GroupState.import([bytes], { ...GROUP, formation, allocate: newSlab });
  assert.equal(state.stateHash(), original.stateHash());
  same(await exported(state), bytes);
}

const RELEASES = [
  "first",
  "folds",
  "sharing",
  "begun",
  "turns",
  "newest",
  "waiting",
  "letters",
  "copies",
] as const;
for (const [release, name] of RELEASES.entries()) {
  Deno.test(`states are read and written as in testdata/${name}.gz`, async () => {
    const state = after(release);
    const bytes = await exported(state);
    const file = await stored(name, bytes);
    same(bytes, file);
    await reads(file, state);
  });
}

Deno.test("recovered states are read and written as in testdata/recovered.gz", async () => {
  const state = await GroupState.import([await exported(after(4))], {
    ...GROUP,
    formation: "g",
    recoveredFrom: "f",
    otherRecoveries: { numbers: new Map([["other", undefined]]), chance: 0 },
    allocate: newSlab,
  });
  const bytes = await exported(state);
  const file = await stored("recovered", bytes);
  same(bytes, file);
  await reads(file, state);
});
