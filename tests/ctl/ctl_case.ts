/**
 * Runs tests of `ursulactl` with their own cluster. It is removed afterwards, and its logs are
 * shown after an error.
 *
 * @module
 */

import { Cluster, type ClusterOptions } from "../cluster/cluster.ts";
import { runOn } from "../cluster/cluster_case.ts";
import { simTest } from "../cluster/simulation.ts";
import { Supervisor } from "./supervisor.ts";

/** The function of a test. */
export type CtlBody = (cluster: Cluster, supervisor: Supervisor, config: string) => Promise<void>;

/** Adds a test. `body` gets a cluster with nodes that are ready, and the path of its manifest. */
export function ctlTest(name: string, options: ClusterOptions, body: CtlBody): void {
  Deno.test(name, () => withOperatedCluster(options, body));
}

/** Adds such a test in the simulator. The long run repeats it with processes. */
export function simCtlTest(name: string, options: ClusterOptions, body: CtlBody): void {
  simTest(name, () => withOperatedCluster(options, body));
}

/** Runs `body` with its own cluster, up to a time limit. */
export async function withOperatedCluster(
  options: ClusterOptions,
  body: CtlBody,
  msMax?: number,
): Promise<void> {
  const cluster = await Cluster.prepare(options);
  await using supervisor = new Supervisor(cluster);
  const operated = () => body(cluster, supervisor, supervisor.manifest());
  await runOn(cluster, operated, msMax);
}
