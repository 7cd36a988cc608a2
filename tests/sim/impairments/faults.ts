/**
 * The ways in which one node can be impaired while it keeps running.
 *
 * @module
 */

import type { Site } from "../operator/site.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import type { SimNode } from "../sim_node.ts";

/** The bucket of all nodes. */
export const BUCKET = "s3://first";
const MIB = 2 ** 20;

/** A fault that has begun. */
export interface Impaired {
  /** Its variant, for the trace. */
  readonly detail: string;
  /** Whether the node can't serve, so that it has to fail its readiness check and end live reads. */
  readonly isIsolated?: boolean;
  /** Whether all requests through the node itself have to succeed, too. */
  readonly serves?: boolean;
  /** Whether it has to give all its groups to other nodes. */
  readonly handsOver?: boolean;
  /** What the health of another node has to say. It has to name only the impaired node. */
  readonly diagnosis?: RegExp | undefined;
  readonly end: () => void;
}

/** Begins a fault on a machine. */
export type Fault = (site: Site, victim: SimNode, random: SimRandom) => Impaired;

/** The faults by name. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  dns(site, victim, random) {
    const how = oneOf(random, ["slow", "down"] as const);
    site.network.dns.set(victim.id, how);
    for (const { id } of othersOf(site, victim)) site.network.break(victim.id, id);
    return { detail: how, serves: true, end: () => site.network.dns.clear() };
  },

  s3(site, { nodeId = 0 }, random) {
    const bucket = site.buckets.at(BUCKET);
    const how = oneOf(random, ["silent", "cutOff", "readOnly"] as const);
    bucket.faults[how].add(nodeId);
    const { denied } = bucket;
    return {
      detail: how,
      serves: true,
      handsOver: true,
      get diagnosis() {
        // A node that leads no group uploads nothing, so it can't know that it may only read.
        const isLatent = how === "readOnly" && bucket.denied === denied;
        return isLatent ? undefined : /cold storage fails on node/;
      },
      end: () => bucket.heal(),
    };
  },

  "large packets"(site, victim, random) {
    const { others, isAll } = someOthers(site, victim, random);
    const direction = oneOf(random, ["in", "out", "both"]);
    for (const { id } of others) {
      if (direction !== "in") site.network.loseLargePackets(victim.id, id);
      if (direction !== "out") site.network.loseLargePackets(id, victim.id);
    }
    return linkFault(site, `${direction}, ${namesOf(others)}`, isAll, /MTU/);
  },

  "one direction"(site, victim, random) {
    const { others, isAll } = someOthers(site, victim, random);
    const isOut = random.chance(0.5);
    for (const { id } of others) {
      site.network.cut(isOut ? victim.id : id, isOut ? id : victim.id, { oneWay: true });
    }
    const detail = `${isOut ? "out" : "in"}, ${namesOf(others)}`;
    return linkFault(site, detail, isAll, /can't be reached\. Check the network/);
  },

  "file descriptors"(_, victim) {
    victim.disk.starve(true);
    return { detail: "none left", end: () => victim.disk.starve(false) };
  },

  "slow disk"(_, { disk }, random) {
    disk.syncMsMin = oneOf(random, [1_500, 4_000, 20_000]);
    const detail = `${disk.syncMsMin} ms`;
    return { detail, handsOver: true, end: () => disk.syncMsMin = 0 };
  },

  "full disk"(_, { disk }, random) {
    const freeMib = oneOf(random, [400, 100]);
    disk.setCapacity(disk.usedBytes() + freeMib * MIB);
    const end = () => disk.setCapacity(Infinity);
    return { detail: `${freeMib} MiB free`, handsOver: true, diagnosis: /disk of node/, end };
  },
};

/** With a bad link to one other node, all can still serve. */
function linkFault(site: Site, detail: string, isAll: boolean, diagnosis: RegExp): Impaired {
  const end = () => site.network.heal();
  return isAll
    ? { detail, isIsolated: true, handsOver: true, diagnosis, end }
    : { detail, serves: true, end };
}

function othersOf(site: Site, victim: SimNode): SimNode[] {
  return site.machines.filter((machine) => machine !== victim);
}

function someOthers(
  site: Site,
  victim: SimNode,
  random: SimRandom,
): { readonly others: readonly SimNode[]; readonly isAll: boolean } {
  const all = othersOf(site, victim), isAll = random.chance(0.6);
  return { others: isAll ? all : [oneOf(random, all)], isAll };
}

function namesOf(machines: readonly SimNode[]): string {
  return machines.map(({ hostname }) => hostname).join(" ");
}
