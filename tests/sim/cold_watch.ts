import type { Group } from "../../group/mod.ts";
import type { GroupState } from "../../stream/mod.ts";
import { ColdObjects, EVERYBODY } from "./check/cold_objects.ts";
import type { ReplicaChecker, ReplicaLook } from "./check/replicas.ts";
import type { SimClock } from "./clock.ts";
import { type ColdLook, sharedBucket, type SimBucket } from "./cold_store.ts";
import type { Plan } from "./plan.ts";
import type { SimRandom } from "./random.ts";
import type { SimNode } from "./sim_node.ts";
import type { Trace } from "./trace.ts";

/** What a {@linkcode ColdWatch} needs from the simulation. */
export interface ColdWatchWorld {
  readonly plan: Plan;
  readonly clock: SimClock;
  readonly random: SimRandom;
  readonly trace: Trace;
  readonly nodes: () => readonly SimNode[];
  readonly replicas: () => ReplicaChecker;
}

/** The cold tier of a run, with all its checks. */
export class ColdWatch implements ReplicaLook {
  readonly objects: ColdObjects;
  /** The shared store of all nodes, or undefined if they have their own. */
  readonly bucket: SimBucket | undefined;
  readonly #world: ColdWatchWorld;
  /** The objects that a replay has unpinned. They only need a copy if it ends with a reference. */
  readonly #replayed = new WeakMap<GroupState, Set<number>>();

  constructor(world: ColdWatchWorld) {
    this.#world = world;
    const { plan, clock, random } = world;
    const look = this.look(EVERYBODY);
    const bucket = this.bucket = sharedBucket(plan.cold, {
      clock,
      random,
      look,
      noise: plan.storeNoise,
    });
    this.objects = new ColdObjects({
      isShared: bucket !== undefined,
      nodes: plan.nodes,
      replicas: plan.cluster?.replicas ?? plan.nodes,
      has: (node, key) =>
        node === EVERYBODY
          ? bucket?.content(key) !== undefined
          : world.nodes().some((found) => found.id === node && found.keeps(key)),
      storage: (node) => {
        const found = world.nodes().find(({ id }) => id === node);
        return plan.cluster?.memory === true ? found?.cold : found?.disk;
      },
      latest: (group) => world.replicas().latest(group),
      live: (group) =>
        world.nodes().flatMap(({ id, groups }) =>
          groups.filter((found) => found.id === group).map(({ state, core, leads }) => ({
            node: id,
            state,
            isRemoved: core.dropped,
            voters: leads ? core.membership.voters.length : undefined,
          }))
        ),
    });
  }

  /** Returns callbacks that check the objects of a node, or of the shared store. */
  look(node: number): ColdLook {
    const { trace } = this.#world;
    const where = node === EVERYBODY ? "the store" : `node ${node}`;
    return {
      put: (key, sum) => {
        trace.line(`${where} has ${key}, ${sum}`);
        this.objects.put(node, key, sum);
      },
      deleted: (key) => {
        trace.line(`${where} loses ${key}`);
        this.objects.deleted(node, key);
      },
    };
  }

  /** A replica is the first one that has applied a command. */
  applied: ReplicaLook["applied"] = (group, command, state) => {
    // A node that starts without data doesn't know the formation yet.
    const node = this.#world.nodes().find(({ formationId }) => formationId !== "");
    this.objects.applied(group, command, state, node?.formationId ?? "");
  };

  /** A replay has loaded a state. */
  replaying(state: GroupState): void {
    const { cold } = state, unpin = cold.unpin.bind(cold), numbers = new Set<number>();
    this.#replayed.set(state, numbers);
    cold.unpin = (number) => {
      if (this.#replayed.has(state)) numbers.add(number);
      unpin(number);
    };
  }

  /** A replica has started, or has loaded a RaftSnapshot. */
  began: ReplicaLook["began"] = (group, state) => {
    const { cold } = state;
    const check = (number: number): void => {
      const object = cold.objects.get(number);
      if (object !== undefined && object.references > 0) this.#unpinned(group, object);
    };
    this.#replayed.get(state)?.forEach(check);
    this.#replayed.delete(state);
    const unpin = cold.unpin.bind(cold);
    cold.unpin = (number) => {
      check(number);
      unpin(number);
    };
  };

  #unpinned({ id, member }: Group, object: Parameters<ColdObjects["unpinned"]>[2]): void {
    const node = this.#world.nodes().find((found) => found.member === member);
    if (node !== undefined) this.objects.unpinned(node.id, id, object, node.formationId);
  }
}
