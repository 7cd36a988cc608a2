/**
 * Resources of the machine, and what this process uses.
 *
 * @module
 */

import { closeSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import process from "node:process";
import type { CoreTime } from "./mod.ts";
import { isShortage } from "./shortage.ts";
import { canSharePort, needsUnstableNet } from "./socket.ts";

/** The cgroups of this process, one per line: `0::/a/b` for v2, `4:memory:/a/b` for v1. */
const CGROUPS_FILE = "/proc/self/cgroup";
/** Folder of the topmost cgroup in v2. In v1, it has one folder per controller. */
const CGROUPS_FOLDER = "/sys/fs/cgroup";

/**
 * Number of CPU cores that this process can use. A cgroup can limit the CPU time to less than the
 * machine has. Parts of a core are rounded up here, but `availableParallelism()` has already rounded
 * them down if the runtime has found the limit.
 *
 * In v2, `cpu.max` contains `QUOTA PERIOD`, and the quota is `max` without a limit
 * (docs.kernel.org, admin-guide/cgroup-v2, "CPU Interface Files"). In v1, there is a file for each,
 * and the quota is -1 without a limit (scheduler/sched-bwc, "Management").
 *
 * @param readText returns the text of a file; undefined if it doesn't exist
 */
export function availableCores(
  readText: (path: string) => string | undefined = textOf,
  machineCores: number = availableParallelism(),
): number {
  const listed = readText(CGROUPS_FILE) ?? "";
  const numberOf = (path: string) => Number(readText(path)?.trim());
  const quotas = foldersOf(listed, "").map((folder) => {
    const [quota, period] = readText(`${folder}/cpu.max`)?.split(" ") ?? [];
    return Number(quota) / Number(period);
  });
  for (const folder of foldersOf(listed, "cpu")) {
    quotas.push(
      numberOf(`${folder}/cpu.cfs_quota_us`) / numberOf(`${folder}/cpu.cfs_period_us`),
    );
  }
  const cores = quotas.filter((quota) => quota > 0).map(Math.ceil);
  return Math.max(1, Math.min(machineCores, ...cores));
}

/**
 * Bytes of memory that this process can use: the memory of the machine, or the lowest limit of its
 * cgroup and those above. A container only sees its own cgroup, but a system service is in several.
 * Deno itself only knows the nearest one. Reading these files needs all permissions (`-A`).
 *
 * @param readText returns the text of a file; undefined if it doesn't exist
 */
export function availableMemoryBytes(
  readText: (path: string) => string | undefined = textOf,
  machineBytes: number = Math.min(totalmem(), process.constrainedMemory() || Infinity),
): number {
  const listed = readText(CGROUPS_FILE) ?? "";
  const limits = [
    // `memory.high` counts as a limit, too: above it, the kernel throttles the process until
    // it all but stops.
    ...foldersOf(listed, "").flatMap((folder) => [
      readText(`${folder}/memory.max`),
      readText(`${folder}/memory.high`),
    ]),
    // `memory.stat` includes the limits of parents that a container can't see, such as an ECS task.
    ...foldersOf(listed, "memory").flatMap((folder) => [
      readText(`${folder}/memory.limit_in_bytes`),
      /^hierarchical_memory_limit (\d+)/m.exec(readText(`${folder}/memory.stat`) ?? "")?.[1],
    ]),
  ].map(Number);
  return Math.min(machineBytes, ...limits.filter((limit) => limit > 0));
}

/** Returns what the default number of shards depends on. */
export function availableResources(): {
  cores: number;
  memoryBytes: number;
  canSharePort: boolean;
  needsUnstableNet: boolean;
} {
  return {
    cores: availableCores(),
    memoryBytes: availableMemoryBytes(),
    canSharePort: canSharePort(),
    needsUnstableNet: needsUnstableNet(),
  };
}

/** Resources that this process uses, including all workers. */
export interface ProcessUsage {
  /** Physical memory in bytes. */
  readonly residentBytes: number;
  /** CPU time since the start, including the time in the kernel. */
  readonly cpuMs: number;
  /** File descriptor usage; undefined if the OS doesn't report it. */
  readonly handles: HandleUse | undefined;
}

export function processUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage();
  return {
    residentBytes: residentBytes(),
    cpuMs: (user + system) / 1000,
    handles: handleUse(),
  };
}

/** The last known values, for when no file descriptor is free to read the current ones. */
const last = { residentBytes: 0, handlesMax: 0 };

/** Physical memory of this process, in bytes. */
export function residentBytes(): number {
  try {
    last.residentBytes = process.memoryUsage.rss();
  } catch {
    // No file descriptor is free, so return the last known value.
  }
  return last.residentBytes;
}

/** File handles (descriptors) of this process, for files, connections and the system. */
export interface HandleUse {
  readonly open: number;
  /** The process's limit (`ulimit -n`). */
  readonly max: number;
}

/** Linux lists the handles here. From Linux 6.2, the size of the folder is their number. */
const HANDLES_FOLDER = "/proc/self/fd";
const LIMITS_FILE = "/proc/self/limits";

/** File handles in use; undefined if the system doesn't tell, or has no limit. */
export function handleUse(
  readText: (path: string) => string | undefined = textOf,
): HandleUse | undefined {
  const max = /^Max open files +(\d+)/m.exec(readText(LIMITS_FILE) ?? "")?.[1];
  try {
    if (max !== undefined) {
      last.handlesMax = Number(max);
      return { max: last.handlesMax, open: openHandles() };
    }
    // Reading the limits may have failed because no file descriptor is free. If so, this
    // throws, and the `catch` reports all descriptors as used.
    closeSync(openSync(HANDLES_FOLDER, "r"));
  } catch (error) {
    if (isShortage(error)) return { open: last.handlesMax, max: last.handlesMax };
  }
}

function openHandles(): number {
  return statSync(HANDLES_FOLDER).size || readdirSync(HANDLES_FOLDER).length;
}

/** Statistics of the thread: nanoseconds on a core, nanoseconds waiting for one, time slices. */
const THREAD_FILE = "/proc/thread-self/schedstat";

/** Returns this thread's CPU time, if the system reports it. `readText` reads a system file. */
export function threadCoreTime(
  readText: (path: string) => string | undefined = textOf,
): CoreTime | undefined {
  const match = /^(\d+) (\d+) /.exec(readText(THREAD_FILE) ?? "");
  return match === null
    ? undefined
    : { ranMs: Number(match[1]) / 1e6, waitedMs: Number(match[2]) / 1e6 };
}

/** Folders of this process's cgroup and all cgroups above it. `controller` is empty for v2. */
function foldersOf(listed: string, controller: string): string[] {
  const lines = listed.split("\n").map((line) => /^\d+:([^:]*):(\/.*)$/.exec(line));
  const own = lines.find((line) => line?.[1]?.split(",").includes(controller))?.[2] ?? "/";
  const names = own.split("/").filter((name) => name !== "");
  const top = controller === "" ? [CGROUPS_FOLDER] : [CGROUPS_FOLDER, controller];
  return Array.from(
    { length: names.length + 1 },
    (_, depth) => [...top, ...names.slice(0, depth)].join("/"),
  );
}

function textOf(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
