/**
 * Backups in a bucket or a folder, read as a server reads them, without a running cluster.
 *
 * This and the files that it imports from `copy/` use the server's code, which takes long to
 * load. So `Machine.backupStores()` imports it when it is needed.
 *
 * @module
 */

import { SystemClock } from "../io/clock.ts";
import { systemDisk } from "../io/disk.ts";
import { systemRandom } from "../io/random.ts";
import { coldBackendOf } from "../node/cold/cold.ts";
import { resolveConfig } from "../node/config/mod.ts";
import { type BackupManifest, type NamedBackup, S3_URL } from "../protocol/mod.ts";
import {
  clustersIn,
  listedBackups,
  readListedManifest,
  verifyBackup,
} from "../storage/backups/mod.ts";
import { type ColdBackend, type ColdStore, openColdStore } from "../storage/cold/mod.ts";
import { BackupSource } from "./copy/source/backup_source.ts";
import { ClusterStore } from "./copy/source/cluster_store.ts";
import type { StreamSelection } from "./copy/stream_selection.ts";
import type { Remote } from "./copy/remote.ts";
import { CliError, messageOf, UsageError } from "./errors.ts";
import type { Machine } from "./machine.ts";

/** The server's options for an S3 bucket, named as the `commander` package parses them. */
export interface BucketOptions {
  readonly coldRoot?: string;
  readonly coldS3Bucket?: string;
  readonly coldS3Region?: string;
  readonly coldS3Endpoint?: string;
  readonly coldS3AddressingStyle?: string;
  readonly coldS3AccessKeyId?: string;
}

/**
 * A made-up machine for `resolveConfig()`, which requires one. The settings that are used here
 * don't depend on it.
 */
const ANY_MACHINE = { cores: 1 };

/**
 * Opens a folder or an S3 bucket as a store. The caller closes `clock` when it no longer needs the
 * store.
 */
export type OpenStore = (backend: ColdBackend, clock: SystemClock) => Promise<ColdStore>;

const openOwnStore: OpenStore = (backend, clock) =>
  openColdStore(backend, { clock, disk: systemDisk, random: systemRandom });

/** Opens the stores that can contain backups: a folder, a bucket, or a cluster's store. */
export class BackupStores {
  readonly #open: OpenStore;

  constructor(open: OpenStore = openOwnStore) {
    this.#open = open;
  }

  /** Opens a folder that was copied from a bucket, or created by `backup --to`. */
  inFolder(root: string): BackupStore {
    return new BackupStore((clock) => this.#open({ kind: "fs", root }, clock));
  }

  /** Opens a running cluster's store through its admin API. It only supports reading streams. */
  inCluster(admin: Remote): BackupStore {
    return new BackupStore(() => Promise.resolve(new ClusterStore(admin)));
  }

  /**
   * Opens a bucket. Options that are missing come from the server's environment variables.
   *
   * @param url such as `s3://ursula/prod`
   * @throws {UsageError}
   */
  async inBucket(
    machine: Machine,
    url: string | undefined,
    options: BucketOptions,
  ): Promise<BackupStore> {
    const flags = new Map([["cold-backend", "s3"]]);
    const env: Record<string, string | undefined> = {};
    const [, bucket, root = ""] = S3_URL.exec(url ?? "") ?? [];
    if (bucket === undefined && url?.startsWith("s3://")) {
      throw new UsageError(`${url} doesn't name a bucket, such as s3://ursula or s3://ursula/prod`);
    }
    const given = { ...options, ...bucket !== undefined && { coldS3Bucket: bucket } };
    for (const name of NAMES) {
      const variable = `URSULA_${name.replaceAll("-", "_").toUpperCase()}`;
      env[variable] = machine.env(variable);
      const key = name.replace(/-(\w)/g, (_, letter) => letter.toUpperCase());
      const value = given[key as keyof BucketOptions];
      if (value !== undefined) flags.set(name, value);
    }
    if (bucket !== undefined) {
      delete env.URSULA_COLD_ROOT;
      if (root !== "") flags.set("cold-root", root);
    }
    try {
      const readFile = () => Promise.reject(new Error("invariant: no file is named"));
      const { config } = await resolveConfig({ flags, env, readFile, machine: ANY_MACHINE });
      const backend = coldBackendOf(config);
      if (backend === undefined) throw new Error("invariant: a bucket has a backend");
      return new BackupStore((clock) => this.#open(backend, clock));
    } catch (error) {
      throw new UsageError(messageOf(error));
    }
  }
}

/** The backups in one folder, bucket or cluster. */
export class BackupStore implements Disposable {
  readonly #clock = new SystemClock();
  readonly #store: Promise<ColdStore>;

  constructor(open: (clock: SystemClock) => Promise<ColdStore>) {
    this.#store = open(this.#clock);
  }

  /**
   * Returns all backups, newest first, and an error message for each unreadable one.
   *
   * @param advice makes an incomplete listing throw, with these words, instead of adding a message
   */
  async list(
    advice?: string,
  ): Promise<{ readonly backups: NamedBackup[]; readonly problems: string[] }> {
    const store = await this.#store;
    const backups: NamedBackup[] = [];
    const problems: string[] = [];
    for (const { formation } of await clustersIn(store, undefined)) {
      const { ids, gap } = await listedBackups(store, formation);
      if (gap !== undefined && advice !== undefined) {
        throw new CliError(`${gap.message}, ${advice}`);
      }
      if (gap !== undefined) problems.push(gap.message);
      for (const id of ids) {
        try {
          const manifest = await readListedManifest(store, formation, id);
          if (manifest !== undefined) backups.push({ id, manifest });
        } catch (error) {
          problems.push(messageOf(error));
        }
      }
    }
    backups.sort((one, other) => one.id < other.id ? 1 : -1);
    return { backups, problems };
  }

  /** Reads all bytes of a backup, and returns the problems found. */
  async verify(
    { manifest }: NamedBackup,
    onProgress: (done: number, total: number) => void,
  ): Promise<readonly string[]> {
    const { signal } = new AbortController();
    const store = await this.#store;
    return await verifyBackup(manifest, { store, clock: this.#clock, signal, onProgress });
  }

  /** Returns a source that reads the selected streams from a backup. All must be in `bucket`. */
  async streams(
    manifest: BackupManifest,
    place: StreamSelection,
    bucket: string,
  ): Promise<BackupSource> {
    return new BackupSource(await this.#store, manifest, place, bucket);
  }

  [Symbol.dispose](): void {
    void this.#store.then((store) => store.close(), () => {});
    this.#clock.close();
  }
}

/** The names of the server's command-line options that configure an S3 bucket. */
const NAMES = [
  "cold-root",
  "cold-s3-bucket",
  "cold-s3-region",
  "cold-s3-endpoint",
  "cold-s3-addressing-style",
  "cold-s3-access-key-id",
  "cold-s3-secret-access-key",
  "cold-s3-session-token",
] as const;
