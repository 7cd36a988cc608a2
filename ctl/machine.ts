import type { BackupStores } from "./backup_store.ts";

/** Standard output or standard error. */
export interface Output {
  /** Whether the output is a terminal. */
  readonly isTerminal: boolean;
  /** Width of the terminal. */
  readonly columns: number;
  /** Writes all bytes. @throws {BrokenPipe} if the pipe was closed */
  write(bytes: Uint8Array): Promise<void>;
}

/** A file on which this process holds an exclusive lock. */
export interface LockedFile {
  /** The file's contents when it was locked. */
  readonly text: string;
  append(text: string): Promise<void>;
  clear(): Promise<void>;
  close(): void;
}

/** Files of this machine. Folders that a file needs are created. */
export interface Files {
  /** Returns the size in bytes, or undefined if there is no such file. */
  sizeOf(path: string): Promise<number | undefined>;
  /** Reads a file in parts. Each part reuses the buffer of the previous one. */
  read(path: string): AsyncIterable<Uint8Array>;
  /** Creates or overwrites a file, and syncs its data. */
  write(path: string, parts: AsyncIterable<Uint8Array>): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Does nothing if there is no such file. */
  remove(path: string): Promise<void>;
  /** Names in a folder; none if there is no such folder. */
  list(path: string): Promise<string[]>;
  /** Fsyncs a folder, which makes its entries durable. */
  syncFolder(path: string): Promise<void>;
  /**
   * Locks a file, creating it if needed. Returns undefined if another process holds the lock.
   *
   * @param root a directory above the file. If it is new, only its owner can enter it.
   */
  lock(path: string, root?: string): Promise<LockedFile | undefined>;
}

/** What ursulactl needs from its environment. Tests replace it. */
export interface Machine {
  /** @throws {UsageError} if it is a directory */
  readonly stdin: ReadableStream<Uint8Array>;
  /** Whether standard input is a terminal. @default false */
  readonly isInteractive?: boolean;
  /** Whether standard input is a regular file. @default false */
  readonly isInputFile?: boolean;
  /** Asks for a text in the terminal, without showing it. */
  readHidden?(prompt: string): Promise<string>;
  /** When the command began, by `performance.now()`. @default when it is parsed */
  readonly startedMs?: number;
  readonly stdout: Output;
  readonly stderr: Output;
  /** An environment variable. */
  env(name: string): string | undefined;
  readTextFile(path: string): Promise<string>;
  readonly files: Files;
  /** Loads the code that reads backups without a cluster. */
  backupStores(): Promise<BackupStores>;
  /**
   * Runs a command with `sh`, or `cmd.exe` on Windows, and returns its exit code. Its output goes to
   * standard error. Processes that it leaves running don't delay the result.
   */
  shell(command: string): Promise<number>;
  /** Whether `shell()` uses `cmd.exe`, which has its own rules for quotes. */
  readonly usesCmd?: boolean;
  /** Calls `listener` on SIGINT and SIGTERM, which then no longer end the process. */
  onInterrupt(listener: (signal?: "SIGINT" | "SIGTERM") => void): () => void;
  /** Ends the program at once. */
  exit(code: number): void;
}
