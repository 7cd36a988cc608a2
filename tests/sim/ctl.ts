/**
 * Runs real command lines of `ursulactl` on a simulated computer. The globals must be simulated.
 *
 * ```ts
 * const ctl = new SimCtl({ clock, random, trace });
 * const command = ctl.start(["drain", "--node", "2", "--url", "http://node-1:4437"]);
 * clock.setTimer(500, () => command.interrupt());
 * const { code, stdout, stderr } = await clock.until(command.result);
 * ```
 *
 * @module
 */

import { posix } from "node:path";
import { BackupStores } from "../../ctl/backup_store.ts";
import type { Machine } from "../../ctl/machine.ts";
import { run } from "../../ctl/program.ts";
import type { Clock } from "../../io/mod.ts";
import { type ColdBackend, type ColdStore, openColdStore } from "../../storage/cold/mod.ts";
import { capturedOutput, type CtlOptions, type CtlResult } from "../ctl/ctl.ts";
import { SimFiles } from "./ctl_files.ts";
import { SimDisk } from "./disk.ts";
import { SimProcess } from "./globals.ts";
import type { SimRandom } from "./random.ts";
import type { Trace } from "./trace.ts";

/** Exit codes that a shell reports after SIGINT and SIGKILL, and for an unknown program. */
export const INTERRUPTED = 130;
export const KILLED = 137;
const NOT_FOUND = 127;

/** Options of a {@linkcode SimCtl}. */
export interface SimCtlOptions {
  readonly clock: Clock;
  readonly random: SimRandom;
  readonly trace?: Pick<Trace, "line">;
  /** Opens a bucket that a command names. Without it, there are none. */
  readonly openBucket?: (backend: ColdBackend) => Promise<ColdStore>;
}

/** Options of one command. What `shell` starts goes on if the command is killed. */
export type SimCommandOptions = Omit<CtlOptions, "onStart" | "files">;

/** A command that was started. */
export interface SimCommand {
  /** The sender of its requests, such as `ctl-3`. */
  readonly name: string;
  /** Also resolves if it is killed, with the output until then. */
  readonly result: Promise<CtlResult>;
  /** Ctrl-C. It ends a command that doesn't listen for it. */
  interrupt(): void;
  /** Ends it at once. It sends and writes nothing more. */
  kill(): void;
}

/** The operator's computer. Several commands can run at once, and share its files. */
export class SimCtl {
  /** Relative paths begin at `/`. */
  readonly disk: SimDisk;
  readonly #options: SimCtlOptions;
  #count = 0;

  constructor(options: SimCtlOptions) {
    this.#options = options;
    this.disk = new SimDisk({ clock: options.clock, random: options.random });
  }

  /** Writes a file, such as a manifest. This takes simulated time. */
  writeFile(path: string, text: string): Promise<void> {
    return new SimFiles(this.disk, new SimProcess("editor")).write(path, streamOf(text));
  }

  /** Starts a command line, without `ursulactl` itself. */
  start(args: readonly string[], options: SimCommandOptions = {}): SimCommand {
    const { trace } = this.#options;
    const { stdin = "", env = {}, shell = () => Promise.resolve(NOT_FOUND) } = options;
    const process = new SimProcess(`ctl-${++this.#count}`);
    const { name } = process;
    const { promise: result, resolve, reject } = Promise.withResolvers<CtlResult>();
    const { written, ...outputs } = capturedOutput(options);
    const files = new SimFiles(this.disk, process);
    const listeners = new Set<() => void>();
    const exit = (code: number) => {
      if (process.isKilled) return;
      trace?.line(`${name} ends with ${code} ${JSON.stringify(written)}`);
      SimProcess.outside(() => process.kill());
      resolve({ code, ...written });
    };
    const machine: Machine = {
      ...outputs,
      stdin: typeof stdin === "string" ? streamOf(stdin) : stdin,
      env: (name) => env[name],
      readTextFile: (path) => files.readText(path),
      files,
      backupStores: () => Promise.resolve(new BackupStores((backend) => this.#open(backend))),
      shell: (command) => process.unlessKilled(() => SimProcess.outside(() => shell(command))),
      onInterrupt(listener) {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
      exit,
    };
    trace?.line(`${name} ursulactl ${args.join(" ")}`);
    process.run(() => run(args, machine)).then(exit, (reason) => {
      process.kill();
      reject(reason);
    });
    return {
      name,
      result,
      kill: () => exit(KILLED),
      interrupt() {
        if (process.isKilled) return;
        trace?.line(`${name} is interrupted`);
        if (listeners.size === 0) exit(INTERRUPTED);
        for (const listener of [...listeners]) process.run(listener);
      },
    };
  }

  #open(backend: ColdBackend): Promise<ColdStore> {
    const { clock, random, openBucket } = this.#options;
    if (backend.kind !== "fs") {
      return openBucket?.(backend) ?? Promise.reject(new Error("there is no such bucket"));
    }
    const root = posix.resolve("/", backend.root);
    return openColdStore({ ...backend, root }, { clock, random, disk: this.disk });
  }
}

function streamOf(text: string): ReadableStream<Uint8Array> {
  return new Blob([text]).stream();
}
