import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, fstatSync, type Stats } from "node:fs";
import { open, readdir, readFile, rename, stat, unlink } from "node:fs/promises";
import { constants } from "node:os";
import { dirname } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { WriteStream } from "node:tty";
import { trustAuthorities } from "../io/authorities.ts";
import { noProxyOf } from "../io/egress/proxies.ts";
import { fetchWithProxy } from "../io/fetch.ts";
import { retryWhileInUse } from "../io/file_in_use.ts";
import { makeInnerFolder, makePrivateDirectory } from "../io/folders.ts";
import { type FileLock, lockedFile } from "../io/lock.ts";
import { isWindows } from "../io/runtime.ts";
import { decodeText } from "../protocol/mod.ts";
import { AHEAD_BYTES } from "./arrivals.ts";
import { BrokenPipe, UsageError } from "./errors.ts";
import type { Files, Machine, Output } from "./machine.ts";

/** The default width, for a terminal that doesn't report one. */
const COLUMNS = 80;

/** Bytes of a file that are read at a time. */
const PART_BYTES = 1 << 20;

/**
 * Signals within this time count as one. Under `npx`, a signal for the process group, such as Ctrl-C,
 * arrives twice: directly, and from npm or `endWithNpm()`.
 */
const SAME_INTERRUPT_MS = 500;

/** Lines that follow each other within this time were pasted together. */
const PASTE_MS = 200;

/**
 * Makes `fetch` use the proxies and certificate authorities from the environment, but connect to
 * local nodes directly. Call this before the first request.
 */
export function configureFetch(): void {
  const noProxy = noProxyOf(process.env);
  if (noProxy !== undefined) process.env.NO_PROXY = noProxy;
  const direct = fetch;
  globalThis.fetch = (input, init) => fetchWithProxy(input, init, direct);
  const warning = trustAuthorities();
  if (warning !== undefined) console.error(`ursulactl: ${warning}`);
}

const ownFiles: Files = {
  async sizeOf(path) {
    const found = await unlessMissing(stat(path), undefined);
    return found?.isFile() ? found.size : undefined;
  },
  async *read(path) {
    await using file = await open(path);
    const part = new Uint8Array(PART_BYTES);
    for (let length; (length = (await file.read(part)).bytesRead) > 0;) {
      yield part.subarray(0, length);
    }
  },
  async write(path, parts) {
    await makeInnerFolder(dirname(path));
    await using file = await open(path, "w");
    for await (const part of parts) await file.writeFile(part);
    await file.sync();
  },
  async rename(from, to) {
    await makeInnerFolder(dirname(to));
    await retryWhileInUse(() => rename(from, to));
  },
  remove: (path) => unlessMissing(retryWhileInUse(() => unlink(path)), undefined),
  list: (path) => unlessMissing(readdir(path), []),
  async syncFolder(path) {
    // Windows can't open a folder to fsync it.
    if (isWindows) return;
    await using folder = await open(path);
    await folder.sync();
  },
  async lock(path, root) {
    if (root !== undefined && !existsSync(root)) await makePrivateDirectory(root);
    await makeInnerFolder(dirname(path));
    const lock = await lockedFile(path, false);
    return lock && {
      text: textOf(lock),
      append: (text) => Promise.try(() => appendTo(lock, text)),
      clear: () => Promise.try(() => lock.clear()),
      close: () => lock.release(),
    };
  },
};

function textOf(file: FileLock): string {
  const bytes = new Uint8Array(file.size());
  let done = 0;
  for (let count = 1; count > 0 && done < bytes.length; done += count) {
    count = file.read(bytes.subarray(done), done);
  }
  return new TextDecoder().decode(bytes.subarray(0, done));
}

function appendTo(file: FileLock, text: string): void {
  const bytes = new TextEncoder().encode(text);
  for (let done = 0; done < bytes.length;) done += file.write(bytes.subarray(done), file.size());
}

async function unlessMissing<T, F>(result: Promise<T>, fallback: F): Promise<T | F> {
  try {
    return await result;
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : undefined;
    if (code === "ENOENT" || code === "ENOTDIR") return fallback;
    throw error;
  }
}

