import { type BackupFile, type BackupManifest, isStoreKey } from "../protocol/mod.ts";
import type { FolderChange, WantedFile } from "./backup_folder.ts";
import { CallError, type NodeClient } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { CliError, messageOf } from "./errors.ts";
import { inParallel } from "../client/parallel.ts";
import { askInTurn } from "./round_robin.ts";

const FILES_AT_A_TIME = 8;

/** No node can provide a file of the backup. A newer backup may not need that file. */
export class FileMissing extends CliError {}

/** Totals of the files copied so far. */
export interface Copied {
  files: number;
  bytes: number;
}

/**
 * Copies all files of a backup into a folder, skipping files that the folder already has.
 *
 * @param copied incremented for each file that is copied
 * @param onFile called with the number of finished files and the total
 * @returns the manifest for the folder
 * @throws {FileMissing}
 */
export async function copyBackup(
  cluster: Cluster,
  manifest: BackupManifest,
  folder: FolderChange,
  copied: Copied,
  onFile: (done: number, total: number) => void,
): Promise<BackupManifest> {
  /** The files to copy, by key, each with the nodes that can serve it. */
  const wanted = new Map<string, { file: WantedFile; nodes: readonly NodeClient[] }>();
  const objects = new Set<string>();
  await inParallel(manifest.groups, FILES_AT_A_TIME, async ({ files, node_id }) => {
    const nodes = node_id === undefined ? cluster.nodes : [cluster.node(node_id)];
    for (const file of files) wanted.set(file.key, { file, nodes });
    const first = files[0]?.key ?? "";
    for (const file of await fromAny(nodes, first, (node) => node.objects(first))) {
      objects.add(file.key);
      wanted.set(file.key, { file, nodes });
    }
  });
  const found = new Map<string, BackupFile>();
  await inParallel(wanted.values(), FILES_AT_A_TIME, async ({ file, nodes }) => {
    const { key, size } = file;
    if (!isStoreKey(key)) {
      throw new CliError(`a node returned an invalid file name ${JSON.stringify(key)}`);
    }
    let kept = await folder.find(file);
    if (kept === undefined) {
      kept = await fromAny(nodes, key, (node) => folder.add(file, node.file(key)));
      copied.files++;
      copied.bytes += size;
    }
    found.set(key, kept);
    onFile(found.size, wanted.size);
  });
  const { temporary: _, ...lasting } = manifest;
  return {
    ...lasting,
    kept: true,
    groups: manifest.groups.map(({ node_id: _, ...group }) => group),
    objects: [...objects].sort().map((key) => found.get(key) as BackupFile), // all were found
  };
}

/**
 * Calls `ask` with one node after another, until one of them provides the file `key`.
 *
 * @throws {FileMissing} if no node can serve the file
 */
async function fromAny<T>(
  nodes: readonly NodeClient[],
  key: string,
  ask: (node: NodeClient) => Promise<T>,
): Promise<T> {
  // These errors are worth a retry: the node may be restarting, or not have the file yet.
  const shouldRetry = ({ isTransient, status }: CallError) =>
    isTransient || status === 404 || status >= 500;
  try {
    return await askInTurn(nodes, ask, shouldRetry);
  } catch (error) {
    if (!(error instanceof CallError) || !shouldRetry(error)) throw error;
    throw new FileMissing(`${key}: ${messageOf(error)}`);
  }
}
