/**
 * Tests the single executables outside the checkout, with no runtime on the PATH. It builds those
 * for Node, unless `URSULA_TEST_BINARIES` names a folder with executables for Node or Deno.
 */

import assert from "node:assert/strict";
import manifest from "../../deno.json" with { type: "json" };
import { dependencies } from "../conventions/licenses.ts";
import { conformanceTest, SDK, telemetryTest } from "../install/bundled.ts";
import { OFFLINE, ROOT, run } from "../install/commands.ts";
import { productionTest } from "../install/production.ts";
import { smokeTest } from "../install/smoke.ts";
import { isLong } from "../long.ts";

const GIVEN = Deno.env.get("URSULA_TEST_BINARIES");
/** The native addon of cbor-x and its loader, which the executables leave out. */
const NATIVE = /cbor-extract|node-gyp-build|detect-libc/;

const cwd = await Deno.makeTempDir({ prefix: "ursula-binary-" });
const bin = `${cwd}/bin`;
const env = { ...OFFLINE, PATH: bin };
const installed = { command: ["ursula"], cwd, env };

Deno.test.beforeAll(async () => {
  await Deno.mkdir(bin);
  if (GIVEN === undefined) await run(cwd, ["npm", "--prefix", ROOT, "run", "binary", "bin"]);
  else await run(ROOT, ["cp", `${GIVEN}/ursula`, `${GIVEN}/ursulactl`, bin]);
  if (Deno.build.os === "linux") await run(bin, ["sh", "-c", 'ln -s "$(command -v flock)"']);
});

Deno.test.afterAll(() => Deno.remove(cwd, { recursive: true }));

Deno.test("the executables print their version, and work under any name", async () => {
  for (const [name, other] of [["ursula", "ursulactl"], ["ursulactl", "ursula"]] as const) {
    assert.ok((await run(cwd, [name, "--version"], env)).includes(manifest.version));
    await Deno.link(`${bin}/${name}`, `${cwd}/${other} 2`);
    await Deno.symlink(`${other} 2`, `${cwd}/${other}`);
    const help = await run(cwd, [`${cwd}/${other}`, "--help"], env);
    assert.match(help, RegExp(`^.*: ${name}\\s`));
  }
});

Deno.test("the executables pass the smoke test", () => smokeTest(installed, ["ursulactl"]));

Deno.test("the executables work with TLS, JWTs, folds and S3, and after a kill", () =>
  productionTest(cwd, env));

// In normal runs, `tests/install/packages_test.ts` has the suite for the bundled server.
Deno.test(
  "the server's executable passes the official suite",
  { ignore: !isLong && GIVEN === undefined },
  () => conformanceTest(env),
);

Deno.test(
  "the server's executable exports telemetry",
  { ignore: GIVEN !== undefined },
  () => telemetryTest(env, `--require=${SDK}/register`),
);

Deno.test("npm run binary writes the licenses of all bundled code", {
  ignore: GIVEN !== undefined,
}, async () => {
  const text = await Deno.readTextFile(`${bin}/LICENSES.txt`);
  const bundled = dependencies().filter(({ name }) => !NATIVE.test(name));
  assert.deepEqual(bundled.filter(({ name }) => !text.includes(`= ${name} `)), []);
  assert.ok(text.includes("Copyright Node.js contributors"));
});
