/**
 * Profiles: values for sizes of machines. Options that are set explicitly win.
 *
 * @module
 */

import { formatSize } from "../../protocol/mod.ts";
import type { OptionValues, ProfileName } from "./types.ts";

const MiB = 2 ** 20;
const GiB = 2 ** 30;
/**
 * A machine is large enough for a profile if it has this fraction of the profile's memory,
 * because the operating system itself uses some.
 */
const ENOUGH_PART = 0.85;

/** Option values for one size of machine. */
export interface Profile {
  /** Describes the machine that the profile is for. */
  readonly meantFor: string;
  /** Memory of the machine that the profile is for. */
  readonly memoryBytes: number;
  /** The values it sets. */
  readonly values: Partial<Omit<OptionValues, "profile">>;
}

/** All profiles. `standard` has the defaults. */
export const PROFILES: Readonly<Record<ProfileName, Profile>> = {
  tiny: {
    meantFor: "tests, containers and boards with 256 MiB of memory",
    memoryBytes: 256 * MiB,
    values: {
      cores: 1,
      raftGroupCount: 4,
      maxAppendBytes: 4 * MiB,
      maxBatchBytes: 4 * MiB,
      maxBodyBytesInFlight: 16 * MiB,
      maxLiveReaders: 1000,
      maxSnapshotBytes: 16 * MiB,
      coldFlushBytes: 2 * MiB,
      coldFlushMaxConcurrency: 2,
      coldMaxHotBytesPerGroup: 16 * MiB,
      coldCacheBytes: 8 * MiB,
    },
  },
  small: {
    meantFor: "one core and 1 GiB of memory",
    memoryBytes: GiB,
    values: {
      cores: 1,
      raftGroupCount: 16,
      maxAppendBytes: 8 * MiB,
      maxBatchBytes: 8 * MiB,
      maxBodyBytesInFlight: 64 * MiB,
      maxLiveReaders: 10_000,
      maxSnapshotBytes: 64 * MiB,
      coldFlushBytes: 4 * MiB,
      coldFlushMaxConcurrency: 2,
      coldMaxHotBytesPerGroup: 32 * MiB,
      coldCacheBytes: 32 * MiB,
    },
  },
  standard: {
    meantFor: "2 to 8 cores and 4 GiB of memory or more",
    memoryBytes: 4 * GiB,
    values: {
      raftGroupCount: 64,
      maxAppendBytes: 32 * MiB,
      maxBatchBytes: 32 * MiB,
      maxBodyBytesInFlight: 256 * MiB,
      maxLiveReaders: 100_000,
      maxSnapshotBytes: 128 * MiB,
      coldFlushBytes: 8 * MiB,
      coldFlushMaxConcurrency: 4,
      coldMaxHotBytesPerGroup: 64 * MiB,
      coldCacheBytes: 64 * MiB,
    },
  },
  large: {
    meantFor: "more than 8 cores and 32 GiB of memory or more",
    memoryBytes: 32 * GiB,
    values: {
      raftGroupCount: 256,
      maxAppendBytes: 32 * MiB,
      maxBatchBytes: 32 * MiB,
      maxBodyBytesInFlight: 1024 * MiB,
      maxLiveReaders: 1_000_000,
      maxSnapshotBytes: 128 * MiB,
      coldFlushBytes: 8 * MiB,
      coldFlushMaxConcurrency: 16,
      coldMaxHotBytesPerGroup: 64 * MiB,
      coldCacheBytes: 512 * MiB,
    },
  },
};

/** The default options adapt to any memory limit from this size on. */
const DEFAULTS_BYTES_MIN = 512 * MiB;

/** The warning if a process can use less memory than its profile is for. */
export function memoryWarning(
  profile: ProfileName | "none",
  memoryBytes: number,
): string | undefined {
  const name = profile === "none" ? "standard" : profile;
  const neededBytes = profile === "none" ? DEFAULTS_BYTES_MIN : PROFILES[name].memoryBytes;
  if (memoryBytes >= neededBytes * ENOUGH_PART) return undefined;
  return `this process can use ${formatSize(memoryBytes)} of memory, but profile ` +
    `${name} is meant for ${PROFILES[name].meantFor}; under load, the system may end the process`;
}
