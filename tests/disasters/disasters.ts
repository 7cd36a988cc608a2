/**
 * Disasters for the cluster of `docs/deploy.md`, one per row.
 *
 * @module
 */

import type { HealthCode } from "../../protocol/mod.ts";

/** A disaster, and the expected message about the cluster's health. */
export interface Disaster {
  readonly name: string;
  /** Whether the nodes share a bucket. */
  readonly hasBucket?: true;
  /** Commands on the first machine before the disaster. */
  readonly before?: string;
  /** Commands on each machine by its number. */
  readonly commands: Readonly<Record<number, string>>;
  /** There are several if it depends on who notices the problem first. */
  readonly codes: readonly HealthCode[];
  readonly says: RegExp;
  /** How often it happens, each time after the cluster is healthy again. @default 1 */
  readonly times?: number;
}

const PROCESS = "pid=$(cat $MACHINES/$MACHINE/pid)";
const CRASH = `${PROCESS}; kill -9 $pid; while kill -0 $pid 2>/dev/null; do sleep 0.05; done`;
const PAUSE = `${PROCESS}; kill -STOP $pid`;
const LOSE_DISK = `${CRASH}; rm -rf /var/lib/ursula/*; systemctl start ursula`;
/** The machine restarts without mounting the disk. */
const UNMOUNT = `${CRASH}; mv /var/lib/ursula $MACHINES/$MACHINE/unmounted; systemctl start ursula`;

export const DISASTERS: readonly Disaster[] = [
  {
    name: "a node has crashed",
    commands: { 2: CRASH },
    codes: ["node_down"],
    says: /^Writes continue, but another failure stops them: node 2 is down\. Start it\.$/,
  },
  {
    name: "two of three nodes have crashed",
    commands: { 1: CRASH, 2: CRASH },
    codes: ["majority_down"],
    says: /^Writes are stopped: 2 of 3 nodes are down \(1, 2\)\. Start one of them\.$/,
  },
  {
    name: "no node runs",
    commands: { 1: CRASH, 2: CRASH, 3: CRASH },
    codes: ["majority_down"],
    says: /^Nothing works: no node responds\. Start them\.$/,
  },
  {
    name: "two processes are suspended",
    commands: { 2: PAUSE, 3: PAUSE },
    codes: ["majority_down"],
    says: /^Writes are stopped: 2 of 3 nodes are down/,
  },
  {
    name: "a disk is lost",
    commands: { 3: LOSE_DISK },
    codes: ["data_lost"],
    says: /^Writes continue, but another failure stops them: node 3 runs without its data\./,
  },
  {
    name: "a disk is not mounted",
    commands: { 3: UNMOUNT },
    codes: ["data_lost"],
    says: /^Writes continue, but .* Mount its disk, or replace the node if the data is lost\.$/,
  },
  {
    name: "two disks of three are lost",
    commands: { 1: LOSE_DISK, 2: LOSE_DISK },
    codes: ["majority_lost"],
    says:
      /^Writes are stopped, and waiting doesn't help: nodes 1 and 2 have lost their data\. Node 3/,
  },
  {
    name: "two disks of three are not mounted",
    commands: { 1: UNMOUNT, 2: UNMOUNT },
    codes: ["majority_lost"],
    says: /waiting doesn't help: nodes 1 and 2 have lost their data\. Node 3/,
  },
  {
    name: "all disks are lost, and there is a bucket",
    hasBucket: true,
    before: "ursulactl backup --config nodes.json",
    commands: { 1: LOSE_DISK, 2: LOSE_DISK, 3: LOSE_DISK },
    codes: ["majority_lost"],
    says: /waiting doesn't help: .* have lost their data\. Recover the cluster from /,
  },
  {
    name: "a node crashes, and the disks of the others are lost",
    commands: { 1: LOSE_DISK, 2: LOSE_DISK, 3: CRASH },
    // If node 1 rejoins just before the crash, it only knows that the groups are on other nodes.
    codes: ["majority_lost", "not_formed", "majority_down"],
    says:
      /nodes 1 and 2 have (lost their data\. Start node 3, which may|no data, .* from node 3)|^Writes are stopped: node 3 is down\. Start it\.$/,
  },
  {
    name: "no node runs, and a disk is lost",
    commands: { 1: CRASH, 2: CRASH, 3: LOSE_DISK },
    codes: ["not_formed"],
    says: /^Nothing works yet: node 3 has no data, and the cluster has not formed: no answer from/,
  },
  {
    name: "after a recovery, two disks are lost again",
    commands: { 2: LOSE_DISK, 3: LOSE_DISK },
    codes: ["majority_lost"],
    says: /waiting doesn't help: nodes 2 and 3 have lost their data\. Node 1/,
    times: 2,
  },
];
