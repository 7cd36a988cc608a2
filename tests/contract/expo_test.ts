/** Runs the contract, and the checks for apps, with the JavaScript of React Native and Expo. */

import { run } from "../install/commands.ts";
import { isLong } from "../long.ts";
import { SMALL, startServer } from "../server.ts";
import { type AppFetch, prepareApps } from "./expo/app.ts";
import { WITH_ANY_FETCH, WITH_STREAMS, WITHOUT_STREAMS } from "./expo/checks.ts";
import { openOtherServer } from "./expo/other_server.ts";
import { inProcess } from "./launchers/process.ts";
import { runScenarios } from "./runner.ts";
import { checkpointLoad } from "./scenarios/checkpoints.ts";
import { SCENARIOS } from "./scenarios/mod.ts";
import { firstLoads } from "./scenarios/snapshots.ts";

const CHECKPOINT_LOAD = checkpointLoad(true);
const FIRST_LOADS = [
  ...firstLoads(true).map((one) => ({ ...one, name: `snapshots: ${one.name}` })),
  { ...CHECKPOINT_LOAD, name: `checkpoints: ${CHECKPOINT_LOAD.name}` },
];
/** An app has no `crypto` to verify a webhook, and can't receive one. */
const FOR_APPS = SCENARIOS.filter(({ name }) => !/webhook/.test(name))
  .map((scenario) => FIRST_LOADS.find(({ name }) => name === scenario.name) ?? scenario);
/** React Native's `fetch` returns nothing of a body that breaks, so a download can't resume. */
const FOR_POLLING = FOR_APPS.filter(({ name }) => !/breaks after every/.test(name));
const SHORT_SET = FOR_POLLING.filter(({ everyRuntime }) => everyRuntime);
const CONCURRENCY = 10;

const folder = await Deno.makeTempDir({ prefix: "ursula-expo-" });
Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));
let prepared: ReturnType<typeof prepareApps> | undefined;

async function appOf(main: string, fetch: AppFetch) {
  prepared ??= prepareApps(folder);
  return await (await prepared)(new URL(main, import.meta.url), fetch);
}

Deno.test("the TypeScript client keeps the contract with Expo's fetch", async (test) => {
  const { command, env } = await appOf("./drivers/stdio_main.ts", "expo");
  await runScenarios(test, inProcess(command, env), FOR_APPS, CONCURRENCY);
});

Deno.test("the TypeScript client keeps the contract with React Native's fetch", async (test) => {
  const { command, env } = await appOf("./expo/polling_main.ts", "react-native");
  await runScenarios(test, inProcess(command, env), isLong ? FOR_POLLING : SHORT_SET, CONCURRENCY);
});

for (
  const [fetch, checks] of [
    ["expo", { ...WITH_ANY_FETCH, ...WITH_STREAMS }],
    ["react-native", { ...WITH_ANY_FETCH, ...WITHOUT_STREAMS }],
  ] as const
) {
  Deno.test(`an app works with the fetch of ${fetch}`, async (test) => {
    await using resources = new AsyncDisposableStack();
    const other = await openOtherServer(resources);
    const args = ["--core-count", "1", "--proxy-allow", `${other}/*`];
    const server = resources.use(await startServer({ memory: true, env: SMALL, args }));
    const { command, env } = await appOf("./expo/checks_main.ts", fetch);
    const urls = JSON.stringify({ server: server.url, other });
    for (const name of Object.keys(checks)) {
      await test.step(name, async () => void await run(folder, [...command, name, urls], env));
    }
  });
}
