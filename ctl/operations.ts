/**
 * Runs and polls long-running operations on a node: creating and verifying backups.
 *
 * @module
 */

import type { NamedBackup, Operation } from "../protocol/mod.ts";
import { CallError, type NodeClient } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { CliError, messageOf } from "./errors.ts";
import { retrying } from "./retry.ts";
import { askInTurn } from "./round_robin.ts";
import { pause } from "./time.ts";

/** How long to keep polling a node that doesn't respond, since it may be restarting. */
const SILENT_MS_MAX = 30_000;
const POLL_MS = 300;

/** An operation's outcome is unknown, because its node has restarted or doesn't respond. */
export class OperationLost extends CliError {}

/** Called with the state of a running operation. */
export type OnProgress = (operation: Operation) => void;

/**
 * Has the cluster make a backup.
 *
 * @param isTemporary whether the cluster deletes the backup once its last hold ends
 * @throws {OperationLost}
 */
export async function makeBackup(
  cluster: Cluster,
  onProgress: OnProgress,
  isTemporary = false,
): Promise<NamedBackup> {
  const request = crypto.randomUUID().slice(0, 8);
  const { backup } = await follow(
    cluster,
    (node) => node.beginBackup(isTemporary, request),
    onProgress,
  );
  if (backup === undefined) throw new CliError("the node did not return the id of the backup");
  return backup;
}

/** Asks the cluster to verify a backup by reading all its data. Returns the problems found. */
export async function verifyBackup(
  cluster: Cluster,
  id: string,
  onProgress: OnProgress,
): Promise<readonly string[]> {
  const { problems = [] } = await follow(cluster, (node) => node.verifyBackup(id), onProgress);
  return problems;
}

/** Begins an operation on any node, and waits until it is done. */
async function follow(
  { nodes }: Pick<Cluster, "nodes">,
  begin: (node: NodeClient) => Promise<Operation>,
  onProgress: OnProgress,
): Promise<Operation> {
  const isUndone = (error: CallError) => error.isTransient && !error.mayBeDone;
  const begun = await askInTurn(nodes, async (node) => {
    const operation = await begin(node).catch((error) => {
      if (!(error instanceof CallError) || !error.mayBeDone) throw error;
      // Retry on the same node, which recognizes the repeated request. Another node would start a
      // second operation.
      return askInTurn([node], begin).catch((error) => Promise.reject(lost(node, error)));
    });
    return { node, operation };
  }, isUndone);
  const { node } = begun;
  let { operation } = begun;
  while (operation.state === "running") {
    onProgress(operation);
    await pause(POLL_MS);
    operation = await retrying(
      () => node.operation(operation.id),
      (error, _, ms) =>
        error instanceof CallError && error.isTransient && !error.isLate && ms <= SILENT_MS_MAX,
    ).catch((error) => Promise.reject(error instanceof CallError ? lost(node, error) : error));
  }
  // A node may only notice its fault through this operation, whose findings then mean nothing.
  const hasFailed = operation.state === "failed" || Boolean(operation.problems?.length);
  if (hasFailed && nodes.length > 1 && !await node.isFit(0)) {
    return await follow({ nodes: nodes.filter((other) => other !== node) }, begin, onProgress);
  }
  if (operation.state === "failed") {
    throw new CliError(operation.error ?? "the node gave no reason");
  }
  return operation;
}

function lost({ id }: NodeClient, error: CallError): OperationLost {
  const why = error.status === 404 ? "restarted" : "stopped responding";
  const detail = error.status === 404 ? "" : `: ${messageOf(error)}`;
  return new OperationLost(`node ${id} ${why} before it was done${detail}`);
}
