import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { SimDisk } from "../tests/sim/disk.ts";
import { SimRandom } from "../tests/sim/random.ts";
import { DataDirectory } from "./data_directory.ts";

/** A watched directory whose journal says what the test wants. */
async function givenDirectory() {
  const [clock, disk] = [new SimClock(), new SimDisk({ random: new SimRandom(1) })];
  const journal: { says: boolean | undefined } = { says: true };
  const directory = new DataDirectory(disk, "/data"), changes: boolean[] = [];
  await disk.makeDirectory("/data");
  const isInPlace = () => Promise.resolve(journal.says);
  directory.watch([{ isInPlace }], clock, () => changes.push(directory.isGone));
  return { clock, disk, journal, directory, changes };
}

Deno.test("DataDirectory checks every second, and keeps its result if the disk doesn't say", async () => {
  const { clock, journal, directory, changes } = await givenDirectory();
  const found: boolean[] = [];
  for (const says of [undefined, false, undefined, true, undefined]) {
    journal.says = says;
    await clock.run(1_001);
    found.push(directory.isGone);
  }
  assert.deepEqual([found, changes], [[false, true, true, false, false], [true, false]]);
});

Deno.test("DataDirectory changes nothing at its path, even before the next regular check", async () => {
  const { disk, journal, directory } = await givenDirectory();
  (await disk.open("/data/other", { create: true })).close();
  journal.says = false;
  const changes = [
    () => directory.disk.makeDirectory("/data/cold"),
    () => directory.disk.open("/data/identity.json", { create: true }),
    () => directory.disk.rename("/data/other", "/data/renamed"),
    () => directory.disk.remove("/data/other"),
  ];
  for (const change of changes) await assert.rejects(change, { code: "gone" });
  assert.deepEqual(await directory.disk.list("/data"), ["other"]);
  await directory.disk.makeDirectory("/data-cold");
  journal.says = true;
  await assert.rejects(directory.disk.remove("/data/missing"), { code: "not_found" });
});

Deno.test("DataDirectory lets a journal's changes wait until it is back, or stops", async () => {
  const { clock, disk, journal, directory } = await givenDirectory();
  journal.says = false;
  const made = directory.waitingDisk.makeDirectory("/data/a");
  await clock.run(5_000);
  assert.deepEqual(await disk.list("/data"), []);
  journal.says = true;
  await clock.until(made);
  journal.says = false;
  const failed = assert.rejects(directory.waitingDisk.makeDirectory("/data/b"), { code: "gone" });
  await clock.run(5_000);
  directory.stop();
  await failed;
  assert.deepEqual(await disk.list("/data"), ["a"]);
});
