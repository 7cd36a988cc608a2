/**
 * Runs the server as a separate process, for tests from outside:
 *
 * ```ts
 * await using server = await startServer({ args: ["--core-count", "2"] });
 * await fetch(`${server.url}/v1/stream/a`, { method: "PUT" });
 * ```
 *
 * Standard output and error go to files instead of pipes. So there are no pending reads, which the
 * leak checks of the test runner would report, and a server with much output is never blocked.
 *
 * @module
 */

import { spawn, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { constants } from "node:os";
import { fileURLToPath } from "node:url";
import { isWindows } from "../io/runtime.ts";
import { eventually } from "./eventually.ts";
import { isLong } from "./long.ts";
import { killTree } from "./platform.ts";

/** Options of {@linkcode startServer}. */
export interface ServerOptions {
  /** Flags in addition to `--listen` and the storage flag. */
  readonly args?: readonly string[];
  /** Whether to store nothing on disk (`--raft-memory`). @default false */
  readonly memory?: boolean;
  /** Data directory. Default: a temporary directory, which is deleted at the end. */
  readonly dataDir?: string;
  /** Maximum number of open files. Default: the limit of this process. */
  readonly handlesMax?: number;
  /** The program and its first arguments, instead of {@linkcode serverCommand}. */
  readonly command?: readonly string[];
  /** Working directory. */
  readonly cwd?: string;
  /** Additional environment variables. `URSULA_` variables of this process aren't inherited. */
  readonly env?: Readonly<Record<string, string>>;
}

/**
 * Variables for a server that starts in half the time: it has one shard and few groups, and needs no
 * thread with a larger heap. Flags win over them. The long run uses the defaults.
 */
export const SMALL: Readonly<Record<string, string>> = isLong ? {} : {
  URSULA_CORE_COUNT: "1",
  URSULA_RAFT_GROUP_COUNT: "8",
  URSULA_MAX_MEMORY: "768MiB",
};

/** How a process has ended. */
export interface Exit {
  readonly code: number;
  readonly signal: Deno.Signal | null;
}

/** A process that has started. */
interface Child {
  readonly pid: number;
  readonly status: Promise<Exit>;
}

const MAIN = fileURLToPath(new URL("../mod.ts", import.meta.url));
const START_MS_MAX = 120_000;
const STOP_MS_MAX = 15_000;
const POLL_MS = 15;

/** These processes are killed when the test process exits. */
const running = new Set<Child>();
globalThis.addEventListener("unload", () => {
  for (const child of running) signal(child, "SIGKILL");
});

const OWN_COMMAND = Deno.env.get("URSULA_TEST_COMMAND") ?? "";
/** Whether the tests run a program other than this checkout. */
export const isOwnProgram: boolean = OWN_COMMAND !== "";

/** Whether the tests run a server on Node, which exports no telemetry by itself. */
export const isOnNode: boolean = /\bnode(\.exe)?$/.test(OWN_COMMAND.split(" ")[0] ?? "");

/**
 * Returns the program and its first arguments. `URSULA_TEST_COMMAND` (words separated by spaces)
 * replaces `deno run … mod.ts`, so that the same tests can check a compiled binary.
 */
export function serverCommand(): string[] {
  if (isOwnProgram) return OWN_COMMAND.split(" ");
  return [Deno.execPath(), "run", "-A", "--unstable-net", MAIN];
}

/** Starts a server and waits until it listens. Throws its output as an error if it exits. */
export async function startServer(options: ServerOptions = {}): Promise<ServerProcess> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-test-" });
  const server = new ServerProcess(options, folder);
  try {
    await server.restart();
  } catch (error) {
    await server[Symbol.asyncDispose]();
    throw error;
  }
  return server;
}

