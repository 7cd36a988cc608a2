/**
 * A Python with the packages that the tests need.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { cached } from "../cached.ts";
import { missing } from "../docs/programs.ts";

/** The folder of the package. */
export const PACKAGE: string = fileURLToPath(new URL("../../python", import.meta.url));
const REQUIREMENTS = `${PACKAGE}/requirements-test.txt`;
const MISSING = missing("Python 3.11 with venv");

/** Programs import the package from this checkout, and leave no files in it. */
export const ENV: Readonly<Record<string, string>> = {
  PYTHONPATH: `${PACKAGE}/src`,
  PYTHONDONTWRITEBYTECODE: "1",
  PYTHONUNBUFFERED: "1",
};

/** Adds a test that gets the path of `python`, or is skipped if the machine has none. */
export function pythonTest(name: string, body: (python: string) => Promise<void>): void {
  Deno.test({ name: name + MISSING, ignore: MISSING !== "", fn: async () => body(await find()) });
}

/** Runs a program, by default in the folder of the package. Returns its standard output. */
export async function run(
  [command = "", ...args]: readonly string[],
  options: Pick<Deno.CommandOptions, "cwd" | "env"> = {},
): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(command, {
    args,
    cwd: PACKAGE,
    env: ENV,
    ...options,
  }).output();
  const [out = "", errors] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  assert.ok(success, `${command} ${args.join(" ")} has failed:\n${out}${errors}`);
  return out;
}

async function find(): Promise<string> {
  const base = await run(["python3", "-c", "import sys; print(sys.executable, sys.version)"]);
  const hash = createHash("sha256").update(base + await Deno.readTextFile(REQUIREMENTS));
  const folder = await cached(`python-${hash.digest("hex").slice(0, 12)}`, async (folder) => {
    await run(["python3", "-m", "venv", folder]);
    await run([`${folder}/bin/python`, "-m", "pip", "install", "--quiet", "-r", REQUIREMENTS]);
  });
  return `${folder}/bin/python`;
}
