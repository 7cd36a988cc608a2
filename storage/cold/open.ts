/**
 * Opens the configured store.
 *
 * @module
 */

import type { Clock, Disk, Random } from "../../io/mod.ts";
import { FsColdStore } from "./fs.ts";
import { MemoryColdStore } from "./memory.ts";
import type { S3ColdStoreOptions } from "./s3.ts";
import type { ColdStore } from "./store.ts";

/** Configuration of a store. It is plain data, so that it can be sent to worker threads. */
export type ColdBackend =
  | { readonly kind: "memory" }
  /** `root` is the absolute path of the folder. */
  | { readonly kind: "fs"; readonly root: string }
  | { readonly kind: "s3" } & Omit<S3ColdStoreOptions, "clock" | "random">;

export interface ColdIo {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly random: Random;
  /** Lets the simulator substitute its own store. */
  readonly openCold?: ((backend: ColdBackend, disk: Disk) => Promise<ColdStore>) | undefined;
}

/**
 * Opens a store. Sends no requests yet.
 *
 * @throws RangeError if the options aren't valid
 */
export async function openColdStore(backend: ColdBackend, io: ColdIo): Promise<ColdStore> {
  if (io.openCold !== undefined) return await io.openCold(backend, io.disk);
  switch (backend.kind) {
    case "memory":
      return new MemoryColdStore();
    case "fs":
      return new FsColdStore({ ...io, root: backend.root });
    case "s3": {
      const { openS3ColdStore } = await import("./s3.ts");
      return await openS3ColdStore({ ...backend, clock: io.clock, random: io.random });
    }
  }
}
