import assert from "node:assert/strict";
import { systemDisk } from "../../io/disk.ts";
import { segmentName } from "../../storage/journal/names.ts";
import { shouldAddJournals } from "./mod.ts";

Deno.test("a node announces that it adds journals only if that can take long", async () => {
  const dataDir = await Deno.makeTempDir({ prefix: "ursula-journals-" });
  try {
    const path = `${dataDir}/journal/${segmentName(0, 1)}`, lines: string[] = [];
    await Deno.mkdir(`${dataDir}/journal`);
    await Deno.writeTextFile(path, "");
    const disk = { ...systemDisk, freeBytes: () => Promise.resolve(Infinity) };
    const config = { dataDir, cores: 8, raftGroupCount: 64 };
    for (const mebibytes of [255, 300]) {
      await Deno.truncate(path, mebibytes << 20);
      const found = { journalCount: 1, hasStarted: true };
      assert.ok(await shouldAddJournals(config, found, disk, (line) => lines.push(line)));
    }
    assert.deepEqual(lines, [
      "adding journals, which rewrites 300 MiB, so this start takes longer",
    ]);
  } finally {
    await Deno.remove(dataDir, { recursive: true });
  }
});
