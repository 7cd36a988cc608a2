/** Runs the clients' contract with the Rust client. */

import { inProcess } from "../contract/launchers/process.ts";
import { runScenarios } from "../contract/runner.ts";
import { SCENARIOS } from "../contract/scenarios/mod.ts";
import { build, rustTest } from "./cargo.ts";

rustTest("the Rust client keeps the contract", async (test) => {
  await runScenarios(test, inProcess([await build("contract_driver")]), SCENARIOS, 8);
});
