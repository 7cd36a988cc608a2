import type { FoldExecutor } from "../folds/mod.ts";
import type { Clock, LogLine, Random, Tracer } from "../io/mod.ts";
import type { OpenShard } from "../shard/mod.ts";
import type { Copies } from "./copies/copies.ts";
import { FoldDriver } from "./folds/driver.ts";
import type { Folds } from "./folds/folds.ts";
import { DeliveryDriver } from "./later/driver.ts";
import type { ShardRouting } from "./routing/shard_routing.ts";
import type { Buckets } from "./streams/buckets.ts";
import type { Forks } from "./streams/forks.ts";
import { PromotionDriver } from "./streams/promotions.ts";
import { RetentionDriver } from "./streams/retention.ts";
import type { Streams } from "./streams/streams.ts";
import { Sweep } from "./streams/sweep.ts";
import type { Webhooks } from "./subscriptions/delivery.ts";
import { SubscriptionDriver } from "./subscriptions/driver.ts";
import type { KeyStore } from "./subscriptions/key_store.ts";
import { OtherLife } from "./subscriptions/other_life.ts";
import type { Subscriptions } from "./subscriptions/subscriptions.ts";

/** Options of {@linkcode Drivers}. */
export interface DriversOptions {
  /** Feature objects that are shared with the request handlers. */
  readonly features: {
    readonly streams: Streams;
    readonly buckets: Buckets;
    readonly folds: Folds;
    readonly copies: Copies;
    readonly subscriptions: Subscriptions;
    readonly keys: KeyStore;
    readonly webhooks: Webhooks;
  };
  readonly forks: Forks;
  readonly executor: Pick<FoldExecutor, "fold">;
  /** The shard's memory for folds, in bytes. */
  readonly foldBytesMax?: number | undefined;
  readonly open: Pick<OpenShard, "shard" | "tier">;
  readonly routing: Pick<ShardRouting, "local" | "cluster">;
  readonly io: {
    readonly clock: Clock;
    readonly random: Random;
    readonly tracer?: Tracer | undefined;
  };
  readonly log: LogLine;
}

/**
 * The background work of a shard for the groups that it leads: it wakes subscribers, runs folds,
 * delivers scheduled messages, finishes interrupted changes, promotes snapshots, and trims streams.
 * The work begins when this is created.
 */
export class Drivers {
  /** Finds an older cluster with the same data, so that only one of the two sends webhooks. */
  readonly otherLife: OtherLife;
  readonly subscriptions: SubscriptionDriver;
  readonly folds: FoldDriver;
  readonly later: DeliveryDriver;
  readonly #sweep: Sweep;
  readonly #retention: RetentionDriver;
  readonly #promotions: PromotionDriver;

  constructor(options: DriversOptions) {
    const { features, forks, executor, foldBytesMax: memoryBytes, open, routing, io, log } =
      options;
    const { streams, buckets, folds, subscriptions, keys, webhooks } = features;
    const { shard, tier } = open;
    const { local, cluster } = routing;
    const { clock } = io;
    const groups = Array.from(shard.groups, (group) => shard.group(group));
    this.otherLife = new OtherLife(tier?.users, clock);
    this.subscriptions = new SubscriptionDriver({
      ...io,
      ticker: shard.ticker,
      groups,
      access: cluster,
      subscriptions,
      streams,
      copies: features.copies,
      keys,
      webhooks: webhooks.client,
      publicUrl: webhooks.publicUrl,
      otherLife: this.otherLife,
      log,
    });
    this.folds = new FoldDriver({ shard, access: local, executor, memoryBytes, tier, clock, log });
    this.later = new DeliveryDriver(shard, clock, log);
    this.#sweep = new Sweep({
      access: local,
      clock: shard.ticker,
      log,
      buckets,
      folds,
      forks,
      subscriptions,
      groups,
    });
    this.#retention = new RetentionDriver(shard, clock, log);
    this.#promotions = new PromotionDriver(shard, clock, log);
  }

  /** Stops all of this work. The next leader of each group continues it. */
  stop(): void {
    this.#sweep.stop();
    this.otherLife.stop();
    this.subscriptions.stop();
    this.folds.stop();
    this.later.stop();
    this.#retention.stop();
    this.#promotions.stop();
  }
}
