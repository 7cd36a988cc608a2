import assert from "node:assert/strict";
import { envName, OPTION_KEYS, OPTIONS } from "../../node/config/options.ts";
import { EXIT_USAGE } from "../../node/config/cli.ts";
import { readProjectFile } from "../conventions/source.ts";
import { deployFile } from "./files.ts";

/** Returns a setting of the unit. */
async function setting(name: string): Promise<string | undefined> {
  return new RegExp(`^${name}=(.*)$`, "m").exec(await deployFile("ursula.service"))?.[1];
}

Deno.test("deploy/ursula.service gives a node time to stop, and doesn't restart it after a disk failure", async () => {
  const fatal = /EXIT_FATAL = (\d+)/.exec(await readProjectFile("server/exit.ts"))?.[1];
  assert.equal(await setting("RestartPreventExitStatus"), `${EXIT_USAGE} ${fatal}`);
  assert.equal(await setting("Restart"), "on-failure");
  assert.equal(await setting("StartLimitIntervalSec"), "0", "it never gives up");
  assert.equal(await setting("KillSignal"), "SIGTERM");
  assert.ok(Number(await setting("TimeoutStopSec")) > 10);
  assert.equal(await setting("ProcSubset"), undefined, "the boot's id must be seen");
});

Deno.test("the files of deploy/ only use existing options", async () => {
  const known = new Set([...OPTION_KEYS.map((key) => envName(OPTIONS[key].flag)), "URSULA_CONFIG"]);
  const flags = new Set(OPTION_KEYS.map((key) => OPTIONS[key].flag));
  for (
    const name of [
      "ursula.service",
      "Dockerfile",
      "compose.yaml",
      "compose.garage.yaml",
      "compose.minio.yaml",
    ]
  ) {
    const text = await deployFile(name);
    for (const [variable] of text.matchAll(/\bURSULA_[A-Z0-9_]+/g)) {
      assert.ok(known.has(variable), `${name}: ${variable}`);
    }
    for (
      const [, flag = ""] of text.matchAll(/^(?!.*docker compose).*ursula(?::\S+)? .*--([a-z-]+)/gm)
    ) {
      assert.ok(flags.has(flag), `${name}: --${flag}`);
    }
  }
});
