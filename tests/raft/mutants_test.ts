/** The simulation notices every change in `raft/testing/mutants.ts`. */

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { type Mutant, MUTANTS } from "../../raft/testing/mutants.ts";
import { simulate } from "../../raft/testing/simulation.ts";

const ROOM = new URL("../../raft/", import.meta.url);
/** Number of seeds that must be enough to find a fault. */
const SEEDS_MAX = 300;

/** Copies the sources without tests from `source` to `target`. Both end in a slash. */
async function copySources(source: URL, target: URL): Promise<void> {
  await Deno.mkdir(target, { recursive: true });
  for await (const { name, isDirectory } of Deno.readDir(source)) {
    if (isDirectory) await copySources(new URL(`${name}/`, source), new URL(`${name}/`, target));
    else if (/(?<!_test)\.ts$/.test(name)) {
      await Deno.copyFile(new URL(name, source), new URL(name, target));
    }
  }
}

type Run = (...options: Parameters<typeof simulate>) => unknown;

/** The simulation with a mutant. */
async function broken(mutant: Mutant, folder: URL): Promise<Run> {
  await copySources(ROOM, folder);
  const file = new URL(mutant.file, folder);
  const pieces = (await Deno.readTextFile(file)).split(mutant.from);
  assert.equal(pieces.length, 2, `${mutant.file} has the piece once`);
  await Deno.writeTextFile(file, pieces.join(mutant.to));
  if (!mutant.oldDisks) {
    return (await import(new URL("testing/simulation.ts", folder).href)).simulate;
  }
  const { simulateOldDisks } = await import(new URL("testing/old_disks.ts", folder).href);
  return (seed) => simulateOldDisks(seed);
}

/** Error of the first run that fails. Tries `seed` first. */
function firstFault(
  run: Run,
  seed: number,
  changes = {},
  leaving = false,
): string | undefined {
  for (let next = -1; next < SEEDS_MAX; next++) {
    try {
      run(next < 0 ? seed : next, changes, leaving);
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }
  return undefined;
}

for (const mutant of MUTANTS) {
  Deno.test(`simulate() fails without this: ${mutant.without}`, async () => {
    const folder = pathToFileURL(`${await Deno.makeTempDir()}/`);
    try {
      const fault = firstFault(await broken(mutant, folder), mutant.seed, {}, mutant.leaving);
      assert.notEqual(fault, undefined, `not within ${SEEDS_MAX} seeds`);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  });
}

Deno.test("simulate() fails when clocks differ more than leases allow", () => {
  assert.match(firstFault(simulate, 112, { leaseDriftMs: 2 }) ?? "", /lease|linearizable read/);
});
