/**
 * Starts a server process on its core and waits until it answers.
 *
 * @module
 */

import { SERVER_CORE } from "./cores.ts";
import type { Running, StartOptions } from "./peer.ts";

/** How long a server may take to answer its first request, even with a long journal or many shards. */
const START_PATIENCE_MS = 120_000;

/** The running servers. */
const running = new Set<Running>();

/** Ends all running servers. Call this when the benchmark is interrupted. */
export async function stopAll(): Promise<void> {
  await Promise.all([...running].map((server) => server.stop()));
}

/** What {@linkcode startProcess} starts. */
export interface ServerProcess {
  command: string;
  args: string[];
  /** The working directory. Defaults to the current one. */
  cwd?: string;
  /** The cores that it may use. Defaults to the core of all servers. */
  cores?: readonly number[] | undefined;
  /** The port that it was told to listen on. */
  port: number;
  prefix: string;
  /** Environment variables, besides those of this process. */
  env?: Readonly<Record<string, string>> | undefined;
  /** A folder that is removed when it ends. */
  scratch?: string;
  /** The signal that ends it at once. @default "SIGKILL" */
  endSignal?: Deno.Signal;
  /** Whether it is ready; by default, whether it answers HTTP requests. */
  answers?: (port: number) => Promise<boolean>;
  /** Replaces `answers`, and is called more often. */
  isStarted?: StartOptions["isStarted"];
  /** For a program without a port: what it prints when it is ready. */
  readyText?: string;
}

/** Starts a server. @throws {Error} with its output, if it exits or doesn't get ready in time */
export async function startProcess(server: ServerProcess): Promise<Running> {
  // A shell raises the limit of open files to the hard limit, and then execs the server.
  const script = 'ulimit -n "$(ulimit -Hn)"; exec taskset -c "$0" "$@"';
  const cores = server.cores ?? [SERVER_CORE];
  const child = new Deno.Command("sh", {
    args: ["-c", script, cores.join(), server.command, ...server.args],
    cwd: server.cwd,
    env: { NO_COLOR: "1", ...server.env },
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const said = { text: "" };
  const quiet = Promise.all([child.stdout, child.stderr].map(async (output) => {
    for await (const piece of output.pipeThrough(new TextDecoderStream())) {
      // The end is enough for an error message.
      said.text = (said.text + piece).slice(-4000);
    }
  }));
  const ended = { value: false };
  const status = child.status.then(() => {
    ended.value = true;
  });

  const stop = async () => {
    if (!running.delete(started)) return;
    if (!ended.value) child.kill(server.endSignal ?? "SIGKILL");
    await status;
    await quiet;
    if (server.scratch !== undefined) await Deno.remove(server.scratch, { recursive: true });
  };

  const started: Running = { pid: child.pid, port: server.port, prefix: server.prefix, stop };
  running.add(started);
  const deadline = performance.now() + START_PATIENCE_MS;
  const { readyText, isStarted, port, prefix } = server;
  const isReady = readyText ? () => said.text.includes(readyText) : server.answers ?? answers;
  while (!await (isStarted?.(`http://127.0.0.1:${port}${prefix}`) ?? isReady(port))) {
    if (ended.value || performance.now() > deadline) {
      await stop();
      throw new Error(`${server.command} did not start: ${said.text.slice(-2000)}`);
    }
    await new Promise((resolve) => setTimeout(resolve, isStarted ? 2 : 50));
  }
  return started;
}

async function answers(port: number): Promise<boolean> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/`);
    await response.body?.cancel();
    return true;
  } catch {
    return false;
  }
}

/** The ports that `freePort()` has returned. Their servers may not have bound them yet. */
const givenPorts = new Set<number>();

/** A port that nobody listened on a moment ago. */
export function freePort(): number {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  listener.close();
  if (givenPorts.has(port)) return freePort();
  givenPorts.add(port);
  return port;
}

/** A fresh folder for one server's data, by default on the disk that holds the temporary files. */
export function scratchFolder(dir?: string): Promise<string> {
  return Deno.makeTempDir({ dir, prefix: "ursula-bench-" });
}

/** The path of a peer's program, where `cargo install` put it. */
export function peerProgram(name: string): string {
  const home = Deno.env.get("HOME") ?? "";
  return `${Deno.env.get("URSULA_PEERS") ?? `${home}/.cache/ursula-peers`}/bin/${name}`;
}

/** Returns why a peer's program is missing and how to install it, or `undefined` if it exists. */
export async function programIsAbsent(name: string, crate: string): Promise<string | undefined> {
  const path = peerProgram(name);
  try {
    await Deno.stat(path);
    return undefined;
  } catch {
    return `${path} is missing: \`cargo install ${crate}\`, see bench/README.md`;
  }
}
