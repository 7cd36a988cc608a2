import { readFile, stat } from "node:fs/promises";
import { BackgroundTask, type Clock, logFailure, messageOf } from "../io/mod.ts";
import { Serial } from "../io/serial.ts";
import { retryOnShortage } from "../io/shortage.ts";
import type { Log } from "../node/log.ts";

/** How often to check the files. */
const POLL_MS = 500;
/** Invalid files that have stayed the same for this long aren't still being written. */
const SETTLED_MS = 2_000;

/** Access to files that operators write. */
export interface SettingsFiles {
  readonly read: (path: string) => Promise<Uint8Array>;
  /** Returns a version string that changes with the file. A missing file has one, too. */
  readonly versionOf: (path: string) => Promise<string>;
}

/** The files of the real machine. */
export const systemFiles: SettingsFiles = {
  read: (path) => retryOnShortage(() => readFile(path)),
  versionOf,
};

/** Files that belong together, and what to do when they change. */
export interface WatchedFiles<T> {
  /** The message to log when a new version is loaded. */
  readonly loaded: string;
  /** The content of the files at startup. */
  readonly content: T;
  /** Reads and validates the files. Rejects with a one-line error that names the file. */
  readonly read: () => Promise<T>;
  /** Returns the paths to watch, which can depend on the content. */
  readonly paths: (content: T) => readonly string[];
  readonly isSame: (one: T, other: T) => boolean;
  /** Starts to use a new version. */
  readonly use: (content: T) => Promise<void>;
  /**
   * Called once for files that stay invalid. Returns `content` with the changes that must not wait
   * for a correction, and a warning for the log; undefined if there are none.
   */
  readonly salvage?: (content: T) => Promise<{ content: T; warning: string } | undefined>;
}

/** Reloads files when they change. If the new version is invalid, the old one stays in use. */
export class FileWatch<T> {
  readonly #files: WatchedFiles<T>;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #source: SettingsFiles;
  #content: T;
  /** The last version that was read. */
  #seen = "";
  /** The last version that couldn't be read. */
  #failed = "";
  /** The version at the last check, and when to salvage it if it is invalid. */
  #latest = { version: "", salvageMs: Infinity };
  #problem: string | undefined;
  readonly #reads = new Serial();
  readonly #task: BackgroundTask;

  constructor(files: WatchedFiles<T>, clock: Clock, log: Log, source: SettingsFiles = systemFiles) {
    this.#source = source;
    this.#files = files;
    this.#content = files.content;
    this.#clock = clock;
    this.#log = log;
    this.#task = new BackgroundTask({
      step: () => this.#poll(),
      onError: logFailure((line) => log("error", line), "cannot check files for changes"),
      repeat: { clock, everyMs: POLL_MS },
    }).start();
  }

  /** Why the files couldn't be loaded; undefined if the newest version is in use. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Reads the files now, even if they haven't changed. Logs the result. Never rejects. */
  async reload(): Promise<void> {
    this.#report(await this.#read(), true);
  }

  close(): void {
    void this.#task.stop();
  }

  /**
   * Programs write files in several steps, or a certificate before its key. So errors only count if
   * the files are still the same at the next check.
   */
  async #poll(): Promise<void> {
    const version = await this.#version(), nowMs = this.#clock.monotonicMs();
    if (version !== this.#latest.version) this.#latest = { version, salvageMs: nowMs + SETTLED_MS };
    if (this.#problem !== undefined && nowMs >= this.#latest.salvageMs) {
      await this.#reads.run(() => this.#salvage());
    }
    // The first check always reads the files, because they may have changed since the node has
    // started.
    if (version === this.#seen) return;
    const outcome = await this.#read();
    if (outcome.problem !== undefined && version !== this.#failed) {
      this.#failed = version;
      return;
    }
    this.#seen = version;
    this.#report(outcome, false);
  }

  async #version(): Promise<string> {
    const paths = this.#files.paths(this.#content);
    return (await Promise.all(paths.map(this.#source.versionOf))).join(";");
  }

  async #salvage(): Promise<void> {
    const salvaged = await this.#files.salvage?.(this.#content);
    // A program may have begun to write the files since the check.
    const isSettled = salvaged !== undefined && await this.#version() === this.#latest.version;
    if (isSettled && !this.#task.signal.aborted) {
      await this.#files.use(salvaged.content);
      this.#content = salvaged.content;
      this.#log("warn", salvaged.warning);
    }
    this.#latest.salvageMs = Infinity;
  }

  #read(): Promise<Outcome> {
    return this.#reads.run(async (): Promise<Outcome> => {
      try {
        const content = await this.#files.read();
        if (this.#task.signal.aborted || this.#files.isSame(content, this.#content)) {
          return { isNew: false };
        }
        await this.#files.use(content);
        this.#content = content;
        return { isNew: true };
      } catch (reason) {
        return { isNew: false, problem: messageOf(reason) };
      }
    });
  }

  /** Logs the outcome of a read if it is new. @param isAsked whether to log it even if it isn't */
  #report({ isNew, problem }: Outcome, isAsked: boolean): void {
    if (this.#task.signal.aborted) return;
    const isNews = isNew || isAsked || problem !== this.#problem;
    this.#problem = problem;
    if (!isNews) return;
    if (problem === undefined) this.#log("info", this.#files.loaded);
    else this.#log("error", `${problem}; the server keeps using the previous version`);
  }
}

interface Outcome {
  readonly isNew: boolean;
  readonly problem?: string;
}

/** Returns a file's version. Follows symlinks, because Kubernetes swaps them on updates. */
async function versionOf(path: string): Promise<string> {
  try {
    const { mtimeMs, size, ino } = await stat(path);
    return `${mtimeMs} ${size} ${ino}`;
  } catch {
    return "none";
  }
}
