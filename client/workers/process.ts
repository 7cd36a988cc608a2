/**
 * What all workers and webhooks of a process share, whichever client they use.
 *
 * @module
 */

import type { Connection } from "../transport/connection.ts";
import type { Nodes } from "../transport/nodes.ts";
import { Isolation } from "./isolation.ts";
import { Unstored } from "./unstored.ts";

/** See the top of this file. */
export interface WorkerProcess {
  readonly isolation: Isolation;
  readonly unstored: Unstored;
}

let shared: WorkerProcess | undefined;
const simulated = new WeakMap<Nodes, WorkerProcess>();

export function processOf({ nodes }: Connection): WorkerProcess {
  return simulated.get(nodes) ?? (shared ??= newProcess());
}

/** For tests, in which one process plays several: the workers of this client share nothing with others. */
export function simulateProcess({ nodes }: Connection): void {
  simulated.set(nodes, newProcess());
}

function newProcess(): WorkerProcess {
  return { isolation: new Isolation(), unstored: new Unstored() };
}
