import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { Disk, DiskFile } from "../../io/mod.ts";
import { newDisk, open, put, reopened } from "../../tests/fixtures/journal.ts";
import { BLOCK_BYTES, BlockAppender } from "./block_appender.ts";

Deno.test("append() writes whole blocks, and changes no other byte", async () => {
  const near = fc.tuple(fc.nat(40), fc.integer({ min: -2, max: 2 }))
    .map(([blocks, off]) => Math.max(1, blocks * BLOCK_BYTES + off));
  const write = fc.record({ length: fc.oneof(near, fc.nat(9_000)), resumes: fc.boolean() });
  await fc.assert(fc.property(fc.array(write), fc.nat(9_000), async (writes, free) => {
    const size = writes.reduce((sum, { length }) => sum + length, free);
    const stored = new Uint8Array(size), expected = new Uint8Array(size);
    const file = {
      writeSync(bytes, position) {
        assert.equal(position % BLOCK_BYTES, 0);
        assert.ok(bytes.length % BLOCK_BYTES === 0 || position + bytes.length === size);
        stored.set(bytes, position);
      },
      read(into, position) {
        into.set(stored.subarray(position, position + into.length));
        return Promise.resolve(into.length);
      },
    } as DiskFile;
    let appender = new BlockAppender(file, size), end = 0;
    for (const { length, resumes } of writes) {
      if (resumes) appender = await BlockAppender.resume(file, size, end);
      for (let at = end; at < end + length; at++) expected[at] = 1 + at % 251;
      appender.append(expected.slice(end, end + length), end);
      end += length;
      assert.deepEqual(stored, expected);
    }
  }));
});

Deno.test("append() rejects a write whose padding could overwrite later data", () => {
  const appender = new BlockAppender({ writeSync(_bytes, _position) {} } as DiskFile, BLOCK_BYTES);
  appender.append(new Uint8Array(16), 0);
  assert.throws(() => appender.append(new Uint8Array(8), 0), /in order/);
});

Deno.test("a journal only writes whole blocks, also after a roll and a restart", async () => {
  const disk: Disk = newDisk(), openFile = disk.open.bind(disk);
  const remainders = new Set<number>();
  disk.open = async (path, options) => {
    const file = await openFile(path, options), write = file.writeSync.bind(file);
    file.writeSync = (bytes, position) => {
      remainders.add(position % BLOCK_BYTES).add(bytes.length % BLOCK_BYTES);
      write(bytes, position);
    };
    return file;
  };
  for (const first of [1, 51]) {
    const { journal } = await open(disk);
    for (let index = first; index < first + 50; index++) {
      put(journal, 0, index, 1_500);
      await journal.flush();
    }
    await journal.close();
  }
  assert.deepEqual([...remainders], [0]);
  assert.equal((await reopened(disk)).get(0)?.entries.length, 100);
});
