/**
 * Runs scenarios with one kind of driver, as the steps of a test.
 *
 * @module
 */

import { Driver, type Launch } from "./driver.ts";
import { Network } from "./network.ts";
import type { Feature } from "./protocol.ts";
import type { Context, Scenario } from "./scenario.ts";
import { openServer, type Server, TOKENS } from "./server.ts";

const FILTER = new RegExp(Deno.env.get("URSULA_TEST_SCENARIO") ?? "");
/** Steps that overlap can't be checked for leaks. Their test is. */
const OVERLAPPING = { sanitizeOps: false, sanitizeResources: false, sanitizeExit: false };

/**
 * Runs the scenarios for which the driver has the features. A driver runs one scenario at a time, so
 * that a crash or an endless loop only fails the scenario that causes it.
 *
 * @param concurrency the number of drivers; scenarios mostly wait
 */
export async function runScenarios(
  test: Deno.TestContext,
  launch: Launch,
  scenarios: readonly Scenario[],
  concurrency: number,
): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const server = await openServer(resources);
  let other: Promise<Server> | undefined;
  const servers = { server, otherServer: () => other ??= openServer(resources) };
  const features = await featuresOf(launch);
  const waiting = scenarios.filter(({ name, needs = [] }) =>
    FILTER.test(name) && needs.every((feature) => features.includes(feature))
  );

  async function runUntilFailure(): Promise<void> {
    await using client = await Driver.launch(launch);
    for (let scenario = waiting.shift(); scenario; scenario = waiting.shift()) {
      const fn = runScenario.bind(undefined, scenario, client, servers, launch);
      if (!await test.step({ name: scenario.name, fn, ...OVERLAPPING })) return;
    }
  }

  await Promise.all(Array.from({ length: Math.min(concurrency, waiting.length) }, async () => {
    while (waiting.length) await runUntilFailure();
  }));
}

async function featuresOf(launch: Launch): Promise<Feature[]> {
  await using driver = await Driver.launch(launch);
  return await driver.run({ op: "features" }) as Feature[];
}

async function runScenario(
  scenario: Scenario,
  client: Driver,
  { server, otherServer }: Pick<Context, "server" | "otherServer">,
  launch: Launch,
): Promise<void> {
  await using network = await Network.open(server.url);
  const bucket = `test-${crypto.randomUUID().slice(0, 8)}`;
  await server.createBucket(bucket);
  await using resources = new AsyncDisposableStack();
  const settings = { urls: [network.url], token: TOKENS.valid, ...scenario.settings };

  async function launchClient(): Promise<Driver> {
    const other = resources.use(await Driver.launch(launch));
    await other.run({ op: "connect", ...settings });
    return other;
  }

  await client.run({ op: "connect", ...settings });
  const stream = `${bucket}/a`;
  const context = { client, network, server, bucket, stream, resources, launchClient, otherServer };
  await scenario.run(context);
  network.assertAllFired();
  await client.run({ op: "reset" });
}
