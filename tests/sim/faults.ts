/**
 * Faults of nodes, and what must happen afterwards.
 *
 * @module
 */

import { DiskError } from "../../io/mod.ts";
import { COLD_ROOT } from "./cold_setup.ts";
import type { SimDisk, SimDiskOperation } from "./disk.ts";
import { type Fault, oneOf } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import { describe, type SimNode } from "./sim_node.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

/** Maximum number of events before the next fault. */
const EVENTS_MAX = 550;
const DOWN_MS_MAX = 2_000;
const WALL_JUMP_MS_MAX = 3_600_000;
/** A node with a disk error must end within this time. */
const FATAL_MS_MAX = 5_000;
/** Free bytes of a disk that is almost full. Nodes reject writes below 512 MiB. */
const LOW_BYTES = 100 * 1024 * 1024;
/** Nodes check their disk every second. */
const LOOK_MS = 2_500;

/** What faults need from the simulation. */
export interface FaultWorld extends World {
  /** Waits for this number of events, or until `over` returns true. */
  events(count: number, over?: () => boolean): Promise<void>;
  /** Starts a node, and checks its data. */
  bringUp(node: SimNode): Promise<void>;
  /** Whether the node's wall clock can jump. In a cluster, most clocks must be right. */
  mayJump(node: SimNode): boolean;
  /** Starts a process with a copy of the node's disk. It doesn't take part in the cluster. */
  tryStart(disk: SimDisk): Promise<Error | undefined>;
}

/** Runs one fault, and resolves when the node is running again. */
export async function strike(
  world: FaultWorld,
  node: SimNode,
  fault: Fault,
  random: SimRandom,
): Promise<void> {
  world.trace.line(`fault ${fault}`);
  await world.events(random.below(EVENTS_MAX));
  switch (fault) {
    case "kill":
      node.kill();
      return await comeBack(world, node, random, false);
    case "power_cut":
      node.cutPower();
      return await comeBack(world, node, random, true);
    case "stop":
      await node.stop();
      return await comeBack(world, node, random, random.chance(0.5));
    case "sync_fails":
      return await failDisk(world, node, random, "sync", 1 + random.below(40));
    case "write_fails":
      return await failDisk(world, node, random, "write", 1 + random.below(60));
    case "file_fails": {
      const operation = oneOf(random, ["open", "rename", "remove", "read"] as const);
      return await failDisk(world, node, random, operation, 1 + random.below(4));
    }
    case "disk_full":
      return await fillDisk(world, node, random);
    case "disk_low":
      return await lowDisk(world, node);
    case "wall_jumps":
      jumpWall(world, node, random);
      return await world.events(random.below(EVENTS_MAX));
    case "rot":
      return await rot(world, node, random);
  }
}

/** Lets a wall clock jump. */
export function jumpWall(world: World, node: SimNode, random: SimRandom): void {
  const jumpMs = (random.chance(0.5) ? 1 : -1) * random.below(WALL_JUMP_MS_MAX);
  node.machine.wallOffsetMs += jumpMs;
  world.trace.line(`node ${node.id}: the wall clock jumps by ${jumpMs} ms`);
}

/** Restarts the node, sometimes after one or two more failures. */
export async function comeBack(
  world: FaultWorld,
  node: SimNode,
  random: SimRandom,
  losesPower: boolean,
): Promise<void> {
  await pause(world, random.next() * DOWN_MS_MAX);
  if (random.chance(0.15) && world.mayJump(node)) jumpWall(world, node, random);
  while (random.chance(0.3)) {
    const starting = node.start().catch(() => {});
    await world.events(random.below(60), () => node.runtime !== undefined);
    if (losesPower && random.chance(0.5)) node.cutPower();
    else node.kill();
    await starting;
  }
  if (random.chance(0.1)) await failStart(world, node, random);
  await world.bringUp(node);
}

