/**
 * Measures CPU time during an interval: that of the server, of the load generator, and of other
 * processes on the two cores.
 *
 * @module
 */

import { readdirSync, readFileSync } from "node:fs";
import { CORES } from "../peers/cores.ts";

/** Linux counts CPU time in `/proc` in ticks of 10 ms. */
const TICK_MS = 10;

/** The indexes of user and system time in `/proc/PID/stat`, from the field after the name. */
const OWN_FIELDS = [11, 12];
/** The same for the children that have ended. */
const ENDED_FIELDS = [13, 14];

function statMs(pid: number | "self", indexes: readonly number[]): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return indexes.reduce((sum, index) => sum + Number(fields[index]), 0) * TICK_MS;
}

/** CPU time of a process since its start, in milliseconds, to 10 ms. */
export function cpuMs(pid: number | "self"): number {
  return statMs(pid, OWN_FIELDS);
}

/**
 * A clock in ms that runs while a core works for processes, or is taken away from this machine.
 * Interrupts are left out: the packets of the measurement itself cause them.
 *
 * Linux measures idle time exactly, but only samples a core's user and system time at timer ticks.
 */
function coreMs(core: number): number {
  const stat = readFileSync("/proc/stat", "utf8");
  const line = new RegExp(`^cpu${core} (.*)$`, "m").exec(stat)?.[1] ?? "";
  const [, , , idle = 0, ioWait = 0, irq = 0, softIrq = 0] = line.split(" ").map(Number);
  return performance.now() - (idle + ioWait + irq + softIrq) * TICK_MS;
}

/** CPU time of a process and its children, also those that have ended, in ms. */
export function familyCpuMs(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
  return statMs(pid, [...OWN_FIELDS, ...ENDED_FIELDS]) +
    children.reduce((sum, child) => sum + (child && cpuMs(Number(child)) || 0), 0);
}

/** The interval over which {@linkcode quiet} measures CPU use. */
const QUIET_LOOK_MS = 500;

/**
 * Waits until both cores are idle.
 *
 * @param share the fraction of each core that other processes may use, 0 to 1
 * @param patienceMs how long to wait at most
 */
export async function quiet(share: number, patienceMs: number): Promise<void> {
  const deadline = performance.now() + patienceMs;
  while (performance.now() < deadline) {
    const before = CORES.map(coreMs);
    await new Promise((resolve) => setTimeout(resolve, QUIET_LOOK_MS));
    const after = CORES.map(coreMs);
    if (after.every((ms, i) => ms - (before[i] ?? 0) <= share * QUIET_LOOK_MS)) return;
  }
}

/** Resident memory of a process in bytes. `VmHWM` is its peak. */
export function residentBytes(pid: number, field: "VmRSS" | "VmHWM" = "VmRSS"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * 1024;
}

function cpuOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + cpuMs(pid), 0);
}

/** Context switches of all threads that the processes have now. */
function switchesOf(pids: readonly number[]): number {
  let sum = 0;
  for (const pid of pids) {
    for (const name of readdirSync(`/proc/${pid}/task`)) {
      const status = statusOf(`${pid}/task/${name}`);
      // Matches both voluntary and involuntary switches.
      const counts = status.matchAll(/voluntary_ctxt_switches:\s+(\d+)/g);
      for (const [, count] of counts) sum += Number(count);
    }
  }
  return sum;
}

/** Empty if the thread has just ended. */
function statusOf(thread: string): string {
  try {
    return readFileSync(`/proc/${thread}/status`, "utf8");
  } catch {
    return "";
  }
}

/** What {@linkcode Window.end} reports. */
export interface Span {
  /** Wall time in milliseconds. */
  wallMs: number;
  /** CPU time of the server in milliseconds. */
  serverCpuMs: number;
  /** Context switches of the server's threads. */
  switches: number;
  /** CPU time of the load generator as a share of its core, 0 to 1. */
  loadShare: number;
  /** What other processes took of the two cores, as a share of one, 0 to 2. */
  othersShare: number;
}

/** An interval that is being measured. */
export class Window {
  readonly #pids: readonly number[];
  readonly #wall = performance.now();
  readonly #server: number;
  readonly #switches: number;
  readonly #self = cpuMs("self");
  readonly #cores = CORES.map(coreMs);

  /** Begins now. @param server the process, or processes, whose CPU time counts as the server's */
  constructor(server: number | readonly number[]) {
    this.#pids = typeof server === "number" ? [server] : server;
    this.#server = cpuOf(this.#pids);
    this.#switches = switchesOf(this.#pids);
  }

  /**
   * Ends now.
   *
   * @param loadMs the load generator's CPU time in the interval, if it is another process
   */
  end(loadMs: number = cpuMs("self") - this.#self): Span {
    const wallMs = performance.now() - this.#wall;
    const serverCpuMs = cpuOf(this.#pids) - this.#server;
    const switches = switchesOf(this.#pids) - this.#switches;
    let busyMs = 0;
    CORES.forEach((core, i) => busyMs += coreMs(core) - (this.#cores[i] ?? 0));
    return {
      wallMs,
      serverCpuMs,
      switches,
      loadShare: loadMs / wallMs,
      othersShare: Math.max(0, busyMs - serverCpuMs - loadMs) / wallMs,
    };
  }
}
