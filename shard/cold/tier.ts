import type { Group } from "../../group/mod.ts";
import { type Clock, type LogLine, messageOf, type Random, type Tracer } from "../../io/mod.ts";
import {
  ColdError,
  ColdMove,
  type ColdObject,
  ColdReader,
  type ColdStore,
  MemoryColdStore,
  MovingStore,
  type ObjectLayout,
  openColdStore,
  RecoveredStore,
} from "../../storage/cold/mod.ts";
import type { ColdPiece, ObjectName } from "../../stream/mod.ts";
import type { ColdSetup, ShardIo } from "../setup.ts";
import type { ColdCounters } from "./facts.ts";
import { HeldStore } from "./held_store.ts";
import { MonitoredStore } from "./monitored_store.ts";
import type { Repair } from "./object_bytes.ts";
import type { ObjectNumbers } from "./object_numbers.ts";
import { ObjectSizes } from "./object_sizes.ts";
import { GuardedStore, OtherUsers } from "./other_users.ts";
import { StoreOutage } from "./outage.ts";
import { StoredObjects, TrackedStore } from "./own_store.ts";
import { isOfStore } from "./watched_store.ts";

/** The cold tier of a shard: its store, and the one reader with its cache. */
export class ColdTier {
  readonly setup: ColdSetup;
  readonly store: ColdStore;
  /** Monitors all requests made through `store` for failures and hangs. */
  readonly monitored: MonitoredStore;
  /** Learns of all requests of the shard, including probes and those of `users`. */
  readonly outage: StoreOutage;
  /** The store as health probes use it, without `monitored` and the tracking of objects. */
  readonly probed: ColdStore;
  readonly reader: ColdReader;
  /** How much room the objects take in the store. */
  readonly sizes: ObjectSizes = new ObjectSizes();
  /** Which objects the store has, if it is this node's own. */
  readonly stored: StoredObjects | undefined;
  /**
   * This node's own store, which can defer deleting files that a backup needs. Undefined if the
   * store is shared.
   */
  readonly held: HeldStore | undefined;
  /** Tracks the other clusters and the backups that use the store. Only set for a shared store. */
  readonly users: OtherUsers | undefined;
  /** Set while the objects move to another store. */
  readonly move: ColdMove | undefined;
  readonly random: Random;
  /** Returns the bytes that an in-memory store uses; 0 for other stores. */
  readonly memoryBytes: () => number;

  private constructor(
    setup: ColdSetup,
    store: ColdStore,
    move: ColdMove | undefined,
    { clock, random }: { readonly clock: Clock; readonly random: Random },
  ) {
    this.setup = setup;
    this.move = move;
    this.random = random;
    this.memoryBytes = store instanceof MemoryColdStore ? () => store.bytes : () => 0;
    this.stored = store.isShared ? undefined : new StoredObjects(setup.formation);
    const outage = this.outage = new StoreOutage(store.name, clock);
    this.users = store.isShared && setup.presence !== undefined
      ? new OtherUsers(outage.watching(store), setup.formation, setup.presence, clock)
      : undefined;
    this.probed = outage.watching(this.users ? new GuardedStore(store, this.users) : store);
    const guarded = this.users && new GuardedStore(new RecoveredStore(store), this.users);
    const monitored = this.monitored = new MonitoredStore(outage.watching(guarded ?? store), clock);
    this.held = store.isShared ? undefined : new HeldStore(monitored);
    this.store = this.stored !== undefined
      ? new TrackedStore(this.held ?? monitored, this.stored)
      : monitored;
    this.reader = new ColdReader({ store: this.store, clock, cacheBytesMax: setup.cacheBytesMax });
  }

  /** Opens the store without a request to it. @throws RangeError if the setup is invalid */
  static async open(setup: ColdSetup, io: ShardIo): Promise<ColdTier> {
    const store = await openColdStore(setup.backend, io);
    const move = setup.move &&
      new ColdMove(await openColdStore(setup.move.to, io), setup.formation);
    return new ColdTier(setup, move ? new MovingStore(store, move.target) : store, move, io);
  }

  /** Converts an object's name in a group's state to its full identity in the store. */
  object(group: number, { number, term, length }: ObjectName): ColdObject {
    return { formation: this.setup.formation, group, number, term, bytes: length };
  }

  /** The object that has a piece of a stream. */
  objectOf(group: number, { number, term, objectBytes }: ColdPiece): ColdObject {
    return this.object(group, { number, term, length: objectBytes });
  }

  /** Caches the layout and size of an object that was just uploaded, to save store requests. */
  noteStored(layout: ObjectLayout): void {
    this.reader.layouts.remember(layout);
    this.sizes.note(layout.object, layout.size);
  }

  /** Aborts reads and closes the store. */
  close(): void {
    this.reader.close();
    this.store.close();
  }
}

/** What the parts of a shard's cold tier share. */
export interface ColdParts {
  readonly tier: ColdTier;
  /** All groups of the shard. */
  readonly groups: readonly Group[];
  readonly clock: Clock;
  /** Undefined if there is no tracing. */
  readonly tracer?: Tracer | undefined;
  /** Names new objects. */
  readonly numbers: ObjectNumbers;
  readonly health: StoreHealth;
  /** The shard's counters. Each component increments its own. */
  readonly counters: ColdCounters;
  /** Logs a line for the operator. */
  readonly log: LogLine;
  /** Replaces a damaged object with another node's copy. Undefined if no other node has copies. */
  readonly repair?: Repair;
  /**
   * Has the other voters copy an object from this node's own store. Returns whether a majority has
   * it. Undefined if the store is shared.
   */
  readonly replicate?: (group: Group, object: ObjectName) => Promise<boolean>;
}

/** Tracks whether uploads succeed, and logs when that changes. */
export class StoreHealth {
  private readonly store: string;
  private readonly counters: ColdCounters;
  private readonly log: LogLine;
  #failure: string | undefined;
  #isOfStore = false;

  constructor(store: string, counters: ColdCounters, log: LogLine) {
    this.store = store;
    this.counters = counters;
    this.log = log;
  }

  /** Why the last upload failed; undefined if it succeeded. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Records a failed upload that will be retried. */
  failed(reason: unknown): void {
    this.counters.uploadFailures++;
    this.#isOfStore = isOfStore(reason);
    const isFirst = this.#failure === undefined;
    const text = this.#failure = reason instanceof ColdError
      ? reason.message
      : `${this.store}: ${messageOf(reason)}`;
    if (isFirst) this.log(`cold store ${text}; trying again, the data stays in memory`, "warn");
  }

  /** Records that the store takes uploads. The one that has failed may never be repeated. */
  storeWorks(): void {
    if (this.#isOfStore) this.succeeded();
  }

  /** Records a successful upload. */
  succeeded(): void {
    if (this.#failure === undefined) return;
    this.#failure = undefined;
    this.log(`cold store ${this.store}: works again`);
  }
}