/** Lets an operation fail while the node starts. The start must fail, unless it needs no data. */
async function failStart(world: World, node: SimNode, random: SimRandom): Promise<void> {
  const { disk } = node;
  const operation = oneOf(random, ["read", "open", "write", "sync", "rename"] as const);
  disk.failAt(operation, 1 + random.below(12));
  world.trace.line(`node ${node.id}: ${operation} will fail at start`);
  let refused: unknown;
  await node.start().catch((reason) => refused = reason);
  if (refused !== undefined && !(refused instanceof DiskError)) {
    throw new Violation("faults", `${operation} failed; the start says ${describe(refused)}`);
  }
  if (node.running) node.kill();
}

/** Lets a disk operation fail, so that the node fails too. */
export async function failDisk(
  world: FaultWorld,
  node: SimNode,
  random: SimRandom,
  operation: SimDiskOperation,
  nth: number,
): Promise<void> {
  const { disk } = node;
  const fault = disk.failAt(operation, nth);
  world.trace.line(`node ${node.id}: ${operation} ${nth} will fail`);
  await world.events(2 * EVENTS_MAX, () => fault.path !== undefined || !node.running);
  // A node can continue without a copy of an object for some time.
  const isFatal = fault.path !== undefined && !fault.path.startsWith(COLD_ROOT) &&
    // A table has a second copy.
    !(["open", "read"].includes(operation) && /\.(table|mirror)$/.test(fault.path));
  if (isFatal) await mustEnd(world, node, `${operation} of ${fault.path} failed`);
  if (node.running) node.kill();
  const losesPower = world.plan.fsync && random.chance(0.5);
  if (losesPower) node.cutPower();
  await comeBack(world, node, random, losesPower);
}

async function mustEnd(world: FaultWorld, node: SimNode, what: string): Promise<void> {
  const untilMs = world.clock.monotonicMs() + FATAL_MS_MAX;
  const isOver = () => !node.running || world.clock.monotonicMs() >= untilMs;
  await world.events(Infinity, isOver);
  if (node.running) throw new Violation("faults", `${what}, and the node goes on`);
}

/** Fills the disk for a while. */
export async function fillDisk(world: FaultWorld, node: SimNode, random: SimRandom): Promise<void> {
  const { disk } = node;
  const room = random.below(2 * world.plan.segmentBytes);
  disk.setCapacity(disk.usedBytes() + room);
  world.trace.line(`node ${node.id}: the disk has room for ${room} bytes`);
  await world.events(EVENTS_MAX, () => !node.running);
  if (node.running) node.kill();
  node.disk.setCapacity(Infinity);
  await comeBack(world, node, random, false);
}

/** With little free space, writes are rejected until there is more. */
async function lowDisk(world: FaultWorld, node: SimNode): Promise<void> {
  const { disk } = node;
  disk.setCapacity(disk.usedBytes() + LOW_BYTES);
  await pause(world, LOOK_MS);
  const command = { type: "create", key: "low/disk", closed: false } as const;
  const answer = await node.call(({ streams }) => streams.create(command, "make"));
  if (!("unavailable" in answer) || answer.unavailable !== "overloaded") {
    throw new Violation("faults", `on a full disk a create was answered ${JSON.stringify(answer)}`);
  }
  disk.setCapacity(Infinity);
  await pause(world, LOOK_MS);
}

/** Flips bits in stored data. The node must notice that, unless it doesn't need the data. */
async function rot(world: FaultWorld, node: SimNode, random: SimRandom): Promise<void> {
  await node.stop();
  const real = node.disk;
  const tries = 1 + random.below(3);
  for (let at = 0; at < tries; at++) {
    const copy = real.crash();
    const files = copy.paths().filter((path) => copy.content(path).length > 0);
    const path = oneOf(random, files);
    const content = copy.content(path);
    const used = content.findLastIndex((byte) => byte !== 0) + 1;
    const position = random.below(random.chance(0.9) ? Math.max(1, used) : content.length);
    copy.rot(path, position, random.below(8));
    world.trace.line(`node ${node.id}: a bit rots in ${path} at ${position}`);
    const refused = await world.tryStart(copy);
    const names = refused === undefined || refused.message.includes(path);
    if (!names) {
      throw new Violation("faults", `${path} is rotten at ${position}: ${describe(refused)}`);
    }
  }
  node.disk = real.kill();
  await comeBack(world, node, random, false);
}
