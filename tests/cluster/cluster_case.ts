/**
 * Runs tests with their own cluster. At the end, all replicas must have the same data. Then the
 * cluster is removed. Its logs are shown after an error.
 *
 * @module
 */

import { isLong } from "../long.ts";
import { SMALL } from "../server.ts";
import { Cluster, type ClusterOptions } from "./cluster.ts";
import { isSimulated } from "./hosts.ts";
import { endWithSameReplicas } from "./replicas.ts";

/** A test that takes longer hangs. */
const TEST_MS_MAX = 600_000;
/** Nodes start in half the time with fewer groups than the server's default. */
const GROUPS = isLong ? undefined : 8;

/** Adds a test. All nodes of its cluster are ready. By default, it has 8 groups. */
export function clusterTest(
  name: string,
  options: ClusterOptions,
  body: (cluster: Cluster) => Promise<void>,
): void {
  Deno.test(name, () => withCluster(options, body));
}

/** Has what all tests of {@linkcode sharedClusterTest} need. */
const SHARED: ClusterOptions = {
  cores: 2,
  groups: 4,
  args: ["--proxy-allow", "http://localhost:*/*"],
};
const sharing: [name: string, body: (cluster: Cluster) => Promise<void>][] = [];

/**
 * Adds a test of what the simulator can't show: threads, sockets and killed processes. Such tests
 * are the steps of one test, since starting processes costs more than most of them. Only in the long
 * run does each get its own cluster, with these options.
 */
export function sharedClusterTest(
  name: string,
  options: ClusterOptions,
  body: (cluster: Cluster) => Promise<void>,
): void {
  if (isLong) return clusterTest(name, options, body);
  if (sharing.push([name, body]) > 1) return;
  Deno.test("in a cluster of processes with two shards", (test) =>
    withCluster(SHARED, async (cluster) => {
      for (const [name, body] of sharing) {
        await cluster.startAll();
        await test.step(name, () => body(cluster));
      }
    }));
}

/** Runs `body` with its own cluster, up to a time limit. */
export async function withCluster(
  options: ClusterOptions,
  body: (cluster: Cluster) => Promise<void>,
  msMax?: number,
): Promise<void> {
  const env = { ...!isSimulated() && SMALL, ...options.env };
  await runOn(await Cluster.prepare({ groups: GROUPS, ...options, env }), body, msMax);
}

/**
 * Starts the nodes of a cluster, runs `body` up to a time limit, compares the replicas, and removes
 * the cluster.
 */
export async function runOn(
  cluster: Cluster,
  body: (cluster: Cluster) => Promise<void>,
  msMax = TEST_MS_MAX,
): Promise<void> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => late.reject(new Error(`not done within ${msMax / 1000} s`)),
    msMax,
  );
  const running = cluster.startAll().then(() => body(cluster)).then(() => {
    cluster.assertAlive();
    return endWithSameReplicas(cluster);
  });
  try {
    await Promise.race([running, late.promise]);
  } catch (error) {
    console.log(await cluster.logs());
    throw error;
  } finally {
    clearTimeout(timer);
    await cluster[Symbol.asyncDispose]();
    // Without its cluster, a hanging body ends soon. Nothing must continue after the test.
    await running.catch(() => {});
  }
}
