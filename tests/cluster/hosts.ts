/**
 * Where the nodes of a test's cluster run: as processes on this machine, or in a simulation.
 *
 * @module
 */

import type { Disk } from "../../io/mod.ts";
import type { Address, Wire } from "./link.ts";

/** How a server is started, apart from its addresses and its data directory. */
export interface Program {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The program and its first arguments. Default: this checkout. */
  readonly command: readonly string[] | undefined;
}

/** The machine of one node. Its addresses never change. */
export interface Host {
  /** For clients. */
  readonly address: Address;
  /** For operators. */
  readonly admin: Address;
  /** For other nodes. */
  readonly peer: Address;
  readonly disk: Disk;
  readonly dataDir: string;
  /** Whether its server is running or paused. */
  readonly alive: boolean;
  /** Resolves when the server listens. @throws its output if it exits before */
  start(program: Program): Promise<void>;
  /** Sends SIGTERM. @throws unless the exit code is 0 */
  stop(): Promise<void>;
  kill(): Promise<void>;
  /** Pauses the server. Its connections stay open. */
  pause(): void;
  continue(): void;
  /** Deletes a folder with all that is in it. */
  remove(path: string): Promise<void>;
  /** Moves a folder to a path that is free. */
  move(from: string, to: string): Promise<void>;
  /** Copies the data directory. The result replaces it with that copy. */
  save(): Promise<() => Promise<void>>;
  /** Returns the output of all starts. */
  log(): Promise<string>;
}

/** The machines of a cluster, and the network between them. Their ids begin with 1. */
export interface Hosts extends AsyncDisposable {
  readonly all: readonly Host[];
  /** What the nodes send and get, one for each node and direction. */
  readonly wires: readonly Wire[];
  /** The address at which one node reaches another. */
  route(from: number, to: number): Address;
  /** Delays all data between two nodes. */
  delay(a: number, b: number, ms: number): void;
  /** Blocks all data between two nodes. With `oneWay`, data from `b` still reaches `a`. */
  cut(a: number, b: number, oneWay: boolean): void;
  /** Unblocks all connections. */
  heal(): void;
}

/** What a cluster needs. */
export interface HostsOptions {
  readonly count: number;
  /** Whether nodes store nothing on disk. */
  readonly memory: boolean;
  /** Whether the test disturbs the network. */
  readonly links: boolean;
}

/** Where new clusters run while a simulation is under way. */
export const simulation: { hosts: ((options: HostsOptions) => Hosts) | undefined } = {
  hosts: undefined,
};

/** Whether the running test has simulated time, so that nothing stalls unless the test wants it to. */
export function isSimulated(): boolean {
  return simulation.hosts !== undefined;
}
