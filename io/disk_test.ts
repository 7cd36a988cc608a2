import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { systemDisk } from "./disk.ts";

Deno.test("makeDirectory() syncs the folder above each one that it makes", async () => {
  const root = await Deno.makeTempDir({ prefix: "ursula-io-" });
  const { syncDirectory } = systemDisk;
  const synced: string[] = [];
  systemDisk.syncDirectory = (path) => {
    synced.push(path);
    return syncDirectory(path);
  };
  try {
    await systemDisk.makeDirectory(`${root}/a/b/c`);
    assert.deepEqual(synced.sort(), [root, `${root}/a`, `${root}/a/b`]);
    await systemDisk.makeDirectory(`${root}/a/b/c`);
    assert.equal(synced.length, 3, "nothing is new");
  } finally {
    systemDisk.syncDirectory = syncDirectory;
    await Deno.remove(root, { recursive: true });
  }
});

Deno.test(
  needing("ulimit", "a file can be written to while it is synced, though no handles are left"),
  async () => {
    const directory = await Deno.makeTempDir();
    const program = `
    import { systemDisk } from ${JSON.stringify(new URL("./disk.ts", import.meta.url).href)};
    const file = await systemDisk.open("${directory}/journal", { create: true });
    await file.sync();
    try { for (;;) Deno.openSync("/dev/null"); } catch { /* none are left */ }
    const synced = file.sync();
    await Promise.resolve();
    file.writeSync(new Uint8Array(8), 0);
    await synced;
    console.log("done");
    Deno.exit(0);`;
    const { stdout, stderr } = await new Deno.Command("sh", {
      args: ["-c", 'ulimit -n 100; exec "$0" eval "$1"', Deno.execPath(), program],
    }).output();
    await Deno.remove(directory, { recursive: true });
    const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
    assert.equal(text(stdout), "done\n", text(stderr));
  },
);

Deno.test(
  needing("/proc", "a file that was renamed is synced itself, and not what took its place"),
  async () => {
    const directory = await Deno.makeTempDir();
    const [old, path] = [`${directory}/old`, `${directory}/new`];
    const file = await systemDisk.open(path, { create: true });
    await systemDisk.rename(path, old);
    const other = await systemDisk.open(path, { create: true });
    other.close();
    await file.sync();
    const open = Array.from(Deno.readDirSync("/proc/self/fd"), ({ name }) => {
      try {
        return Deno.readLinkSync(`/proc/self/fd/${name}`);
      } catch {
        return ""; // the handle that listed the folder
      }
    });
    assert.deepEqual(open.filter((name) => name.startsWith(directory)), [old]);
    file.close();
    await Deno.remove(directory, { recursive: true });
  },
);

Deno.test(
  needing(
    "a POSIX shell",
    "isAt() is false for nothing or another file, and fails if it can't tell",
  ),
  async () => {
    const root = await Deno.makeTempDir({ prefix: "ursula-io-" }), path = `${root}/data/journal`;
    await systemDisk.makeDirectory(`${root}/data`);
    const file = await systemDisk.open(path, { create: true });
    try {
      assert.equal(await file.isAt(path), true);
      await Deno.rename(`${root}/data`, `${root}/away`);
      assert.equal(await file.isAt(path), false);
      await Deno.symlink(`${root}/data`, `${root}/data`);
      await assert.rejects(file.isAt(path), { code: "failed" });
      await Deno.remove(`${root}/data`);
      await Deno.mkdir(`${root}/data`);
      await Deno.copyFile(`${root}/away/journal`, path);
      assert.equal(await file.isAt(path), false);
    } finally {
      file.close();
      await Deno.remove(root, { recursive: true });
    }
  },
);

Deno.test(
  needing("a POSIX shell", "a removed file stays readable only if its folder is gone, too"),
  async () => {
    const root = await Deno.makeTempDir({ prefix: "ursula-io-" }), path = `${root}/table`;
    await Deno.writeTextFile(path, "rows");
    const file = systemDisk.openSync(path), read = () => file.read(new Uint8Array(8), 0);
    try {
      await Deno.remove(path);
      assert.throws(read, { code: "not_found" });
      await Deno.remove(root);
      assert.equal(read(), 4);
    } finally {
      file.close();
    }
  },
);
