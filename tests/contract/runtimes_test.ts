/** Runs the short set of scenarios with the TypeScript client, on the runtimes other than Deno. */

import { bundle } from "../client/bundle.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { nodePath } from "../nodejs/path.ts";
import { inChromium } from "./launchers/chromium.ts";
import { installed } from "./launchers/install.ts";
import { inProcess } from "./launchers/process.ts";
import { inWorkerd } from "./launchers/workerd.ts";
import { runScenarios } from "./runner.ts";
import { SCENARIOS } from "./scenarios/mod.ts";

const SHORT_SET = SCENARIOS.filter(({ everyRuntime }) => everyRuntime);
const CONCURRENCY = 4;

const bundled = (name: string) => bundle(new URL(`./drivers/${name}`, import.meta.url));

for (const [title, runtime] of [["Node", nodePath], ["Bun", () => installed("bun")]] as const) {
  Deno.test(`the TypeScript client keeps the contract on ${title}`, async (test) => {
    await using resources = new AsyncDisposableStack();
    const file = await Deno.makeTempFile({ suffix: ".mjs" });
    resources.defer(() => Deno.remove(file));
    await Deno.writeTextFile(file, await bundled("stdio_main.ts"));
    await runScenarios(test, inProcess([await runtime(), file]), SHORT_SET, CONCURRENCY);
  });
}

Deno.test("the TypeScript client keeps the contract on Chromium", browserOptions, async (test) => {
  await using browser = await launchBrowser();
  const launch = inChromium(browser, await bundled("typescript.ts"));
  await runScenarios(test, launch, SHORT_SET, CONCURRENCY);
});

Deno.test("the TypeScript client keeps the contract on workerd", async (test) => {
  const launch = inWorkerd(await installed("workerd"), await bundled("workerd_main.ts"));
  await runScenarios(test, launch, SHORT_SET, CONCURRENCY);
});
