import { type CommandResult, isUnavailable, type Unavailable, UNKNOWN } from "../../group/mod.ts";
import { type Clock, LruCache } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { groupOf } from "../../shard/mod.ts";
import {
  type BucketPolicy,
  type Command,
  type Leftover,
  type Outcome,
  type PolicyChange,
  type Retention,
  sliceOf,
} from "../../stream/mod.ts";
import { allGroups } from "../routing/cluster.ts";
import { retryWhile, submitToGroups, submitUntilKnown } from "../routing/retry.ts";
import { SubscriptionChanges } from "../subscriptions/changes.ts";
import { removeLeftovers, removeLeftoversOf, unlinkBucket } from "../subscriptions/leftovers.ts";

type BucketOutcome = Extract<Outcome, { ok: "bucket" }>;

/** Maximum number of cached pairs of group and bucket. */
const KNOWN_MAX = 10_000;

/** The result of creating or deleting a bucket. */
export type BucketResult =
  | { readonly ok: "created" | "existed" | "deleted" | "retained" }
  | { readonly refused: "bucket_not_found" | "bucket_not_empty" }
  | Exclude<CommandResult, { ok: unknown }>;

/** What to do if the bucket of a new stream doesn't exist. */
export type MissingBucket = "refuse" | "make";

/**
 * Creates and deletes buckets.
 *
 * The home group of a bucket records which other groups can have streams of it. So creating a bucket
 * takes one commit, and deleting it only concerns these groups. See `stream/write/buckets.ts`.
 *
 * A delete is recorded as an intent with a version. Groups only accept a higher version than the one
 * they have. Anyone who finds an unfinished intent may finish it, even several at once: thanks to the
 * version, every step can be repeated and can arrive late.
 *
 * Only the intent itself is sent once. No version protects it, so a late copy could delete a bucket
 * that was created again in the meantime. If its outcome is unknown, the client is told so.
 *
 * Before command version 6, a create is an intent, too, and subscriptions outlive their bucket. Stored
 * data can have both.
 */
export class Buckets {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #subscriptions: SubscriptionChanges;
  /**
   * Cache of which groups know which buckets, as strings `GROUP BUCKET`. An entry can be stale,
   * because the bucket may have been deleted since.
   */
  readonly #known = new LruCache<true>(KNOWN_MAX);

  constructor(access: GroupAccess, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
    this.#subscriptions = new SubscriptionChanges(access, clock);
  }

  /** Creates a bucket. Once this resolves, streams can be created in it. */
  async create(bucket: string): Promise<BucketResult> {
    const result = await this.#intend({ bucket, action: "create" });
    if (!isBucket(result)) return result as BucketResult;
    if (result.existed) return { ok: "existed" };
    // Before command version 6, the bucket must also be opened in all other groups.
    return result.phase === "open"
      ? { ok: "created" }
      : await this.finish(bucket, "create", result.version);
  }

  /** Deletes an empty bucket. */
  async delete(bucket: string): Promise<BucketResult> {
    const intent = await this.#intend({ bucket, action: "delete" });
    if (!isBucket(intent)) return intent as BucketResult;
    if (!intent.existed) return { refused: "bucket_not_found" };
    return await this.finish(bucket, "delete", intent.version);
  }

  /** Changes a bucket's default retention limits for streams, its default TTL or its quotas. */
  async retain(
    bucket: string,
    retention: Retention | undefined,
    policy?: PolicyChange,
  ): Promise<BucketResult> {
    const intent = await this.#intend({ bucket, action: "retain", retention, policy });
    if (!isBucket(intent)) return intent as BucketResult;
    return await this.finish(bucket, "retain", intent.version);
  }

