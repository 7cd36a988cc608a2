/**
 * The official server in Rust: crate `durable-streams`.
 *
 * @module
 */

import type { RestartablePeer } from "./peer.ts";
import { freePort, peerProgram, programIsAbsent, scratchFolder, startProcess } from "./process.ts";

const PROGRAM = "durable-streams-server";
const CRATE = "durable-streams --version 0.1.5 --locked";

function official(name: string, settings: string[]): RestartablePeer {
  return {
    name: `official Rust, ${name}`,
    absent: () => programIsAbsent(PROGRAM, CRATE),
    async start({ directory, port = freePort(), isStarted } = {}) {
      const scratch = await scratchFolder();
      const data = directory ?? scratch;
      return startProcess({
        command: peerProgram(PROGRAM),
        args: ["--host", "127.0.0.1", "--port", String(port), "--data-dir", data, ...settings],
        port,
        prefix: "/v1/stream/",
        scratch,
        isStarted,
      });
    },
  };
}

/** Acknowledges an append once it is in the page cache. */
export const officialMemory: RestartablePeer = official("memory", ["--durability", "memory"]);

/** Acknowledges an append after an `fdatasync`, which covers all appends of a shard. */
export const officialWal: RestartablePeer = official("WAL", [
  "--durability",
  "wal",
  "--wal-shards",
  "1",
]);
