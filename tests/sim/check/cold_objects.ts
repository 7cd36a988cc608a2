/**
 * Checks the objects of the cold tier: the data of a key never changes, every object that a group's
 * log refers to exists, and no object is deleted that the log refers to or may still refer to.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import { objectKey, objectNameOf } from "../../../storage/cold/mod.ts";
import type { Command, GroupState, ObjectName } from "../../../stream/mod.ts";
import { joined } from "../../fixtures/bytes.ts";
import { contentOf } from "../../fixtures/stored_object.ts";
import { Violation } from "../violation.ts";

/** What {@linkcode ColdObjects} needs to know about the simulation. */
export interface ColdWorld {
  /** Whether all nodes use the same object store. */
  readonly isShared: boolean;
  /** Number of nodes in the cluster, including one whose disk was wiped. */
  readonly nodes: number;
  /** Replicas of each group. */
  readonly replicas: number;
  /** Whether the node, or the shared store ({@linkcode EVERYBODY}), has the object durably. */
  has(node: number, key: string): boolean;
  /** Returns what holds a node's objects. It is another one after a fault has destroyed them. */
  storage(node: number): unknown;
  /** Returns the state of a group after all entries that any replica has applied. */
  latest(group: number): GroupState | undefined;
  /** Returns the states of a group on all running nodes. */
  live(group: number): Iterable<LiveState>;
}

/** The state of a group on a running node. */
interface LiveState {
  readonly node: number;
  readonly state: GroupState;
  /** Whether the group has moved to other nodes, and the node has dropped its state. */
  readonly isRemoved?: boolean;
  /** The number of voters, if the node leads the group. Replicas that lost their data don't vote. */
  readonly voters?: number | undefined;
}

/** The node number of the shared store. */
export const EVERYBODY = 0;

/** Manifests and states of backups, see `storage/backups/keys.ts`. */
const BACKUP = /^[^/]+\/backups\//;
/** Files that show which processes are running, see `storage/cold/lives.ts`. */
const LIFE = /\/lives\/[^/]+$/;

/** Checks when objects are stored, referred to and deleted. */
export class ColdObjects {
  /** The first problem. It isn't thrown there, because the server would handle the error. */
  failure: Violation | undefined;
  readonly #world: ColdWorld;
  /** Size and checksum of all objects that were ever stored, including deleted ones. */
  readonly #known = new Map<string, string>();
  /** By key and node: where the copies were put. */
  readonly #storages = new Map<string, Map<number, unknown>>();

  constructor(world: ColdWorld) {
    this.#world = world;
  }

  /** The number of objects that were ever stored. */
  get count(): number {
    return this.#known.size;
  }

  /** An object is stored completely, on a node or for {@linkcode EVERYBODY}. */
  put(node: number, key: string, sum: string): void {
    const before = this.#known.get(key);
    if (before !== undefined && before !== sum) this.#wrong(`${key} is ${sum}, and was ${before}`);
    this.#known.set(key, sum);
    const storages = this.#storages.get(key) ?? new Map<number, unknown>();
    this.#storages.set(key, storages.set(node, this.#world.storage(node)));
  }

