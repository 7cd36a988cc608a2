/**
 * The server as a program: command line, start-up messages, signals and exit codes.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import { resolve } from "node:path";
import process from "node:process";
import manifest from "../deno.json" with { type: "json" };
import { trustAuthorities } from "../io/authorities.ts";
import { ignoreDebugSignal } from "../io/debug_signal.ts";
import { systemDisk } from "../io/disk.ts";
import { availableResources } from "../io/machine.ts";
import { messageOf, noProxyOf } from "../io/mod.ts";
import { endWithNpm } from "../io/npm.js";
import { isDeno, isWindows } from "../io/runtime.ts";
import { telemetryWarning } from "../io/telemetry.ts";
import { EXIT_USAGE, readCommandLine } from "../node/config/cli.ts";
import { asksForTokens, type Config } from "../node/config/mod.ts";
import { createLog, type Log } from "../node/log.ts";
import { needsLargerHeap, needsSmallerHeap } from "../node/memory_budget.ts";
import { ownersOf } from "../node/shard_roles.ts";
import { decodeText } from "../protocol/mod.ts";
import { readIdentity } from "../storage/identity.ts";
import { exit, EXIT_FATAL, exitWithin } from "./exit.ts";
import { launchProgram, memoryOf } from "./launch.ts";
import { type ProgramNode, startNodeInThread } from "./node_thread.ts";
import { StandardError } from "./standard_error.ts";
import type { ListenAddress } from "./ursula_node.ts";

/** Exit code of a node that could not start, or has a bug. It can be started again. */
const EXIT_FAILED = 1;
/** If stopping takes longer, the process exits anyway. */
const STOP_MS = 10_000;
/** Timeout for flushing the log at exit. */
const LAST_LINES_MS = 1_000;

/** How to start the server in a checkout, where `ursula` may not be installed. */
const CHECKOUT = isDeno ? "deno run -A mod.ts" : "node mod.ts";

/** Stop signals, such as SIGINT, that arrive within this time count as one. */
const SAME_SIGNAL_MS = 250;

/** Runs the program. Ends the process itself. */
export async function main(): Promise<void> {
  ignoreDebugSignal();
  const unwatchNpm = endWithNpm();
  const resources = availableResources();
  const env = { ...process.env } as Record<string, string>;
  const noProxy = noProxyOf(env);
  if (noProxy !== undefined) process.env.NO_PROXY = noProxy;
  const line = await readCommandLine({
    args: process.argv.slice(2),
    env,
    // An asynchronous read would start the pool of threads before its size is set.
    readFile: (path) => Promise.try(() => decodeText(readFileSync(path))),
    machine: { ...resources, home: env.HOME ?? env.USERPROFILE },
    version: manifest.version,
    reader: {
      command: process.argv[1] === resolve("mod.ts") ? CHECKOUT : "ursula",
      columns: process.stdout.columns,
    },
  });
  if (line.action === "print") {
    for (const warning of line.warnings ?? []) console.error(`ursula: ${warning}`);
    await print(line.text);
    exit(0);
  }
  if (line.action === "fail") {
    console.error(`ursula: ${line.message}`);
    exit(line.exitCode);
  }
  const { config, warnings, writtenDataDir } = line.resolved;
  sizeThreadPool(config);
  const misplaced = writtenDataDir !== config.dataDir && await isFolder(writtenDataDir);
  if (misplaced && !await isFolder(config.dataDir)) {
    // Earlier releases took quotes and `~` in `--data-dir` literally, and stored the data in a
    // folder with that literal name. Don't start with an empty directory instead.
    console.error(`ursula: move the folder named ${writtenDataDir} to ${config.dataDir} first`);
    exit(EXIT_FAILED);
  }
  const log: Log = createLog(
    { level: config.logLevel, format: config.logFormat },
    (text) => standardError.write(text),
    Date.now,
  );
  const standardError = new StandardError((lines) => {
    log("warn", `${lines} lines are missing here, because the log was read too slowly`);
  });
  const end = async (code: number) => {
    await standardError.flush(LAST_LINES_MS);
    exit(code);
  };
  endOnErrors();
  for (const warning of [...warnings, trustAuthorities(), telemetryWarning()]) {
    if (warning !== undefined) log("warn", warning);
  }
  let node: ProgramNode;
  let address: ListenAddress;
  let admin: ListenAddress;
  let raftGroupCount: number;
  const starting = start(config, log);
  reloadOnSignal(starting);
  try {
    node = await starting;
    const stored = config.raftMemory ? undefined : await readIdentity(systemDisk, config.dataDir);
    raftGroupCount = stored?.groupCount ?? config.raftGroupCount;
    admin = await node.listenAdmin();
    address = await node.listen();
  } catch (reason) {
    const detail = messageOf(reason);
    const hint = reason instanceof Error && reason.name === "NotCapable"
      ? ", or with -A for all that it needs"
      : "";
    log("error", `${detail}${hint}`);
    const isInvalid = reason instanceof Error && reason.name === "ConfigError";
    return await end(isInvalid ? EXIT_USAGE : EXIT_FAILED);
  }
  // Install the signal handlers before printing: a parent process that waits for the startup
  // lines may send a signal as soon as it sees them.
  stopOnSignals(node, unwatchNpm);
  // Not awaited, because a pipe with a stalled reader would block the node.
  void print(startUpLines({ ...config, raftGroupCount }, address, admin));
  const failure = await node.closed;
  await end(failure === undefined ? 0 : exitCodeOf(failure));
}

