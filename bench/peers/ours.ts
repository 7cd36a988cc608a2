/**
 * This server.
 *
 * @module
 */

import { fromNpmPackage } from "../../tests/nodejs/program.ts";
import type { Peer, RestartablePeer } from "./peer.ts";
import { freePort, scratchFolder, startProcess } from "./process.ts";
import { START } from "./start_task.ts";

const ROOT = new URL("../../", import.meta.url).pathname;

/** What the server can run on. */
export const RUNTIMES = ["Node", "Deno"] as const;
/** One of {@linkcode RUNTIMES}. */
export type Runtime = typeof RUNTIMES[number];

/** Options of a server. */
interface Place {
  readonly shards?: number;
  /** What it runs on. @default "Deno" */
  readonly runtime?: Runtime;
  /** The cores that it may use. Defaults to the core of all servers. */
  readonly cores?: readonly number[];
  /** The admin port. Defaults to a free port. */
  readonly adminPort?: number;
  /** More flags, and their secrets. */
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** With nothing on disk, or with every append synced before it is acknowledged. */
export function ours(storage: "memory" | "fsync", place: Place = {}): RestartablePeer {
  const { shards = 1, runtime = "Deno", cores, adminPort = 0, flags = [], env } = place;
  const name = runtime === "Deno" ? "this server" : `this server on ${runtime}`;
  return {
    name: `${name}, ${storage}${cores === undefined ? "" : `, ${cores.length} cores`}`,
    async absent() {
      try {
        await Deno.stat(`${ROOT}mod.ts`);
        return undefined;
      } catch {
        return "mod.ts does not exist";
      }
    },
    async start({ directory, port = freePort(), isStarted } = {}) {
      const scratch = await scratchFolder();
      const [command = "", ...first] = runtime === "Deno"
        ? [START.program, ...START.args]
        : await fromNpmPackage();
      return startProcess({
        command,
        args: [
          ...first,
          "--listen",
          `127.0.0.1:${port}`,
          "--admin-listen",
          `127.0.0.1:${adminPort}`,
          "--core-count",
          String(shards),
          ...(storage === "memory"
            ? ["--raft-memory"]
            : ["--data-dir", directory ?? scratch, "--fsync", "always"]),
          ...flags,
        ],
        cwd: ROOT,
        cores,
        env,
        port,
        prefix: "/v1/stream/",
        scratch,
        isStarted,
      });
    },
  };
}

/** Nothing on disk. */
export const oursMemory: Peer = ours("memory");

/** Nothing on disk, on Node. */
export const oursMemoryNode: Peer = ours("memory", { runtime: "Node" });

/** Every append synced before it is acknowledged. */
export const oursFsync: Peer = ours("fsync");

/** Every append synced, on Node. */
export const oursFsyncNode: Peer = ours("fsync", { runtime: "Node" });
