/**
 * Decides which of the source's settings a bucket of the target gets, and reports the others.
 *
 * @module
 */

import { bucketOf } from "../../../protocol/mod.ts";
import type { CopyJob } from "../job.ts";
import { unless } from "../remote.ts";
import { joinRemarks } from "../report.ts";
import type { SourceBucket } from "../source/source.ts";
import { OwnStreams } from "./own_streams.ts";
import type { BucketSetting } from "./target.ts";

const NO_LIMITS = { max_age: undefined, max_bytes: undefined };
const LIST = new Intl.ListFormat("en-GB");

/** Sets up the target's buckets for one job, and keeps those of a standby up to date. */
export class BucketCopy {
  /** The settings that each bucket of the target hasn't got, as a text for the operator. */
  readonly remarks: Map<string, string> = new Map();
  readonly #job: CopyJob;
  readonly #ownStreams: OwnStreams;
  /**
   * The settings of each source bucket as JSON, by bucket id. Each promise resolves once the
   * corresponding bucket in the target is set up.
   */
  readonly #settings = new Map<string, Promise<string | undefined>>();
  /** The target's buckets that lack an update, because they have streams of their own. */
  readonly #withheld = new Set<string>();

  constructor(job: CopyJob) {
    this.#job = job;
    this.#ownStreams = new OwnStreams(job.options);
  }

  /** Creates the target bucket for the source stream `name`, with the source bucket's settings. */
  async prepare(name: string): Promise<void> {
    if (name.includes("/")) {
      await (this.#settings.get(bucketOf(name)) ?? this.#start(bucketOf(name)));
    }
  }

  /**
   * Updates a target bucket to match the source. Returns whether the source bucket's settings have
   * changed since the last update.
   */
  async update(id: string): Promise<boolean> {
    const before = await this.#settings.get(id), now = await this.#start(id, before);
    return before !== undefined && now !== undefined && now !== before;
  }

  #start(id: string, before?: string): Promise<string | undefined> {
    const copied = this.#copy(id, before).catch((error) => {
      if (before === undefined) this.#settings.delete(id);
      else this.#settings.set(id, Promise.resolve(before));
      throw error;
    });
    this.#settings.set(id, copied);
    return copied;
  }

  async #copy(id: string, before: string | undefined): Promise<string | undefined> {
    const { source, renaming, isDry, wouldFollow } = this.#job.options, { from, to } = renaming;
    const { retention, mirrors, isPair, isLive } = this.#job.rules;
    const found = await source.bucket(id);
    if (found === undefined) return undefined;
    const { max_age, max_bytes, fold, default_ttl, folder_quota } = found;
    const text = JSON.stringify([max_age, max_bytes, fold, default_ttl, folder_quota]);
    // If all buckets are copied into one, leave that bucket's settings alone. Each stream gets
    // the settings of its source bucket instead.
    if (!from.bucket && to.bucket) return text;
    const there = bucketOf(renaming.targetOf(`${id}/`)), isWhole = from.prefix + to.prefix === "";
    // Between a primary and a standby, overwrite the bucket's settings even the first time,
    // because they may have changed while no copy was running.
    const isMirror = (mirrors || wouldFollow) && (before !== undefined || isPair);
    // Ignore 403: a token that is limited to some streams may not have access to their bucket.
    if (isWhole && isMirror) {
      await this.#mirror(id, there, found, text !== before).catch(unless(403));
    } else if (text !== before) {
      const wanted = { ...found, ...retention === "drop" && NO_LIMITS };
      await this.#apply(there, wanted, isWhole ? "empty" : "new").catch(unless(403));
      // The retention of a backup is older than the bucket's, so a difference is no news.
      const compared = isLive ? found : { ...found, ...NO_LIMITS };
      if (isWhole && !isDry) await this.#reportLacking(there, compared).catch(unless(403));
    }
    return text;
  }

  /**
   * Overwrites the settings of the target's bucket `there`, unless it has streams of its own.
   *
   * @param hasChanged false if only the quotas of the source's folders can have changed
   */
  async #mirror(
    id: string,
    there: string,
    found: SourceBucket,
    hasChanged: boolean,
  ): Promise<void> {
    const { options: { target, isDry }, history } = this.#job;
    const takesAll = hasChanged || this.#withheld.has(there);
    // In a failback, the target's other streams are those that never reached its standby.
    if (!history?.isReturning({ from: `${id}/`, to: `${there}/` })) {
      const differences = await target.differences(there, found, true);
      if (differences.some((setting) => takesAll || setting === "quotas")) {
        const own = await this.#ownStreams.find(there, history?.source ?? "");
        if (own !== undefined) {
          this.#withheld.add(there);
          return this.#report(there, `it has streams of its own, such as /${own}`, differences);
        }
      } else if (!takesAll) return await this.#reviewRemark(there, found);
    }
    if (takesAll) await this.#apply(there, found, "always");
    else if (!isDry) await target.copyQuotas(there, found, true);
    this.#withheld.delete(there);
    await this.#reviewRemark(there, found);
  }

  async #apply(id: string, wanted: SourceBucket, when: "new" | "empty" | "always"): Promise<void> {
    const { target, report, isDry } = this.#job.options;
    const changed = await target.prepareBucket(id, wanted, when, isDry);
    if (changed !== undefined) report.policies.set(id, changed);
  }

  async #reviewRemark(id: string, source: SourceBucket): Promise<void> {
    if (this.remarks.has(id)) await this.#reportLacking(id, source);
  }

  async #reportLacking(id: string, source: SourceBucket): Promise<void> {
    const lacking = await this.#job.options.target.differences(id, source, false);
    this.#report(id, "it already has streams or settings", lacking);
  }

  #report(id: string, reason: string, differences: readonly BucketSetting[]): void {
    const policies = differences.filter((setting) => setting !== "fold");
    const remark = joinRemarks(
      policies.length > 0
        ? `${reason}, so it doesn't get the source's ${LIST.format(policies)}; ` +
          "if that suits all its streams, set it with ursulactl retain"
        : undefined,
      differences.includes("fold")
        ? "it keeps another fold than in the source, which its new streams will use; see docs/folds.md#change-a-fold"
        : undefined,
    );
    if (remark === undefined) this.remarks.delete(id);
    else this.remarks.set(id, remark);
    this.#job.options.report.set(id, { is: "absent", remark });
  }
}
