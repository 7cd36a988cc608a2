/**
 * Gives a starting node the journals that its cores need. It never takes any away.
 *
 * | Step                                            | Identity | After a crash, a start |
 * | ----------------------------------------------- | -------- | ---------------------- |
 * | count the attempt (`attempts.ts`)               | old      |                        |
 * | write the draft, and read it back (`draft.ts`)  | old      | deletes the draft      |
 * | commit: write the identity with `newJournals`   | format 3 | finishes               |
 * | move files, delete the old ones (`finish.ts`)   | format 3 | finishes               |
 * | write the identity without `newJournals`        | new      |                        |
 *
 * Older releases refuse format 3, and open the directory at any other time. So they can write to the
 * old journals while a draft exists, which is why a draft is never resumed.
 *
 * @module
 */

import { messageOf } from "../../io/errors.ts";
import type { Disk, LogLine, Random } from "../../io/mod.ts";
import { formatSize } from "../../protocol/mod.ts";
import { type Identity, readIdentity, writeIdentity } from "../../storage/identity.ts";
import { SEGMENT_BYTES } from "../../storage/journal/mod.ts";
import type { Config } from "../config/mod.ts";
import { ownersOf, type RolesConfig } from "../shard_roles.ts";
import { checkAttempts, readAttempts, writeAttempts } from "./attempts.ts";
import { discardDraft, writeDraft } from "./draft.ts";
import { finishJournals } from "./finish.ts";
import { checkRoom, draftBytes, journalBytes } from "./room.ts";

/** Rewriting this much can take so long that an operator would take a silent start for a hang. */
const SLOW_BYTES = 256 << 20;

/** The options that decide about a node's journals. */
export type JournalsConfig = RolesConfig & Pick<Config, "dataDir" | "raftGroupCount"> & {
  /** Number of journals. By default, one for each shard that has groups. */
  readonly journalCount?: number | undefined;
  /** Size of the segments of added journals. By default, the usual one. */
  readonly segmentBytes?: number | undefined;
  /** Journal data that may stay in memory during a start. By default, there is no limit. */
  readonly replayBytes?: number;
};

/** Returns how many journals a node should have. */
export function wantedJournals(config: JournalsConfig): number {
  return Math.min(config.journalCount ?? ownersOf(config), config.raftGroupCount);
}

/**
 * Returns whether a node lacks journals, and nothing speaks against adding them. Logs it if something
 * does.
 *
 * @param found the open data directory. Without a completed start, it may lack files.
 */
export async function shouldAddJournals(
  config: JournalsConfig,
  found: Pick<Identity, "journalCount" | "hasStarted">,
  disk: Disk,
  log: LogLine,
): Promise<boolean> {
  if (!lacksJournals(config, found)) return false;
  const { dataDir, segmentBytes = SEGMENT_BYTES } = config;
  try {
    await checkAttempts(disk, dataDir);
    const bytes = await journalBytes(disk, dataDir);
    await checkRoom(disk, dataDir, draftBytes(bytes, wantedJournals(config), segmentBytes));
    if (bytes >= SLOW_BYTES) {
      log(`adding journals, which rewrites ${formatSize(bytes)}, so this start takes longer`);
    }
    return true;
  } catch (reason) {
    log(keptLine(config, found, messageOf(reason)), "warn");
    return false;
  }
}

/**
 * Adds the journals that a directory lacks, and returns its identity. If that fails before the commit,
 * logs why, and returns the identity that was found. The caller has the directory's lock.
 *
 * @throws Error if it fails later. The next start then finishes it.
 */
export async function addJournals(
  config: JournalsConfig,
  found: Identity,
  io: { readonly disk: Disk; readonly random: Random },
  log: LogLine,
): Promise<Identity> {
  if (!lacksJournals(config, found)) return found;
  const { dataDir: directory, segmentBytes = SEGMENT_BYTES, replayBytes = Infinity } = config;
  const { disk, random } = io, journalCount = wantedJournals(config);
  let crashes: number | undefined;
  let committed: Identity;
  try {
    crashes = await readAttempts(disk, directory);
    await writeAttempts(disk, directory, crashes + 1);
    const newJournals = await writeDraft(found, {
      ...{ disk, random, log, directory, segmentBytes },
      count: journalCount,
      waitingBytesMax: replayBytes,
    });
    await checkRoom(disk, directory, 0);
    committed = { ...found, journalCount, newJournals };
    // mark: a node commits new journals
    await writeIdentity(disk, directory, committed);
  } catch (reason) {
    // A write that fails can still have replaced the identity, so only the file can tell.
    const stored = await readIdentity(disk, directory);
    if (stored === undefined) throw reason;
    if (stored.newJournals !== undefined) return await finishJournals(disk, directory, stored, log);
    // mark: a node keeps its journals after an attempt has failed
    await discardDraft(disk, directory, log);
    // This attempt didn't crash. If that can't be recorded, the node merely gives up earlier.
    if (crashes !== undefined) await writeAttempts(disk, directory, crashes).catch(() => {});
    log(
      keptLine(config, found, `${messageOf(reason)}; once that is fixed, restart the node`),
      "warn",
    );
    return found;
  }
  return await finishJournals(disk, directory, committed, log);
}

/** A reader has no groups, and a node in memory mode has never started before. */
function lacksJournals(
  config: JournalsConfig,
  { journalCount, hasStarted }: Pick<Identity, "journalCount" | "hasStarted">,
): boolean {
  return hasStarted && config.role !== "reader" && journalCount < wantedJournals(config);
}

function keptLine(
  config: JournalsConfig,
  { journalCount }: Pick<Identity, "journalCount">,
  why: string,
): string {
  return `cannot add journals, so this node keeps ${journalCount} instead of ` +
    `${wantedJournals(config)}, which limits its write throughput: ${why}`;
}