/** Runs the program until it exits. For failing starts, `--help` and similar commands. */
export async function runProgram(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ code: number; stdout: string; stderr: string }> {
  const [program = "", ...first] = serverCommand();
  const output = await new Deno.Command(program, {
    args: [...first, ...args],
    env: environment(env),
    clearEnv: true,
    stdin: "null",
    signal: AbortSignal.timeout(START_MS_MAX),
  }).output();
  const text = new TextDecoder();
  return {
    code: output.code,
    stdout: text.decode(output.stdout),
    stderr: text.decode(output.stderr),
  };
}

/** A server of a test, which can be stopped, killed and started again with the same data. */
export class ServerProcess implements AsyncDisposable {
  readonly #options: ServerOptions;
  readonly #folder: string;
  /** Data directory. Not used in memory mode. */
  readonly dataDir: string;
  #child: Child | undefined;
  #url = "";
  #adminUrl = "";
  #starts = 0;

  /** Use {@linkcode startServer} instead. */
  constructor(options: ServerOptions, folder: string) {
    this.#options = options;
    this.#folder = folder;
    this.dataDir = options.dataDir ?? `${folder}/data`;
  }

  /** URL of the client API without a slash at the end. Changes with a restart. */
  get url(): string {
    return this.#url;
  }

  /** URL of the admin API without a slash at the end. Changes with a restart. */
  get adminUrl(): string {
    return this.#adminUrl;
  }

  /** Host and port of the client API, for raw connections. */
  get address(): { hostname: string; port: number } {
    const { hostname, port } = new URL(this.#url);
    return { hostname, port: Number(port) };
  }

  /** Process id of the running server. */
  get pid(): number {
    return this.#running().pid;
  }

  /** Returns everything written to standard error, including earlier starts. */
  stderr(): Promise<string> {
    return this.#output("stderr");
  }

  /** Returns everything written to standard output, including earlier starts. */
  stdout(): Promise<string> {
    return this.#output("stdout");
  }

  get alive(): boolean {
    return this.#child !== undefined && running.has(this.#child);
  }

  /** Starts the server again with the same data. `args` replace the previous ones. */
  async restart(args: readonly string[] = this.#options.args ?? []): Promise<void> {
    if (this.#child !== undefined) await this.stop();
    const start = ++this.#starts;
    const storage = this.#options.memory === true ? ["--raft-memory"] : [
      "--data-dir",
      this.dataDir,
    ];
    const own = ["--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0"];
    const flags = [...own, ...storage, ...args];
    const { command = serverCommand(), cwd, env = {}, handlesMax } = this.#options;
    // `exec` keeps the process id, so that signals reach the server and not the shell.
    const limit = handlesMax === undefined
      ? []
      : ["sh", "-c", `ulimit -n ${handlesMax}; exec "$@"`, "sh"];
    const outputs = ["stdout", "stderr"].map((name) => `${this.#folder}/${name}.${start}`);
    const child = await spawnToFiles([...limit, ...command, ...flags], outputs, {
      cwd,
      env: environment(env),
    });
    this.#child = child;
    running.add(child);
    child.status.then(() => running.delete(child));
    this.#url = await this.#listening(child, start);
  }

  /**
   * Sends SIGTERM and waits for the exit. After 15 s, kills the process and throws an error. Windows
   * can't send signals, so there this is the same as `kill()`.
   */
  async stop(): Promise<Exit> {
    return await this.#end("SIGTERM");
  }

  /** Sends SIGKILL. This is like a power failure, except that the page cache isn't lost. */
  async kill(): Promise<Exit> {
    return await this.#end("SIGKILL");
  }

  /** Waits until the server has ended by itself. */
  async ended(): Promise<Exit> {
    const { code, signal } = await this.#running().status;
    this.#child = undefined;
    return { code, signal };
  }

  /** Returns the resident memory in bytes, or, only on Linux, the most that it ever was. */
  async residentBytes(name: "VmRSS" | "VmHWM" = "VmRSS"): Promise<number> {
    if (Deno.build.os !== "linux" && name === "VmRSS") {
      const metrics = await (await fetch(`${this.url}/__ursula/metrics`)).json();
      return metrics.process.resident_bytes;
    }
    const status = await Deno.readTextFile(`/proc/${this.pid}/status`);
    const kibibytes = new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1];
    if (kibibytes === undefined) throw new Error(`no ${name} in /proc/PID/status`);
    return Number(kibibytes) * 1024;
  }