  /**
   * Returns whether a group probably has a record of a bucket. Without one, the group would
   * reject a new stream, and even that rejection costs a commit.
   */
  async isKnown(bucket: string, group: number): Promise<boolean> {
    const name = `${group} ${bucket}`;
    if (this.#known.get(name)) return true;
    const found = await this.#access.ask(group, "bucket", { bucket });
    if (isUnavailable(found)) return true;
    if (found.view?.phase === "open") this.#known.set(name, true);
    return found.view !== undefined;
  }

  /**
   * Allows a group to have streams of a bucket.
   *
   * @returns the version of the bucket. The group has to get it with its first stream, or from
   * {@linkcode Buckets.open}.
   */
  async admit(
    bucket: string,
    group: number,
    missing: MissingBucket,
  ): Promise<{ readonly version: number } | Exclude<CommandResult, { ok: unknown }>> {
    if (missing === "refuse") {
      const found = await this.#access.ask(this.#home(bucket), "bucket", { bucket });
      if (isUnavailable(found)) return found;
      // `groups` is undefined if the bucket doesn't exist, and also before command version 6.
      // Before that version, all groups know all buckets, so a bucket that one lacks is missing.
      if (found.view?.groups === undefined) return { refused: "bucket_not_found" };
    }
    const action = missing === "make" ? "create" : "join";
    const result = await this.#intend({ bucket, action, group });
    if (!isBucket(result)) return result as Exclude<CommandResult, { ok: unknown }>;
    const { version, phase, existed, isFolded = false, retention, policy } = result;
    if (!existed && phase === "closed") {
      const made = await this.finish(bucket, "create", version);
      if ("unavailable" in made) return made;
    }
    if ((retention ?? policy) !== undefined) {
      const command = {
        type: "set_bucket",
        bucket,
        phase: "open",
        version,
        retention,
        policy,
      } as const;
      const submitted = await this.#submit(group, command);
      if (isUnavailable(submitted)) return submitted;
    }
    const failure = isFolded ? await this.#sendFold(bucket, group) : undefined;
    return failure ?? { version };
  }

  /** Makes a bucket known to a group that can have its streams, and sends the bucket's fold. */
  async open(bucket: string, group: number, version: number): Promise<Unavailable | undefined> {
    const command = { type: "set_bucket", bucket, phase: "open", version } as const;
    const result = await this.#submit(group, command);
    return isUnavailable(result) ? result : await this.#sendFold(bucket, group);
  }

  /**
   * Sends a bucket's fold to a group. From command version 6 on, the group accepts the fold even
   * before it knows the bucket.
   */
  async #sendFold(bucket: string, group: number): Promise<Unavailable | undefined> {
    const question = { bucket, whole: true };
    const found = await this.#access.ask(this.#home(bucket), "bucket_fold", question);
    if (isUnavailable(found)) return found;
    const { settings, version = 0, module, discardedIn } = found;
    const body = module && { data: sliceOf(module) };
    const command = { type: "fold_bucket", bucket, version, settings, body, discardedIn } as const;
    const result = version === 0 ? undefined : await this.#submit(group, command);
    // While an upgrade is being finished, the group can be behind the home group. Without the fold,
    // retention would delete messages that no state has.
    if (result !== undefined && "refused" in result) return { unavailable: "overloaded" };
    return isUnavailable(result) ? result : undefined;
  }

  /**
   * Finishes an intent, from wherever it stopped. If this fails, the outcome is unknown: the intent
   * stays, and the sweep continues with it.
   */
  async finish(
    bucket: string,
    action: "create" | "delete" | "end" | "retain",
    version: number,
  ): Promise<BucketResult> {
    if (action === "end") return await this.#end(bucket, version);
    if (action === "delete") return await this.#close(bucket, version);
    if (action === "retain") return await this.#open(bucket, version, { ok: "retained" });
    // Remove subscriptions of an earlier bucket with the same name, which a crash or an older
    // release has left behind.
    const failure = await removeLeftoversOf(this.#access, this.#clock, bucket);
    return failure === undefined ? await this.#open(bucket, version, { ok: "created" }) : UNKNOWN;
  }

  /**
   * Deletes subscriptions that have outlived their bucket. If that fails, the background sweep
   * (`sweep.ts`) tries again.
   */
  async removeLeftovers(leftovers: readonly Leftover[]): Promise<void> {
    await removeLeftovers(this.#access, this.#clock, leftovers);
  }

  /**
   * Marks the bucket as open in its groups, and then tells its home group that this is done. If
   * that last step fails, the background `Sweep` repeats it.
   */
  async #open(bucket: string, version: number, result: BucketResult): Promise<BucketResult> {
    if (await this.#setEverywhere(bucket, "open", version) === undefined) return UNKNOWN;
    await this.#settle(bucket, "open", version);
    return result;
  }

  /**
   * Closes the bucket in its groups, so that it gets no new streams, and counts its streams. Two
   * nodes that count at different times may get different numbers; the home group uses the first
   * result.
   */
  async #close(bucket: string, version: number): Promise<BucketResult> {
    const groups = await this.#setEverywhere(bucket, "closed", version);
    if (groups === undefined) return UNKNOWN;
    const empty = groups.every((group) => group.streams === 0);
    const opened = groups.some((group) => group.version > version);
    const settled = await this.#settle(bucket, empty && !opened ? "closed" : "open", version);
    if (!isBucket(settled)) return UNKNOWN;
    if (settled.version === version) {
      if (settled.isEnding) return await this.#end(bucket, version);
      if (settled.isEnding === undefined) {
        // Remove the deleted bucket's subscriptions. If this fails, the background `Sweep` retries.
        await removeLeftoversOf(this.#access, this.#clock, bucket);
        await unlinkBucket(this.#access, this.#subscriptions, bucket);
      }
      return { ok: "deleted" };
    }
    // Any other version means that another node has finished this delete, and that a newer change
    // of the bucket has begun since. So the result of this delete is unknown.
    if (settled.version !== version + 1) return UNKNOWN;
    return await this.#open(bucket, version + 1, { refused: "bucket_not_empty" });
  }

  /** Deletes the subscriptions of a bucket without streams, and then the bucket. */
  async #end(bucket: string, version: number): Promise<BucketResult> {
    const isOver = await retryWhile(this.#clock, async () => {
      const found = await this.#access.ask(this.#home(bucket), "bucket_subscriptions", { bucket });
      if (isUnavailable(found)) return false;
      // Stop if this delete is already finished. Any subscriptions then belong to a new bucket
      // with the same name.
      if (found.view?.intent?.version !== version) return true;
      await Promise.all(found.subscriptions.map(async ({ id, version, revision, links }) => {
        const result = await this.#subscriptions.change(
          links.length === 0
            ? { type: "unsubscribe", id }
            : { type: "relink", id, links: links.map((key) => ({ key, linked: false })) },
          version,
        );
        const isGone = "refused" in result && result.refused === "subscription_not_found";
        // The bucket's home group may not know yet that the subscription is gone.
        const close = { type: "close_cursors", id, revision: revision + 1 } as const;
        if (isGone) await this.#submit(this.#home(bucket), close);
      }));
      const settled = await this.#settle(bucket, "closed", version);
      return isBucket(settled) && !settled.isEnding;
    }, (isOver) => !isOver);
    return isOver ? { ok: "deleted" } : UNKNOWN;
  }

