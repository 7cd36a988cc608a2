/** Runs the scenarios with both Python clients. */

import { isLong } from "../long.ts";
import { ENV, PACKAGE, pythonTest } from "../python/environment.ts";
import { inProcess } from "./launchers/process.ts";
import { runScenarios } from "./runner.ts";
import { SCENARIOS } from "./scenarios/mod.ts";

/** The arguments of Python for each mode of the driver. */
const MODES = { asyncio: [], threads: [], gevent: ["-m", "gevent.monkey"] };

/**
 * Threads and gevent run the same blocking client. So outside the long run, gevent only has the short
 * set, and the scenarios that threads can't run because they can't be interrupted.
 */
const FOR_GEVENT = SCENARIOS.filter(({ everyRuntime, needs }) =>
  isLong || everyRuntime || needs?.includes("call control")
);

for (const [mode, args] of Object.entries(MODES)) {
  pythonTest(`the Python client keeps the contract with ${mode}`, async (python, test) => {
    const env = { ...ENV, PYTHONPATH: `${PACKAGE}/src:${PACKAGE}/tests` };
    const launch = inProcess([python, ...args, `${PACKAGE}/tests/contract_driver.py`, mode], env);
    await runScenarios(test, launch, mode === "gevent" ? FOR_GEVENT : SCENARIOS, 8);
  });
}
