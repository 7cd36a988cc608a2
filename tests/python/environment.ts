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
import { isLong } from "../long.ts";

/** The folder of the package. */
export const PACKAGE: string = fileURLToPath(new URL("../../python", import.meta.url));
const REQUIREMENTS = `${PACKAGE}/requirements-test.txt`;
/** The short run only installs these, without the large packages of the recipes. */
const NEEDED = [
  "cryptography",
  "django",
  "flit-core",
  "gevent",
  "gunicorn",
  "httpx",
  "mypy",
  "pydantic",
  "pytest",
  "ruff",
];
const MISSING = missing("Python 3.15 with venv");

/** Programs import the package from this checkout, and leave no files in it. */
export const ENV: Readonly<Record<string, string>> = {
  PYTHONPATH: `${PACKAGE}/src`,
  PYTHONPYCACHEPREFIX: await cached("python-compiled", () => {}),
  // If the machine sets this, each program takes seconds to compile the standard library again.
  PYTHONDONTWRITEBYTECODE: "",
  PYTHONUNBUFFERED: "1",
};

/** Adds a test that gets the path of `python`, or is skipped if the machine has none. */
export function pythonTest(
  name: string,
  body: (python: string, test: Deno.TestContext) => Promise<void>,
): void {
  Deno.test({
    name: name + MISSING,
    ignore: MISSING !== "",
    fn: async (test) => body(await find(), test),
  });
}

/** Like {@linkcode pythonTest}, but only in `deno task test:long`. */
export function longPythonTest(name: string, body: (python: string) => Promise<void>): void {
  if (isLong) pythonTest(name, body);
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
  const packages = isLong ? ["-r", REQUIREMENTS] : ["-c", REQUIREMENTS, ...NEEDED];
  const key = isLong ? base : base + NEEDED;
  const hash = createHash("sha256").update(key + await Deno.readTextFile(REQUIREMENTS));
  const folder = await cached(`python-${hash.digest("hex").slice(0, 12)}`, async (folder) => {
    await run(["python3", "-m", "venv", folder], { env: {} });
    // Programs compile the few modules that they use.
    const install = ["-m", "pip", "install", "--quiet", "--no-compile", ...packages];
    await run([`${folder}/bin/python`, ...install], { env: {} });
  });
  return `${folder}/bin/python`;
}
