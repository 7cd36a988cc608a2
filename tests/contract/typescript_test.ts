/** Runs all scenarios with the TypeScript client, on Deno. */

import { fileURLToPath } from "node:url";
import { inProcess } from "./launchers/process.ts";
import { runScenarios } from "./runner.ts";
import { SCENARIOS } from "./scenarios/mod.ts";

const MAIN = fileURLToPath(new URL("./drivers/stdio_main.ts", import.meta.url));

Deno.test("the TypeScript client keeps the contract on Deno", async (test) => {
  const launch = inProcess([Deno.execPath(), "run", "-A", "--no-config", MAIN]);
  await runScenarios(test, launch, SCENARIOS, 10);
});
