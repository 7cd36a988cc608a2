import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { ownMachine } from "./own_machine.ts";

Deno.test("shell() returns the exit code of the command", async () => {
  assert.equal(await ownMachine.shell("exit 0"), 0);
  assert.equal(await ownMachine.shell("exit 7"), 7);
});

Deno.test(
  needing("a POSIX shell", "shell() adds 128 to the number of a fatal signal"),
  async () => {
    assert.equal(await ownMachine.shell("kill -9 $$"), 137);
  },
);

Deno.test(
  needing("a POSIX shell", "shell() doesn't wait for background processes of the command"),
  async () => {
    const before = performance.now();
    // It holds the output for as long as it runs.
    assert.equal(await ownMachine.shell("sleep 30 & exit 3"), 3);
    assert.ok(performance.now() - before < 20_000);
  },
);

Deno.test("writing files creates their directories, and missing files aren't errors", async () => {
  const { files } = ownMachine;
  const folder = await Deno.makeTempDir();
  const path = `${folder}/a b/c`;
  assert.deepEqual([await files.sizeOf(path), await files.list(`${folder}/a b`)], [undefined, []]);
  await files.remove(path);
  await files.write(path, new Blob(["old and long"]).stream());
  await files.write(path, new Blob(["new"]).stream());
  await files.rename(path, `${folder}/d/e`);
  await files.syncFolder(`${folder}/d`);
  assert.equal(await files.sizeOf(`${folder}/d/e`), 3);
  assert.equal(await files.sizeOf(`${folder}/d`), undefined);
  assert.deepEqual(await files.list(`${folder}/d/e`), []);
  const parts = await Array.fromAsync(files.read(`${folder}/d/e`));
  assert.equal(new TextDecoder().decode(parts[0]), "new");
  await Deno.remove(folder, { recursive: true });
});

Deno.test("lock() fails for others until it is closed", async () => {
  const folder = await Deno.makeTempDir();
  const path = `${folder}/a/lock`;
  const first = await ownMachine.files.lock(path);
  assert.equal(first?.text, "");
  await first?.append("1");
  await first?.append("2");
  assert.equal(await ownMachine.files.lock(path), undefined);
  first?.close();
  const second = await ownMachine.files.lock(path);
  assert.equal(second?.text, "12");
  await second?.clear();
  await second?.append("3");
  second?.close();
  assert.equal(await Deno.readTextFile(path), "3");
  await Deno.remove(folder, { recursive: true });
});

Deno.test("a locked file is used through its handle, as Windows requires", async () => {
  const folder = await Deno.makeTempDir();
  const lock = await ownMachine.files.lock(`${folder}/before`);
  await Deno.rename(`${folder}/before`, `${folder}/after`);
  await lock?.append("old");
  await lock?.clear();
  await lock?.append("new");
  lock?.close();
  assert.equal(await Deno.readTextFile(`${folder}/after`), "new");
  await Deno.remove(folder, { recursive: true });
});
