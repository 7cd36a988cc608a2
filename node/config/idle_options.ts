/**
 * Settings that have no effect, because of others.
 *
 * @module
 */

import { type OptionKey, OPTIONS } from "./options.ts";
import { type Config, ConfigError } from "./types.ts";

/**
 * Environment variables that are meant for clients and `ursulactl`. They are often set in the
 * shell that starts a server.
 */
export const CLIENT_VARIABLES: readonly string[] = [
  "URSULA_TOKEN",
  "URSULA_FROM_TOKEN",
  "URSULA_URL",
];

/**
 * Returns warnings about settings that have no effect because of other settings.
 *
 * @param isGiven whether the operator has set an option
 */
export function idleOptionWarnings(
  { cluster, authFile, raftMemory }: Config,
  isGiven: (key: OptionKey) => boolean,
  env: Readonly<Record<string, string | undefined>>,
): string[] {
  const warnings: string[] = [];
  if (cluster.join !== undefined && isGiven("nodeId")) {
    warnings.push(
      "ignored --raft-node-id: with --join, the cluster chooses the id, and a node without data at a " +
        "new address is added as a further node",
    );
  }
  const lacksSecret = cluster.listen === undefined && cluster.secret === undefined && !raftMemory;
  if (lacksSecret && isGiven("clusterListen")) {
    warnings.push("ignored --cluster-listen: no node can join without URSULA_CLUSTER_SECRET");
  }
  if (env.URSULA_TOKEN && authFile === undefined) {
    warnings.push(
      "URSULA_TOKEN is only for clients: without --auth-file, the server needs no token",
    );
  }
  return warnings;
}

/**
 * @param isGiven whether the operator has set an option
 * @throws {ConfigError} if the operator counts on automatic backups that the node won't make
 */
export function refuseIdleBackups(config: Config, isGiven: (key: OptionKey) => boolean): void {
  // A node that joins gets the backend from its cluster.
  const mayGetS3 = config.cluster.join !== undefined && !isGiven("coldBackend");
  if (config.coldBackend === "s3" || config.coldMoveTo !== undefined || mayGetS3) return;
  for (const key of ["backupIntervalMs", "backupRetentionMs"] as const) {
    if (!isGiven(key) || config[key] === 0) continue;
    throw new ConfigError(
      `--${OPTIONS[key].flag} has no effect, because automatic backups need ` +
        `--${OPTIONS.coldBackend.flag} s3; remove it, and schedule "ursulactl backup --to FOLDER"`,
    );
  }
}