/** Returns undefined if the system can't describe standard input, such as a console of Windows. */
function inputStats(): Stats | undefined {
  try {
    return fstatSync(0);
  } catch {
    return undefined;
  }
}

/** The machine that this process runs on. */
export const ownMachine: Machine = {
  get stdin() {
    // The runtime would present it as empty.
    if (inputStats()?.isDirectory()) {
      throw new UsageError("standard input is a directory; redirect it from a file or a pipe");
    }
    // The default strategy counts chunks instead of bytes, and so reads gigabytes ahead.
    const strategy = { highWaterMark: AHEAD_BYTES, size: ({ length }: Uint8Array) => length };
    return Readable.toWeb(process.stdin, { strategy }) as unknown as ReadableStream<Uint8Array>;
  },
  get isInteractive() {
    return process.stdin.isTTY === true;
  },
  get isInputFile() {
    return inputStats()?.isFile() === true;
  },
  readHidden,
  stdout: outputTo(process.stdout),
  stderr: outputTo(process.stderr),
  env: (name) => process.env[name],
  readTextFile: async (path) => decodeText(await readFile(path)),
  files: ownFiles,
  backupStores: async () => new (await import("./backup_store.ts")).BackupStores(),
  shell(command) {
    return new Promise((resolve, reject) => {
      const child = spawnShell(command);
      child.once("error", reject);
      child.once("exit", (code, signal) => {
        resolve(code ?? 128 + constants.signals[signal as NodeJS.Signals]);
      });
    });
  },
  usesCmd: isWindows,
  onInterrupt(listener) {
    let lastMs = -Infinity;
    const onSignal = (signal: "SIGINT" | "SIGTERM"): void => {
      if (performance.now() - lastMs < SAME_INTERRUPT_MS) return;
      lastMs = performance.now();
      listener(signal);
    };
    process.on("SIGINT", onSignal);
    process.on("SIGTERM", onSignal);
    return () => {
      process.off("SIGINT", onSignal);
      process.off("SIGTERM", onSignal);
    };
  },
  exit: (code) => process.exit(code),
};

/** Reads a typed line, or all pasted ones, so that none is left for the shell. */
function readHidden(prompt: string): Promise<string> {
  // This turns off the terminal's echo, and without an output, it has none of its own.
  const reader = createInterface({ input: process.stdin, terminal: true, historySize: 0 });
  const lines: string[] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  process.stderr.write(prompt);
  reader.on("line", (line) => {
    lines.push(line);
    clearTimeout(timer);
    timer = setTimeout(() => reader.line === "" && reader.close(), PASTE_MS);
  });
  reader.on("SIGINT", () => {
    reader.close();
    process.exit(128 + constants.signals.SIGINT);
  });
  return new Promise((resolve) =>
    reader.once("close", () => {
      clearTimeout(timer);
      process.stderr.write("\n");
      resolve(lines.join("\n"));
    })
  );
}

/** Starts a command in the system's shell, with all its output on standard error. */
function spawnShell(command: string): ChildProcess {
  // Not detached, because Windows would open a console window for each program of the command.
  if (isWindows) return spawn(command, { shell: true, stdio: ["ignore", 2, 2] });
  return spawn("sh", ["-c", 'exec sh -c "$1" >&2', "sh", command], {
    stdio: ["ignore", "inherit", "inherit"],
    // Detach the child process, so that Ctrl-C doesn't reach it. Only ursulactl must get the
    // signal, and it then stops at a safe point.
    detached: true,
  });
}

function outputTo(file: WriteStream): Output {
  return {
    get isTerminal() {
      return file.isTTY === true;
    },
    get columns() {
      return file.columns ?? COLUMNS;
    },
    write(bytes) {
      return new Promise((resolve, reject) => {
        const fail = (reason: Error & { code?: string }) =>
          reject(reason.code === "EPIPE" ? new BrokenPipe() : reason);
        file.once("error", fail);
        file.write(bytes, (reason) => {
          if (reason) return fail(reason);
          file.off("error", fail);
          resolve();
        });
      });
    },
  };
}
