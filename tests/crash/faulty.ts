/**
 * A copy of the server in which a signal (SIGUSR2) makes something fail. The copy consists of links to
 * the source. Only its two entry points, for the process and for other shards, import this module first.
 *
 * @module
 */

import process from "node:process";
import { BroadcastChannel, isMainThread, workerData } from "node:worker_threads";
import { systemDisk } from "../../io/disk.ts";
import { DiskError } from "../../io/mod.ts";

/**
 * - `bug:main` or `bug:worker`: an error that nobody expects, in the first shard or in all others
 * - `disk:main` or `disk:worker`: all later syncs
 */
const [fault, place] = process.env.FAULT?.split(":") ?? [];
const FAILED = "Input/output error (os error 5)";
let isDiskBroken = false;

function fail(): void {
  if (fault === "disk") isDiskBroken = true;
  else setTimeout(() => (undefined as unknown as { length: number }).length);
}

if (fault !== undefined) {
  const others = new BroadcastChannel("faults");
  if (isMainThread) {
    // On a large machine, the first shard runs in a thread of its own, which says so.
    let hasFirstShard = true;
    others.onmessage = () => hasFirstShard = false;
    const onSignal = () => place === "main" && hasFirstShard ? fail() : others.postMessage(fault);
    process.on("SIGUSR2", onSignal);
  } else {
    if (workerData) others.postMessage("first shard");
    const isMeant = (place === "main") === Boolean(workerData);
    others.onmessage = (event: unknown) =>
      isMeant && (event as { data: unknown }).data === fault && fail();
  }

  const open = systemDisk.open.bind(systemDisk);
  systemDisk.open = async (path, options) => {
    const file = await open(path, options);
    const [sync, syncSync] = [file.sync.bind(file), file.syncSync.bind(file)];
    return Object.assign(file, {
      async sync() {
        if (isDiskBroken) throw new DiskError("failed", path, FAILED);
        await sync();
      },
      syncSync() {
        if (isDiskBroken) throw new DiskError("failed", path, FAILED);
        syncSync();
      },
    });
  };
}
