/**
 * Runs the load generators as separate processes, on their own core.
 *
 * @module
 */

import { nodePath } from "../../tests/nodejs/path.ts";
import { LOAD_CORE } from "../peers/cores.ts";
import { cpuMs, Window } from "./window.ts";

const decoder = new TextDecoder();

/** wrk's CPU time is read this long before it exits, because it can't be read afterwards. */
const WRK_CPU_EARLY_MS = 200;

/** What {@linkcode runWrk} measured. */
export interface WrkResult {
  perSecond: number;
  p50Ms: number;
  p99Ms: number;
  maxMs: number;
  /** Server CPU per request in microseconds. */
  cpuMicros: number;
  /** Context switches of the server per request. */
  switches: number;
  /** wrk's share of its core, 0 to 1. */
  loadShare: number;
  /** What other processes took of the two cores, as a share of one. */
  othersShare: number;
}

/** The options that all runs of wrk have. */
interface Work {
  prefix: string;
  connections: number;
  bytes: number;
  /** Whole seconds. */
  seconds: number;
}

/** Options of {@linkcode runWrk}. */
export interface WrkPlan extends Work {
  port: number;
  pid: number;
  /** Appends go to `s0` to `s{streams-1}`. */
  streams: number;
  token?: string | undefined;
}

/** Options of {@linkcode runWrkOnNodes}. */
export interface NodesPlan extends Work {
  /** Each gets the same number of connections, rounded down. */
  nodes: readonly { port: number; pid: number; streams: readonly number[] }[];
}

/** Whether wrk is installed. */
export async function wrkIsAbsent(): Promise<string | undefined> {
  try {
    await new Deno.Command("wrk", { args: ["-v"], stdout: "null", stderr: "null" }).output();
    return undefined;
  } catch {
    return "wrk is not installed: `apt-get install wrk` (Debian, Ubuntu), `dnf install wrk` " +
      "(Fedora), or build https://github.com/wg/wrk";
  }
}

/**
 * Appends as fast as the server answers, for a number of seconds.
 *
 * @throws {Error} when any append was refused or a connection broke
 */
export function runWrk(plan: WrkPlan): Promise<WrkResult> {
  const { port, prefix, streams, bytes, pid } = plan;
  const args = [`-t1`, ...common(plan, "append.lua", port), prefix, String(streams), String(bytes)];
  const env: Record<string, string> = plan.token ? { AUTHORIZATION: `Bearer ${plan.token}` } : {};
  return run(args, env, plan.seconds, [pid]);
}

/**
 * Appends to a cluster. Each connection stays with one node and appends to the streams that this
 * node was given.
 *
 * @throws {Error} when any append was refused or a connection broke
 */
export function runWrkOnNodes(plan: NodesPlan): Promise<WrkResult> {
  const { nodes, prefix, bytes } = plan;
  const port = nodes[0]?.port ?? 0;
  const args = [
    `-t${nodes.length}`,
    ...common(plan, "append_nodes.lua", port),
    prefix,
    String(bytes),
  ];
  const targets = nodes.map(({ port, streams }) => `${port}=${streams.join()}`).join(" ");
  return run(args, { TARGETS: targets }, plan.seconds, nodes.map(({ pid }) => pid));
}

function common({ connections, seconds }: Work, script: string, port: number): string[] {
  return [
    `-c${connections}`,
    `-d${seconds}s`,
    "--timeout",
    "10s",
    "-s",
    new URL(script, import.meta.url).pathname,
    `http://127.0.0.1:${port}`,
    "--",
  ];
}

async function run(
  wrkArgs: string[],
  env: Record<string, string>,
  seconds: number,
  pids: readonly number[],
): Promise<WrkResult> {
  const wrk = new Deno.Command("taskset", {
    args: ["-c", String(LOAD_CORE), "wrk", ...wrkArgs],
    env,
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const began = performance.now();
  const window = new Window(pids);
  let wrkShare = 0;
  const sample = setTimeout(() => {
    wrkShare = cpuMs(wrk.pid) / (performance.now() - began);
  }, seconds * 1000 - WRK_CPU_EARLY_MS);
  const output = await wrk.output();
  clearTimeout(sample);
  const span = window.end(wrkShare * (performance.now() - began));
  const text = decoder.decode(output.stdout);
  const line = /^RESULT (.*)$/m.exec(text)?.[1];
  if (line === undefined) throw new Error(`wrk failed: ${text}${decoder.decode(output.stderr)}`);
  const result = JSON.parse(line) as Record<
    "requests" | "micros" | "p50" | "p99" | "max" | "failed" | "broken",
    number
  >;
  if (result.failed > 0 || result.broken > 0 || result.requests === 0) {
    throw new Error(
      `of ${result.requests} appends ${result.failed} were refused, ${result.broken} broke off`,
    );
  }
  return {
    perSecond: result.requests * 1e6 / result.micros,
    p50Ms: result.p50 / 1000,
    p99Ms: result.p99 / 1000,
    maxMs: result.max / 1000,
    cpuMicros: span.serverCpuMs * 1000 / result.requests,
    switches: span.switches / result.requests,
    loadShare: span.loadShare,
    othersShare: span.othersShare,
  };
}

/**
 * Runs a program of this folder.
 *
 * @param program its file name
 * @param plan what {@linkcode planOf} returns in the program
 * @param niceness 0 to 19; a higher value lowers its priority on its core
 * @param modules a folder with npm packages that it needs
 * @throws {Error} with what it printed, when it failed
 */
export async function runLoad<T>(
  program: string,
  plan: unknown,
  { niceness = 0, modules, runtime }: {
    niceness?: number;
    modules?: string | undefined;
    runtime?: "Deno" | "Node";
  } = {},
): Promise<T> {
  const script = new URL(program, import.meta.url).pathname;
  const resolution = modules === undefined ? [] : ["--no-config", "--node-modules-dir=manual"];
  const start = runtime === "Node" ? [nodePath()] : ["deno", "run", "-A", ...resolution];
  const pinned = ["taskset", "-c", String(LOAD_CORE), ...start, script];
  const output = await new Deno.Command("nice", {
    args: ["-n", String(niceness), ...pinned, JSON.stringify(plan)],
    cwd: modules && `${modules}/..`,
    stdout: "piped",
    stderr: "piped",
    env: { NO_COLOR: "1" },
  }).output();
  if (!output.success) throw new Error(decoder.decode(output.stderr).trim());
  return JSON.parse(decoder.decode(output.stdout)) as T;
}
