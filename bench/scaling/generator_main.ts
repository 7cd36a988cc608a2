/**
 * The process behind `generator.ts`. It answers each line of JSON with one, until its input ends.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { Connections, type Tally } from "./connections.ts";
import type { LoadPlan } from "./loads.ts";

/** Starts a load, asks how far it is, or stops it. */
export type Command = LoadPlan | "report" | "stop";

/** The answer to each command. */
export interface Report extends Tally {
  /** When the report was made, on a real clock. */
  readonly atMs: number;
  /** How long the generator has run on a core, or waited for one. */
  readonly busyMs: number;
}

function busyMs(): number {
  const [ranNs, waitedNs] = readFileSync("/proc/thread-self/schedstat", "utf8").split(" ");
  return (Number(ranNs) + Number(waitedNs)) / 1e6;
}

let connections: Connections | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const command: Command = JSON.parse(line);
  if (command === "stop") connections?.close();
  else if (command !== "report") connections = new Connections(command);
  console.log(JSON.stringify({ ...connections?.tally, atMs: performance.now(), busyMs: busyMs() }));
}
process.exit(0);