  /** An object is going to be deleted. */
  deleted(node: number, key: string): void {
    this.#storages.get(key)?.delete(node);
    if (LIFE.test(key) || BACKUP.test(key)) return;
    const name = objectNameOf(key);
    if (name === undefined) return this.#wrong(`${key} is deleted, which is no object`);
    const replicas = [...this.#world.live(name.group)];
    if (replicas.some((replica) => replica.node === node && replica.isRemoved)) {
      return this.#left(node, key, name, replicas);
    }
    for (const { where, state } of this.#judges(node, name.group)) {
      const known = state.cold.objects.get(name.number);
      const isThis = known?.term === name.term;
      if (isThis && known.references > 0) {
        return this.#wrong(`${key} is deleted by node ${node}, and ${where} refers to it`);
      }
      const mayCome = !state.cold.objects.isCondemned(name.number);
      if (mayCome && (known === undefined || isThis)) {
        return this.#wrong(`${key} is deleted by node ${node}, and ${where} has not condemned it`);
      }
    }
  }

  /** A node deletes the objects of a group that has moved. A majority must have their own copies. */
  #left(
    node: number,
    key: string,
    name: Pick<ObjectName, "number" | "term"> & { group: number },
    replicas: readonly LiveState[],
  ): void {
    const known = this.#world.latest(name.group)?.cold.objects.get(name.number);
    if (known?.term !== name.term || known.references === 0) return;
    let holders = 0;
    for (let other = 1; other <= this.#world.nodes; other++) {
      const replica = replicas.find((replica) => replica.node === other);
      if (other === node || replica?.isRemoved) continue;
      if (this.#world.has(other, key) || replica?.state.cold.isPinned(name.number)) holders++;
    }
    if (2 * holders > this.#world.replicas) return;
    this.#wrong(`${key} is deleted by node ${node}, and only ${holders} others have it`);
  }

  /** A replica is the first one that has applied a command. `state` is its state after that. */
  applied(group: number, command: Command, state: GroupState, formation: string): void {
    if (!("object" in command)) return;
    const { number, term } = command.object;
    const known = state.cold.objects.get(number);
    if (known === undefined || known.term !== term || known.references === 0) return;
    // Empty snapshots have no object.
    if (known.length === 0) return;
    const key = objectKey({ formation, group, ...known });
    if (this.#world.isShared) {
      if (!this.#world.has(EVERYBODY, key)) {
        this.#wrong(`${command.type} refers to ${key}: not there`);
      }
      return;
    }
    // Other commands contain the bytes, so that every replica has them.
    if (command.type !== "repack") return;
    const { nodes } = this.#world;
    const voters = [...this.#world.live(group)].map(({ voters }) => voters ?? Infinity);
    const replicas = Math.min(this.#world.replicas, ...voters);
    let holders = 0;
    const storages = this.#storages.get(key);
    for (let node = 1; node <= nodes; node++) {
      // As with an entry of the log, a copy counts if a fault has destroyed it before the commit.
      const wasDestroyed = storages?.has(node) && storages.get(node) !== this.#world.storage(node);
      if (wasDestroyed || this.#world.has(node, key)) holders++;
    }
    if (2 * holders > replicas) return;
    this.#wrong(`repack refers to ${key}, which ${holders} of ${replicas} replicas have`);
  }

  /** A replica frees the bytes of an object in memory. Its own copy must be durable. */
  unpinned(node: number, group: number, object: ObjectName, formation: string): void {
    const key = objectKey({ formation, group, ...object });
    if (!this.#world.has(node, key)) this.#wrong(`node ${node} unpins ${key}, and has no copy`);
  }

  /** Returns the states that must allow a node to delete an object. */
  *#judges(node: number, group: number): Generator<{ where: string; state: GroupState }> {
    const latest = this.#world.latest(group);
    if (latest === undefined) return this.#wrong(`there is no group ${group}`);
    yield { where: "the log", state: latest };
    if (node === EVERYBODY) return;
    // The log may have entries that this replica hasn't applied yet.
    for (const { node: at, state } of this.#world.live(group)) {
      if (at === node) yield { where: "its own state", state };
    }
  }

  #wrong(detail: string): void {
    this.failure ??= new Violation("objects", detail);
  }
}

/** Calculates the size and checksum of an object's data from its stored parts. */
export class ObjectSum {
  readonly #parts: Uint8Array[] = [];

  add(part: Uint8Array): void {
    this.#parts.push(new Uint8Array(part));
  }

  /** Returns a text that is equal for the same data, however it is compressed. */
  toString(): string {
    const content = contentOf(joined(this.#parts));
    return `${content.length} bytes of ${crc32(content).toString(16)}`;
  }
}