  /**
   * Records the intent to change a bucket in its home group, before the change is carried out.
   * Retries while the change of another request is unfinished.
   */
  #intend(
    intent: Omit<Extract<Command, { type: "intend_bucket" }>, "type">,
  ): Promise<CommandResult> {
    return retryWhile(
      this.#clock,
      () => this.#access.submit(this.#home(intent.bucket), { type: "intend_bucket", ...intent }),
      (result) => "refused" in result && result.refused === "bucket_busy",
    );
  }

  /** Sets a bucket's phase in its groups. Returns their results; undefined if one doesn't reply. */
  async #setEverywhere(
    bucket: string,
    phase: "open" | "closed",
    version: number,
  ): Promise<BucketOutcome[] | undefined> {
    const found = await findBucket(this.#access, bucket);
    if (isUnavailable(found)) return undefined;
    const { groups, retention, policy } = found;
    const command = { type: "set_bucket", bucket, phase, version, retention, policy } as const;
    const commands = groups.map((group) => [group, command] as const);
    const results = await submitToGroups(this.#access, this.#clock, commands);
    return Array.isArray(results) && results.every(isBucket) ? results : undefined;
  }

  #settle(bucket: string, phase: "open" | "closed", version: number): Promise<CommandResult> {
    return this.#submit(this.#home(bucket), { type: "settle_bucket", bucket, phase, version });
  }

  #submit(group: number, command: Command): Promise<CommandResult> {
    return submitUntilKnown(this.#access, this.#clock, group, command);
  }

  #home(bucket: string): number {
    return groupOf(bucket, this.#access.groupCount);
  }
}

/** A bucket, according to its home group. */
export interface FoundBucket {
  /** Whether the bucket exists. */
  readonly isOpen: boolean;
  /** The groups that can have streams of this bucket. The home group is the first. */
  readonly groups: readonly number[];
  /** The retention limits for the bucket's streams that have none of their own. */
  readonly retention?: Retention | undefined;
  readonly policy?: BucketPolicy | undefined;
}

/** Asks the home group about a bucket. */
export async function findBucket(
  access: Pick<GroupAccess, "groupCount" | "ask">,
  bucket: string,
): Promise<FoundBucket | Unavailable> {
  const home = groupOf(bucket, access.groupCount);
  const found = await access.ask(home, "bucket", { bucket });
  if (isUnavailable(found)) return found;
  const { view } = found;
  if (view === undefined) return { isOpen: false, groups: [home] };
  const { phase, groups = allGroups(access), retention, policy } = view;
  const others = groups.filter((group) => group !== home);
  return { isOpen: phase === "open", groups: [home, ...others], retention, policy };
}

function isBucket(result: CommandResult): result is BucketOutcome {
  return "ok" in result && result.ok === "bucket";
}
