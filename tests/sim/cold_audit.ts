/**
 * Checks all objects at the end of a run, when no faults happen any more.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import {
  checkObject,
  ColdError,
  type ColdObject,
  type ColdStore,
  groupPrefix,
  objectKey,
} from "../../storage/cold/mod.ts";
import { listBackups, objectsIn, readManifest, readState } from "../../storage/backups/mod.ts";
import { backupMsMax, keepsMs } from "./cold_setup.ts";
import type { SimNode } from "./sim_node.ts";
import { Violation } from "./violation.ts";
import { pause, type World } from "./world.ts";

/** After this time without faults, a node has a copy of all objects that it needs. */
const HELD_MS_MAX = 30_000;
/** Unused objects are deleted within this time. That includes several sweeps and listings. */
const SWEPT_MS_MAX = 30_000;
/** A backup that begins after an object's end may hold it, until three newer ones have replaced it. */
const HOLDING_BACKUPS = 5;
const LOOK_MS = 100;
const LOOK_AT_LEFT_MS = 500;

/** Checks that all used objects are complete, and that none is kept in memory any more. */
export async function auditObjects(world: World): Promise<void> {
  const { cold } = world.plan;
  if (cold === undefined) return;
  // All nodes have the same objects.
  const nodes = cold.kind === "shared" ? world.serving.slice(0, 1) : world.serving;
  for (const node of nodes) {
    for (const group of node.members) {
      if (cold.kind === "own") await holdsAll(world, node, group);
      for (const object of referredTo(node, group)) await mustBeWhole(node, object);
    }
  }
}

/** Checks that all backups in the store have all their objects. */
export async function auditBackups(world: World): Promise<void> {
  const [node] = world.serving;
  if (node?.cold === undefined || world.plan.cold?.kind !== "shared") return;
  const { cold: store, formationId: formation } = node;
  for (const id of await listBackups(store, formation)) {
    const missing = await missingFile(store, formation, id);
    // The backup may have been replaced in the meantime.
    if (missing === undefined || !(await listBackups(store, formation)).includes(id)) continue;
    throw new Violation("backups", `${missing} is missing, but backup ${id} needs it`);
  }
}

/** Returns the key of a file that a backup needs and the store doesn't have. */
async function missingFile(
  store: ColdStore,
  formation: string,
  id: string,
): Promise<string | undefined> {
  try {
    for (const group of (await readManifest(store, formation, id)).groups) {
      for (const name of await objectsIn(readState(store, group))) {
        const key = objectKey({ formation, group: group.group, ...name });
        if (await store.stat(key) === undefined) return key;
      }
    }
  } catch (error) {
    if (error instanceof ColdError && error.kind === "not_found") return error.key;
    throw error;
  }
}

/** Waits until all unused objects are deleted. */
export async function auditOrphans(world: World): Promise<void> {
  const { cold, groups } = world.plan;
  const keptMs = cold === undefined ? 0 : keepsMs(cold, groups);
  const heldMs = cold?.kind === "shared" ? HOLDING_BACKUPS * backupMsMax(cold, groups) : 0;
  const untilMs = world.clock.monotonicMs() + keptMs + heldMs + SWEPT_MS_MAX;
  for (;;) {
    const left = await orphan(world);
    if (left === undefined) return;
    if (world.clock.monotonicMs() >= untilMs) {
      throw new Violation("orphans", `${left}, and nobody refers to it`);
    }
    await pause(world, LOOK_AT_LEFT_MS);
  }
}

async function orphan(world: World): Promise<string | undefined> {
  for (const node of world.serving) {
    for (const group of node.members) {
      const wanted = new Set([...referredTo(node, group)].map((object) => objectKey(object)));
      const known = [...group.state.cold.objects.all()].find(({ references }) => references === 0);
      if (known !== undefined) return `group ${group.id} knows of object ${known.number}`;
      const prefix = groupPrefix({ formation: node.formationId, group: group.id });
      for await (const key of node.cold?.list(prefix) ?? []) {
        if (!wanted.has(key)) return `node ${node.id} has ${key}`;
      }
    }
  }
}

async function holdsAll(world: World, node: SimNode, group: Group): Promise<void> {
  const untilMs = world.clock.monotonicMs() + HELD_MS_MAX;
  for (;;) {
    const lacking = lacks(node, group);
    if (lacking === undefined) return;
    if (world.clock.monotonicMs() >= untilMs) throw new Violation("objects", lacking);
    await pause(world, LOOK_MS);
  }
}

/** Returns a problem if a replica refers to an object without a copy on its node. */
export function lacks(node: SimNode, group: Group): string | undefined {
  const [pinned] = group.state.cold.pinnedObjects();
  if (pinned !== undefined) return `node ${node.id} keeps object ${pinned} in memory`;
  for (const object of referredTo(node, group)) {
    const key = objectKey(object);
    if (!node.keeps(key)) return `node ${node.id} has no copy of ${key}`;
  }
}

async function mustBeWhole(node: SimNode, object: ColdObject): Promise<void> {
  if (node.cold === undefined) throw new Violation("objects", `node ${node.id} has no store`);
  try {
    await checkObject(node.cold, object);
  } catch (error) {
    if (!(error instanceof ColdError)) throw error;
    // Damaged data is only known after somebody has read it.
    if (error.kind === "corrupt" && node.isRotten) return;
    throw new Violation("objects", error.message);
  }
}

function* referredTo(node: SimNode, group: Group): Generator<ColdObject> {
  for (const { number, term, length, references } of group.state.cold.objects.all()) {
    // Empty snapshots have no object.
    if (references === 0 || length === 0) continue;
    yield { formation: node.formationId, group: group.id, number, term, bytes: length };
  }
}
