/**
 * The Python client with the faults that pages get, while nodes are killed. In the short run, only
 * `python/tests` has faults, one at a time.
 */

import assert from "node:assert/strict";
import { type Faults, networkFaults, openRoute } from "../browser_faults/network.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { withCluster } from "../cluster/cluster_case.ts";
import { pause, random } from "../crash/random.ts";
import { ENV, longPythonTest, PACKAGE } from "./environment.ts";

const SEED = Number(Deno.env.get("URSULA_FAULTS_SEED") ?? Date.now() % 2 ** 31);
/** Each round has each fault once. */
const ROUNDS = 10;
const SETTLE_MS_MAX = 180_000;

longPythonTest(
  "Python programs store, read and answer each message once while networks and nodes fail",
  (python) => withCluster({}, (cluster) => runTrial(cluster, python)),
);

async function runTrial(cluster: Cluster, python: string): Promise<void> {
  const next = random(SEED);
  await using resources = new AsyncDisposableStack();
  const routes = cluster.nodes.map(({ url }) => openRoute(resources, () => url));
  const faults: Faults = {
    ...networkFaults(cluster, routes, [], next),
    "responses are lost": async () => {
      for (const { link } of routes) link.cut(["in"]);
      await pause(100 + next() * 400);
      for (const { link } of routes) link.break();
      for (const { link } of routes) link.heal();
    },
    "a node is killed": async () => {
      const node = cluster.node(1 + Math.floor(next() * cluster.nodes.length));
      await node.kill();
      await node.start();
    },
  };

  const program = resources.use(
    new Deno.Command(python, {
      args: ["tests/trial.py", ...routes.map(({ url }) => url)],
      cwd: PACKAGE,
      env: ENV,
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn(),
  );
  const errors = new Response(program.stderr).text();
  const lines = program.stdout.pipeThrough(new TextDecoderStream()).values();
  // Its first line says that it has begun.
  await lines.next();
  const done: string[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const waiting = Object.entries(faults);
    while (waiting.length > 0) {
      for (const [name, fault] of waiting.splice(Math.floor(next() * waiting.length), 1)) {
        done.push(name);
        await fault();
        await pause(next() * 500);
      }
    }
  }
  for (const { link } of routes) link.delayMs = 0;

  const endedMs = performance.now();
  await program.stdin.close();
  const timer = setTimeout(() => program.kill("SIGINT"), SETTLE_MS_MAX);
  const result = (await Array.fromAsync(lines)).join("").trim();
  const { success } = await program.status;
  clearTimeout(timer);
  assert.ok(success, `URSULA_FAULTS_SEED=${SEED}\n${done.join("\n")}\n${await errors}`);
  const settleMs = Math.round(performance.now() - endedMs);
  console.log(`  ${done.length} faults, ${result}, complete after ${settleMs} ms`);
}