  /** Kills the process if it is running, and deletes its directory. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child !== undefined) await this.kill();
    await Deno.remove(this.#folder, { recursive: true });
  }

  #running(): Child {
    if (this.#child === undefined) throw new Error("the server does not run");
    return this.#child;
  }

  async #end(how: Deno.Signal): Promise<Exit> {
    const child = this.#running();
    this.#child = undefined;
    signal(child, how);
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      signal(child, "SIGKILL");
    }, STOP_MS_MAX);
    const status = await child.status;
    clearTimeout(timer);
    if (late) {
      throw new Error(`still running ${STOP_MS_MAX} ms after ${how}\n${await this.stderr()}`);
    }
    return { code: status.code, signal: status.signal };
  }

  async #listening(child: Child, start: number): Promise<string> {
    let url: string | undefined;
    const hasStartedOrEnded = async () => {
      const printed = await textOf(`${this.#folder}/stdout.${start}`);
      this.#adminUrl = /^ {2}admin +(https?:\/\/\S+)$/m.exec(printed)?.[1] ?? "";
      if (this.#adminUrl !== "") url = /listening on (https?:\/\/\S+)/.exec(printed)?.[1];
      return url !== undefined || !this.alive;
    };
    const cause = await eventually(hasStartedOrEnded, "the server listens", START_MS_MAX, POLL_MS)
      .then(() => undefined, (error) => error);
    if (url !== undefined) return url.replace(/\/$/, "");
    signal(child, "SIGKILL");
    const { code } = await child.status;
    this.#child = undefined;
    const said = await textOf(`${this.#folder}/stdout.${start}`) +
      await textOf(`${this.#folder}/stderr.${start}`);
    throw new Error(`the server did not start (exit code ${code}):\n${said}`, { cause });
  }

  async #output(name: string): Promise<string> {
    let all = "";
    for (let start = 1; start <= this.#starts; start++) {
      all += await textOf(`${this.#folder}/${name}.${start}`);
    }
    return all;
  }
}

/** Starts a command that writes its standard output and error to the two files. */
async function spawnToFiles(
  [program = "", ...args]: readonly string[],
  paths: readonly string[],
  options: SpawnOptions,
): Promise<Child> {
  const files = paths.map((path) => openSync(path, "w"));
  const child = spawn(program, args, { ...options, stdio: ["ignore", ...files] });
  for (const file of files) closeSync(file);
  if (child.pid === undefined) throw (await once(child, "error"))[0];
  const status = once(child, "exit").then(([code, signal]) => ({
    code: code ?? 128 + constants.signals[signal as NodeJS.Signals],
    signal,
  }));
  return { pid: child.pid, status };
}

function environment(more: Readonly<Record<string, string>>): Record<string, string> {
  const env: Record<string, string> = {};
  for (const [name, value] of Object.entries(Deno.env.toObject())) {
    if (!name.startsWith("URSULA_")) env[name] = value;
  }
  return { ...env, NO_COLOR: "1", ...more };
}

function signal(child: Child, how: Deno.Signal): void {
  if (!running.has(child)) return;
  if (isWindows) return killTree(child.pid);
  try {
    Deno.kill(child.pid, how);
  } catch {
    // The process has already ended.
  }
}

async function textOf(path: string): Promise<string> {
  try {
    return await Deno.readTextFile(path);
  } catch {
    return "";
  }
}

/** Starts a server before the tests of the calling file, and removes it afterwards. */
export function serverFixture(options: ServerOptions = {}): () => ServerProcess {
  let server: ServerProcess | undefined;
  Deno.test.beforeAll(async () => {
    server = await startServer(options);
  });
  Deno.test.afterAll(async () => {
    await server?.[Symbol.asyncDispose]();
  });
  return () => {
    if (server === undefined) throw new Error("the server runs only while tests do");
    return server;
  };
}
