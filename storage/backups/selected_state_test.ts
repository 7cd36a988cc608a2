import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { gunzipSync } from "node:zlib";
import type { BackupFile } from "../../protocol/mod.ts";
import { copySlices, cursorsOf, endWith, GroupState, newSlab } from "../../stream/mod.ts";
import { Script } from "../../stream/testing/script_test.ts";
import { ColdError, MemoryColdStore } from "../cold/mod.ts";
import { IndexWriter, readSelectedState, readState, statePartKey } from "./mod.ts";

const GROUP = { group: 3, formation: "f", pinsFlushed: true, allocate: newSlab };
const NAME = { formation: "f", group: 3, index: 1, life: "", random: "01" };

/** A store with one state, which counts the bytes that are read. */
class Saved extends MemoryColdStore {
  readonly files: BackupFile[] = [];
  readBytes = 0;

  static async of(contents: readonly Uint8Array[]): Promise<Saved> {
    const saved = new Saved();
    for (const [part, bytes] of contents.entries()) {
      const key = statePartKey({ ...NAME, part }), size = bytes.length;
      await saved.put(key, size, [bytes]);
      saved.files.push({ key, size, sha256: createHash("sha256").update(bytes).digest("hex") });
    }
    return saved;
  }

  override get(key: string, start: number, length: number): Promise<Uint8Array> {
    this.readBytes += length;
    return super.get(key, start, length);
  }

  /** Returns the text of each stream that is imported for a name. */
  async select(name: string): Promise<Record<string, string>> {
    this.readBytes = 0;
    const state = await GroupState.import(readSelectedState(this, this, name), GROUP);
    return Object.fromEntries(state.streams.keys().map((key) => [key, textOf(state, key)]));
  }
}

function textOf(state: GroupState, key: string): string {
  const plan = state.readMessages(key, 0, Infinity);
  assert.ok("pieces" in plan);
  const slices = plan.pieces.flatMap((piece) => "slices" in piece ? piece.slices : []);
  return new TextDecoder().decode(copySlices(slices));
}

/** Each part of the export becomes a file. */
function indexed(state: GroupState): Uint8Array[] {
  const writer = new IndexWriter();
  const pieces = [...state.export(32 << 10)].map((piece) => writer.add(piece));
  return [...pieces.filter(({ length }) => length > 0), writer.end().bytes];
}

const LARGE = "x".repeat(200_000);
const OF_ZOE = { "others/0": "0", "users/zoë/a": "pinnedhot", "users/zoë/fork": "0more" };

/** One tenant among many small streams and some large ones, which are pinned or hot. */
function givenState(): GroupState {
  const script = new Script();
  script.run("use 12\npins on\nset users open 2\nset others open 2");
  script.run(`put users/zoë/a body=pinned\nput others/pinned body=${LARGE}\nflush`);
  for (let n = 0; n < 2_000; n++) script.run(`put others/${n} body=${n}`);
  script.run(`
    post users/zoë/a body=hot
    put users/zoë body=other
    put others/large body=${LARGE}
    put users/zoë/fork from=others/0 body=more
  `);
  return script.state;
}

const STATE = givenState();

Deno.test("readSelectedState() reads little but the streams, and the sources of forks", async () => {
  const saved = await Saved.of(indexed(STATE));
  assert.deepEqual(await saved.select("users/zoë/"), OF_ZOE);
  assert.ok(saved.readBytes < 24 << 10, `${saved.readBytes}`);
  assert.deepEqual(await saved.select("others/1234"), { "others/1234": "1234" });
  assert.ok(saved.readBytes < 16 << 10, `${saved.readBytes}`);
  assert.deepEqual(await saved.select("others/large"), { "others/large": LARGE });
  assert.deepEqual(await saved.select("nobody/"), {});
  assert.equal(Object.keys(await saved.select("others/")).length, 2_002);
  assert.ok(saved.readBytes <= saved.bytes, "nothing is read twice");
});

Deno.test("readSelectedState() reads all of a state without an index that it knows", async () => {
  const old = [...STATE.export()], files = indexed(STATE);
  const later = [
    ...files.slice(0, -1),
    ...files.slice(-1).map((end) => endWith(end, Buffer.of(2))),
  ];
  for (const saved of [await Saved.of(old), await Saved.of(later)]) {
    assert.equal(Object.keys(await saved.select("users/")).length, STATE.streamCount);
    assert.equal(saved.readBytes, saved.bytes);
  }
});

Deno.test("readSelectedState() names a damaged file, unless it doesn't need the damaged bytes", async () => {
  const files = indexed(STATE), outcomes = new Set<string>();
  for (const [part, bytes] of files.entries()) {
    for (const at of [0, bytes.length - 1]) {
      const saved = await Saved.of(files), key = statePartKey({ ...NAME, part });
      await saved.put(key, bytes.length, [bytes.with(at, ~(bytes[at] ?? 0))]);
      const found = await saved.select("users/zoë/").catch((error) => error);
      if (found instanceof ColdError) assert.deepEqual([found.kind, found.key], ["corrupt", key]);
      else assert.deepEqual(found, OF_ZOE);
      outcomes.add(found.constructor.name);
    }
  }
  assert.equal(outcomes.size, 2);
});

async function read(name: string): Promise<Uint8Array> {
  return gunzipSync(await Deno.readFile(new URL(`testdata/${name}.gz`, import.meta.url)));
}

Deno.test("the state in testdata/ can be read in part, and as a whole", async () => {
  const saved = await Saved.of([await read("indexed.state"), await read("index.state")]);
  assert.deepEqual(await saved.select("users/zoë/"), OF_ZOE);
  const whole = await GroupState.import(readState(saved, saved), GROUP);
  assert.equal(whole.stateHash(), STATE.stateHash());
});

Deno.test("readSelectedState() reads subscriptions and cursors, also if the index doesn't know them", async () => {
  // A release with command version 15 has saved this state, whose subscriptions fill several sections.
  const older = await Saved.of([
    await read("subscribed.state"),
    await read("subscribed_index.state"),
  ]);
  const whole = await GroupState.import(readState(older, older), GROUP);
  const workOf = (state: GroupState) => ({
    links: Array.from(state.subscriptions.all(), ({ id, links }) => [id, ...links]),
    cursors: cursorsOf(state, state.streams.get("users/kim") ?? assert.fail()),
  });
  assert.equal(workOf(whole).cursors.filter(({ position }) => position === 0).length, 100);
  for (const saved of [older, await Saved.of(indexed(whole))]) {
    saved.readBytes = 0;
    const part = await GroupState.import(readSelectedState(saved, saved, "users/kim"), GROUP);
    assert.deepEqual(workOf(part), workOf(whole));
    assert.ok(saved.readBytes < saved.bytes / 3, `${saved.readBytes} of ${saved.bytes}`);
  }
});
