import { formatSize } from "../../protocol/mod.ts";
import type { Config, Machine } from "./types.ts";

const MiB = 2 ** 20;

/** Memory to allow for each shard. An idle one takes a tenth of this, but a busy one needs it. */
const SHARD_BYTES = 512 * MiB;

/**
 * Chooses the number of shards if no option or profile sets it: one for each core that the node can
 * use and has memory for.
 */
export function defaultCores(
  { cores, memoryBytes = Infinity, canSharePort = true, needsUnstableNet }: Machine,
  maxMemoryBytes: number = Infinity,
): Pick<Config, "cores" | "coresNotice"> {
  const bytes = Math.min(memoryBytes, maxMemoryBytes);
  const most = canSharePort ? Math.max(1, Math.floor(bytes / SHARD_BYTES)) : 1;
  if (cores <= most) return { cores };
  const reason = canSharePort
    ? `the node has ${formatSize(bytes)} of memory, and allows ` +
      `${formatSize(SHARD_BYTES)} per core; --core-count overrides this`
    : "threads can't share a port " +
      (needsUnstableNet ? "unless deno runs with --unstable-net" : "on this operating system");
  return { cores: most, coresNotice: `using ${most} of ${cores} CPU cores, because ${reason}` };
}
