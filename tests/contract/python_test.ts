/** Runs all scenarios with the Python client. */

import { ENV, PACKAGE, pythonTest } from "../python/environment.ts";
import { inProcess } from "./launchers/process.ts";
import { runScenarios } from "./runner.ts";
import { SCENARIOS } from "./scenarios/mod.ts";

pythonTest("the Python client keeps the contract", async (python, test) => {
  const launch = inProcess([python, `${PACKAGE}/tests/contract_driver.py`], ENV);
  await runScenarios(test, launch, SCENARIOS, 8);
});
