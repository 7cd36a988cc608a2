/**
 * Recoveries on new machines, from each kind of source in `docs/recovery.md`.
 *
 * @module
 */

import { posix } from "node:path";
import type { SimDisk } from "../disk.ts";
import { DATA_DIRECTORY, peerList } from "../node_setup.ts";
import { oneOf } from "../plan.ts";
import { describe, type SimNode } from "../sim_node.ts";
import { Checks } from "./checks.ts";
import type { Operator } from "./operator.ts";
import { insist } from "./procedures.ts";

const START_MS = 8_000;
/** After this time, every replica has stored that an entry is committed. */
const STORED_MS = 3_000;
/** Where the first machine gets a folder. */
export const COPY = `${DATA_DIRECTORY}/old`;

/** A folder to recover from. */
interface Folder {
  readonly disk: SimDisk;
  readonly path: string;
}

/** Saves the data, loses all machines a little later, and recovers on new ones. */
export async function recover(operator: Operator): Promise<void> {
  const { site, random } = operator;
  const backupMs = site.nowMs;
  const folder = await save(operator);
  await site.pause(random.next() * 5_000);
  for (const writer of operator.writers) writer.mayLoseSince(backupMs);
  for (const machine of site.machines) {
    if (machine.running) machine.cutPower();
    machine.wipe();
  }
  const lost = [...site.machines];
  const ids = Array.from({ length: oneOf(random, [1, 3]) }, (_, at) => lost.length + at + 1);
  const raftPeers = ids.length > 1 ? peerList(ids) : undefined;
  const machines = ids.map(() => site.addMachine({ raftPeers, recover: folder ? COPY : "latest" }));
  for (const machine of lost) site.retired.add(machine);
  site.isRecovered = true;
  operator.checks = new Checks(site, ids.length);
  const [first] = machines as [SimNode]; // There are one or three.
  if (folder !== undefined) await copyFolder(folder, first.disk);
  for (const machine of machines) site.start(machine);
  if (random.chance(0.5)) await interrupt(operator, first);
  await site.until(() => machines.every(({ nodeId }) => nodeId !== undefined), START_MS);
  await insist(operator, "wait-ready");
}

/** Makes a backup, or copies the disk of a node with all groups. Undefined if the data is in S3. */
async function save(operator: Operator): Promise<Folder | undefined> {
  const { site, random, checks: { members } } = operator;
  if (site.options.coldBackend === "s3" && random.chance(0.6)) {
    return void await insist(operator, "backup");
  }
  const survivor = operator.anyNode();
  const hasAll = () =>
    members.groups.every(({ voters }, id) =>
      members.isAtRest(id) && voters.includes(survivor.member)
    );
  if (random.chance(0.5) && hasAll()) {
    await site.pause(STORED_MS);
    if (hasAll()) return { disk: survivor.disk.copy(), path: DATA_DIRECTORY };
  }
  await insist(operator, "backup --to last");
  return { disk: operator.disk, path: "/last" };
}

/** Copies a folder to {@linkcode COPY} on another disk. */
export async function copyFolder({ disk, path }: Folder, to: SimDisk): Promise<void> {
  for (const name of disk.paths().filter((name) => name.startsWith(`${path}/`))) {
    const target = COPY + name.slice(path.length);
    await to.makeDirectory(posix.dirname(target));
    const file = await to.open(target, { create: true });
    await file.write(disk.content(name), 0);
    await file.sync();
    file.close();
    await to.syncDirectory(posix.dirname(target));
  }
}

/** Cuts the power of the machine that recovers the data. Its next start may lack `--recover`. */
async function interrupt({ site, random }: Operator, machine: SimNode): Promise<void> {
  const isWriting = () => machine.disk.paths().some((name) => name.startsWith("/data/snapshots/"));
  if (!await site.until(isWriting, START_MS, 1)) return;
  await site.pause(random.next() * oneOf(random, [5, 200]));
  machine.cutPower();
  if (random.chance(0.5)) {
    const { options } = machine;
    machine.options = { ...options, recover: undefined };
    const started = machine.start().catch((reason) => {
      if (!describe(reason).includes("start it with --recover again")) site.fail(reason);
    });
    await Promise.race([started, site.pause(START_MS)]);
    machine.options = options;
  }
  site.start(machine);
}