/**
 * Node runs all file access of a process on four threads by default, and two of them can be busy with
 * DNS. Each owner's sync needs one, so further owners get further threads. Call this before any
 * asynchronous file access, which starts the pool.
 */
function sizeThreadPool(config: Config): void {
  if (!isDeno) process.env.UV_THREADPOOL_SIZE ??= String(2 + 2 * ownersOf(config));
}

/** Starts the node in this thread, or in a new one if this thread's heap limit is too low. */
async function start(config: Config, log: Log): Promise<ProgramNode> {
  const memory = memoryOf(config);
  // With 512 MiB, a thread with a smaller young generation saves 35 MiB on Node, but half that on Deno.
  const needsThread = needsLargerHeap(memory) || (!isDeno && needsSmallerHeap(memory));
  return await (needsThread ? startNodeInThread(config, log, memory) : launchProgram(config, log));
}

function exitCodeOf(reason: unknown): number {
  // Compare the name, because errors from other threads lose their class.
  return reason instanceof Error && reason.name === "DiskError" ? EXIT_FATAL : EXIT_FAILED;
}

/** Exits on uncaught errors. Deno's own handler could wait forever for a telemetry collector. */
function endOnErrors(): void {
  const fail = (reason: unknown) => {
    const code = exitCodeOf(reason);
    exitWithin(STOP_MS, code);
    console.error(reason);
    exit(code);
  };
  process.on("uncaughtException", fail);
  process.on("unhandledRejection", fail);
}

function startUpLines(config: Config, { url }: ListenAddress, admin: ListenAddress): string {
  const data = config.raftMemory
    ? "in memory only, lost when this process ends"
    : `in ${config.dataDir}, ${
      config.fsync === "always" ? "synced to disk before each response" : "not synced to disk"
    }`;
  // A node that joins gets its group count from the cluster.
  const groups = config.cluster.join ? "" : `, for ${config.raftGroupCount} Raft groups`;
  return [
    `ursula ${manifest.version} listening on ${url}`,
    `  admin   ${admin.url}`,
    ...config.console ? [`  console ${admin.url}`] : [],
    `  data    ${data}`,
    `  shards  ${config.cores}${groups}`,
    "Try:",
    ...firstRequests(url, asksForTokens(config)),
    "",
  ].join("\n");
}

/**
 * Commands to paste into a shell. On Windows, they append plain text, because cmd.exe and PowerShell
 * quote JSON differently, and name `curl.exe`, because `curl` can be an alias in PowerShell.
 */
function firstRequests(url: string, needsToken: boolean): string[] {
  const [curl, type, body] = isWindows
    ? ["curl.exe", '"Content-Type: text/plain"', '"Hello, world"']
    : ["curl", "'Content-Type: application/json'", `'{"text": "Hello, world"}'`];
  const token = needsToken ? ' -H "Authorization: Bearer $TOKEN"' : "";
  return [
    `  ${curl} -X PUT ${url}/demo${token}`,
    `  ${curl} -X PUT ${url}/demo/hello${token} -H ${type}`,
    `  ${curl} -X POST ${url}/demo/hello${token} -H ${type} -d ${body}`,
    `  ${curl} ${url}/demo/hello${token}`,
  ];
}

/**
 * The first signal stops the node normally, and a later one ends the process immediately. A single
 * Ctrl-C can arrive several times: from the terminal, and from `npx` or another parent process.
 *
 * @param unwatchNpm keeps the end of npm, which may have got the same signal, from sending another
 */
function stopOnSignals(node: ProgramNode, unwatchNpm: () => void): void {
  let stopping = false;
  let isLater = false;
  const stop = () => {
    if (isLater) exitWithin(0, EXIT_FAILED);
    if (stopping) return;
    stopping = true;
    unwatchNpm();
    // Start the timer for repeated signals only after this call. It starts a worker thread, which
    // can take long on a busy machine.
    exitWithin(STOP_MS, EXIT_FAILED);
    setTimeout(() => isLater = true, SAME_SIGNAL_MS);
    node.close().catch((reason) => {
      console.error(`ursula: ${messageOf(reason)}`);
      exit(exitCodeOf(reason));
    });
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
}

/**
 * Reloads on SIGHUP. The handler is also needed during startup, and without files to reload:
 * by default the signal ends the process, and systemd wouldn't restart it.
 */
function reloadOnSignal(starting: Promise<ProgramNode>): void {
  // On Windows, SIGHUP means that the console was closed.
  if (isWindows) return;
  // Ignore a failed start here, because it ends the process anyway.
  process.on("SIGHUP", () => starting.then((node) => node.reload(), () => {}));
}

async function isFolder(path: string | undefined): Promise<boolean> {
  if (path === undefined) return false;
  return await stat(path).then((found) => found.isDirectory(), () => false);
}

async function print(text: string): Promise<void> {
  // Ignore write errors. They mean that the reader of the output has closed it.
  process.stdout.on("error", () => {});
  await new Promise((resolve) => process.stdout.write(text, resolve));
}
