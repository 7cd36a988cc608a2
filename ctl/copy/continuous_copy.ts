import { inParallel } from "../../client/parallel.ts";
import { bucketOf, type CopyChanges } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { CliError, messageOf } from "../errors.ts";
import { duration, plural, type Screen } from "../output.ts";
import { pause } from "../time.ts";
import { type CopyJob, ServerUnreachable, STREAMS_AT_A_TIME } from "./job.ts";
import { type Missing, missingText } from "./missing_jobs.ts";
import { isOutage } from "./remote.ts";
import { ADVICE } from "./report.ts";
import type { ServerSource } from "./source/server_source.ts";
import { FatalCopyError, type Listed } from "./source/source.ts";
import { StrictBuckets } from "./strict_buckets.ts";

const PAUSE_MS = 500;
/**
 * How many idle streams each round revisits if the source has no change feed. A listing doesn't
 * reveal every change of settings.
 */
const REVISITS = 8;
/**
 * The maximum number of extra rounds at the end of a continuous copy. These rounds repeat until one
 * of them finds no new writes in the source.
 */
const CHECKS_MAX = 3;
/**
 * How often the target gets a record of how far the copy has come in the source's logs. A round
 * that has created streams stores the record at once.
 */
const RECORD_MS = 30_000;

/** How far a copy is behind its source. */
export interface Lag {
  /**
   * The target has everything that the source had this many ms ago. Undefined before the first
   * complete round.
   */
  readonly behind_ms: number | undefined;
  /** The number of streams whose changes are being copied. */
  readonly pending: number;
  /** The number of streams and subscriptions that can't be copied. `behind_ms` ignores them. */
  readonly stuck: number;
}

/**
 * Keeps a copy up to date. Each round asks both sides what has changed. A _sweep_ visits all streams:
 * at the start, and if a side has forgotten changes. A source without a feed is listed in each round.
 */
export class ContinuousCopy {
  readonly #job: CopyJob;
  readonly #source: ServerSource;
  readonly #screen: Screen;
  readonly #begin: () => Promise<void>;
  /**
   * Fields of the last response from the source's change feed (and below, from the target's). If
   * they change, the records of earlier copies must be reloaded.
   */
  #lastOfSource: Pick<CopyChanges, "cluster" | "partial"> | undefined;
  #lastOfTarget: Pick<CopyChanges, "cluster"> | undefined;
  /**
   * Whether the records of earlier copies must be loaded: at the start, and after a recovery, a
   * rollback, or a change in whether the source's token can read all streams.
   */
  #needsHistory = true;
  /** The streams that have changed and still have to be synced, by their names in the source. */
  readonly #changed = new Set<string>();
  readonly #buckets = new Set<string>();
  #hasSubscriptions = false;
  #needsSweep = false;
  /**
   * The streams that the current sweep (a pass over all streams) has visited, so that it can resume
   * after an outage. Undefined between sweeps.
   */
  #swept: Set<string> | undefined;
  /**
   * For each stream, the version that the source listed when we last synced it; least recently
   * synced first. This reveals changes if the source has no change feed.
   */
  readonly #versions = new Map<string, string>();
  /** The last problem or remark printed for each stream. */
  readonly #problems = new Map<string, { readonly text: string; readonly isStuck: boolean }>();
  /** The warnings already printed about subscriptions that can't be copied. */
  #warnings = new Set<string>();
  /** The remarks already printed about the settings of buckets. */
  #bucketRemarks = new Set<string>();
  /** What has been reported as missing. Each kind gets one warning, because jobs come and go. */
  readonly #missing = new Set<Missing>();
  readonly #failed = new Map<string, Listed>();
  /** The streams that are stuck because of a policy. They get another visit if that may be gone. */
  readonly #refused = new Set<string>();
  readonly #strictBuckets: StrictBuckets;
  #overwrites = false;
  #pending = 0;
  /** When the last complete round (one cycle of finding and copying changes) began. */
  #completeMs: number | undefined;
  #recordedMs = 0;
  /**
   * How many streams had been created or replaced when the last recorded round began. If the
   * report's count differs, a new record is due.
   */
  #created = 0;
  /**
   * Whether the last record stored in the target said that the source has lost writes. Setting this
   * to undefined forces a new record.
   */
  #hadLostWrites: boolean | undefined;

  /** @param begin loads both clusters' records of earlier copies */
  constructor(job: CopyJob, source: ServerSource, screen: Screen, begin: () => Promise<void>) {
    this.#begin = begin;
    this.#job = job;
    this.#source = source;
    this.#screen = screen;
    this.#strictBuckets = new StrictBuckets(job.options);
  }

  get lag(): Lag {
    const since = this.#completeMs;
    return {
      behind_ms: since === undefined ? undefined : Math.round(performance.now() - since),
      pending: this.#pending,
      stuck: [...this.#problems.values()].filter(({ isStuck }) => isStuck).length +
        this.#warnings.size,
    };
  }

  /** A human-readable description of how far the copy is behind its source. */
  get status(): string {
    const { behind_ms, pending, stuck } = this.lag;
    return [
      behind_ms === undefined ? "catching up" : `${duration(behind_ms)} behind`,
      ...pending > 0 ? [`${plural(pending, "stream")} to go`] : [],
      ...stuck > 0 ? [`${plural(stuck, this.#warnings.size > 0 ? "item" : "stream")} stuck`] : [],
    ].join(", ");
  }

  /**
   * Runs rounds until `isOver()`, and then until a round finds nothing new. After it has caught
   * up once, it retries after any server error.
   */
  async run(overwrites: boolean, isOver: () => boolean): Promise<void> {
    let trouble: string | undefined, hasCaughtUp = false;
    this.#overwrites = overwrites;
    for (;; await pause(isOver() ? 0 : PAUSE_MS)) {
      const isLast = isOver(), isFirst = !hasCaughtUp;
      try {
        await this.#readHistory();
        // If the token can only read some streams, it may have gained access to more, which the
        // change feed doesn't report. So the last round visits all streams.
        if (isLast && this.#lastOfSource?.partial) this.#needsSweep = true;
        const { cursorDelay, rules: { isPair } } = this.#job;
        // Cursors are stored one round late, for a safe failover (`target/cursor_delay.ts`). A new
        // standby's first round needn't do that: it can't take over until it has caught up.
        cursorDelay.isEnabled = !isLast && (!isFirst || isPair);
        await this.#round();
        // `--overwrite` only applies to the first complete round, because after it, clients may
        // have failed over to the target.
        this.#overwrites = false;
        await this.#job.rewindInputs();
        if (isLast) {
          await this.#queueEndangered();
          return await this.#check();
        }
        if (isFirst && !cursorDelay.isEmpty) await this.#round();
        if (isFirst && isPair) await this.#warnOfActive();
        await this.#warnOfFailed();
        await this.#warnOfBuckets();
        hasCaughtUp = true;
        if (isFirst) await this.#screen.line("caught up; following until you press Ctrl-C");
        else if (trouble !== undefined) await this.#screen.note("following again");
        trouble = undefined;
      } catch (error) {
        const isOfServer = error instanceof CallError || error instanceof FatalCopyError;
        if (
          isLast || !isOfServer ||
          isFirst && !(error instanceof ServerUnreachable || isOutage(error))
        ) {
          throw error;
        }
        if (trouble === undefined) await this.#screen.note(`waiting: ${messageOf(error)}`);
        this.#job.options.report.trouble = trouble = messageOf(error);
      }
    }
  }

  /**
   * Warns about subscriptions that are active in the target. They aren't held again, because that
   * could stop the app if this command was left running after a failover.
   */
  async #warnOfActive(): Promise<void> {
    for (const [id, { is, why }] of this.#job.options.report.subscriptions) {
      if (is !== "kept" || why !== undefined) continue;
      await this.#screen.note(
        `subscription ${
          id.replace(/^\//, "")
        } is active in the target; stop this command if you have failed over, ` +
          "and otherwise delete the subscription there, so that it is copied again",
      );
    }
  }

  async #warnOfFailed(): Promise<void> {
    const printed = this.#warnings;
    this.#warnings = new Set(
      [...this.#job.options.report.subscriptions].filter(([, { is }]) => is === "failed")
        .map(([id, { why }]) => `subscription ${id.replace(/^\//, "")}: ${why}`),
    );
    for (const text of this.#warnings.difference(printed)) await this.#screen.note(text);
  }

  async #warnOfBuckets(): Promise<void> {
    const printed = this.#bucketRemarks, { remarks } = this.#job.buckets;
    this.#bucketRemarks = new Set(Array.from(remarks, ([id, remark]) => `/${id}: ${remark}`));
    for (const text of this.#bucketRemarks.difference(printed)) await this.#screen.note(text);
  }

  /** Queues the streams that a policy of the target may have cut, for a visit that checks that. */
  async #queueEndangered(): Promise<void> {
    const job = this.#job, strict = this.#strictBuckets;
    job.isEnding = true;
    // A token that is limited to some streams isn't told when their bucket changes.
    job.options.target.forgetBuckets();
    strict.noteChanges();
    await job.retrying(() => strict.check());
    for (const name of this.#versions.keys()) {
      if (strict.includes(name) || this.#refused.has(name)) this.#changed.add(name);
    }
  }

  /**
   * Runs rounds until one finds no new writes. Their requests bypass caches, so such a round proves
   * that nothing is missing in the target.
   */
  async #check(): Promise<void> {
    for (let left = CHECKS_MAX;; left--) {
      const { news } = this.#job;
      await this.#round();
      if (this.#job.news === news && (this.#failed.size === 0 || left === 1)) return;
      if (left === 1) throw new CliError("somebody still writes to the source");
    }
  }

  async #round(): Promise<void> {
    const job = this.#job, { report } = job.options;
    const beganMs = performance.now(), created = report.created;
    job.cursorDelay.beginRound();
    const changes = await this.#poll();
    await this.#visit([...this.#failed.values()]);
    await this.#visitChanged();
    while (this.#needsSweep || this.#swept) await this.#sweep();
    if (changes === undefined) await this.#list();
    await job.cursorDelay.endRound((names) =>
      this.#visit(names.map((name) => ({ name, version: "" })))
    );
    await job.retrying(() => this.#strictBuckets.check());
    this.#completeMs = beganMs;
    if (this.#source.isNamed) return;
    const { history } = job;
    if (changes) history?.advance(changes);
    // The first round, and any that finds a rollback, visit all streams of both sides. So if no
    // stream has a problem now, the source has lost nothing that the target has.
    if (report.isComplete) history?.trustSource();
    const hasLostWrites = history?.hasSourceLostWrites === true;
    const hasNews = report.created !== this.#created || hasLostWrites !== this.#hadLostWrites;
    if (hasNews || beganMs - this.#recordedMs >= RECORD_MS) {
      await job.retrying(async () => {
        // Poll first: if the target was rolled back during this round or an outage, that reloads
        // `job.history`, so that we don't store a record that is no longer true.
        await this.#pollTarget();
        await job.history?.store(true);
      });
      [this.#created, this.#recordedMs, this.#hadLostWrites] = [created, beganMs, hasLostWrites];
    }
  }

  /**
   * Asks the source and the target which streams have changed, and queues those for syncing.
   * Returns the source's changes, or undefined if it has no change feed.
   */
  async #poll(): Promise<CopyChanges | undefined> {
    const from = await this.#job.retrying(() => this.#source.changes());
    if (from !== undefined) {
      const { cluster, partial } = from, last = this.#lastOfSource ?? from;
      this.#needsHistory ||= cluster !== last.cluster || partial !== last.partial;
      this.#lastOfSource = { cluster, partial };
      this.#queueChanges(from, [...from.streams, ...from.copies]);
      for (const id of from.buckets) this.#buckets.add(id);
    }
    await this.#pollTarget();
    if (from !== undefined) this.#job.history?.observe(from);
    return from;
  }

  async #pollTarget(): Promise<void> {
    const { target, renaming } = this.#job.options;
    const to = await this.#job.retrying(() => target.supported(this.#job.targetFeed.next()));
    this.#needsHistory ||= to.cluster !== (this.#lastOfTarget ?? to).cluster || to.isRolledBack;
    this.#lastOfTarget = { cluster: to.cluster };
    this.#queueChanges(
      to,
      to.streams.map((name) => renaming.sourceOf(name)).filter((name) => name.includes("/")),
    );
    for (const id of to.buckets) target.forgetBucket(id);
    this.#strictBuckets.noteChanges(to.complete ? to.buckets : undefined);
    for (const name of to.buckets.length > 0 ? this.#refused : []) {
      if (to.buckets.includes(bucketOf(renaming.targetOf(name)))) this.#changed.add(name);
    }
    await this.#readHistory();
  }

  #queueChanges({ complete, subscriptions }: CopyChanges, names: readonly string[]): void {
    this.#needsSweep ||= !complete;
    this.#hasSubscriptions ||= subscriptions;
    for (const name of names) if (this.#source.includes(name)) this.#changed.add(name);
  }

  async #readHistory(): Promise<void> {
    if (!this.#needsHistory) return;
    this.#needsSweep ||= this.#lastOfTarget !== undefined;
    await this.#begin();
    this.#hadLostWrites = undefined;
    this.#needsHistory = false;
  }

  async #visitChanged(): Promise<void> {
    const job = this.#job, { subscriptions } = job;
    for (const id of this.#buckets) {
      if (await job.retrying(() => job.buckets.update(id))) this.#needsSweep = true;
      this.#buckets.delete(id);
    }
    if (this.#hasSubscriptions) {
      await job.retrying(() => subscriptions.sync());
      // Have this round record its position in the source's logs. Only that position can show later
      // that a missing subscription was lost in a rollback, not deleted.
      this.#recordedMs = -Infinity;
    }
    this.#hasSubscriptions = false;
    await this.#visit(Array.from(this.#changed, (name) => ({ name, version: "" })));
    this.#needsSweep ||= subscriptions.hasMissedStreams;
    subscriptions.hasMissedStreams = false;
  }

  async #sweep(): Promise<void> {
    const job = this.#job, source = this.#source;
    if (this.#swept === undefined) this.#needsSweep = false;
    const swept = this.#swept ??= new Set();
    await job.prepare();
    for (const id of await source.buckets()) this.#buckets.add(id);
    for (const batches of [source.batches(), source.isNamed ? [] : job.targetBatches()]) {
      for await (const batch of batches) {
        const left = batch.filter(({ name }) => !swept.has(name));
        if (left.length === 0) continue;
        await this.#visit(left);
        for (const { name } of left) swept.add(name);
        // Poll for changes between batches. Otherwise, streams with new writes would fall behind,
        // and the servers' change feeds could drop changes before we read them.
        await this.#poll();
        await this.#visitChanged();
      }
    }
    this.#swept = undefined;
  }

  /** Lists the source's streams, and syncs those that have changed or disappeared. */
  async #list(): Promise<void> {
    const versions = this.#versions, gone = new Set(versions.keys());
    for (const name of versions.keys().take(REVISITS)) versions.set(name, "");
    await this.#job.prepare();
    for await (const batch of this.#source.batches()) {
      for (const { name } of batch) gone.delete(name);
      await this.#visit(
        batch.filter(({ name, version }) => !version || version !== versions.get(name)),
      );
    }
    await this.#visit(Array.from(gone, (name) => ({ name, version: "" })));
  }

  async #visit(streams: readonly Listed[]): Promise<void> {
    this.#pending = streams.length;
    await inParallel(streams, STREAMS_AT_A_TIME, async (stream) => {
      const { name, version } = stream;
      const { is, kind, why, remark, missing } = await this.#job.copy(stream, this.#overwrites);
      this.#pending--;
      for (const known of [this.#changed, this.#versions, this.#failed, this.#refused]) {
        known.delete(name);
      }
      if (kind === "policy") this.#refused.add(name);
      if (is === "failed") this.#failed.set(name, stream);
      else if (version || is !== "absent" && is !== "deleted") {
        this.#versions.set(name, version ?? "");
      }
      if (is !== "failed" && is !== "absent" && is !== "deleted") {
        this.#strictBuckets.noteStream(name);
      }
      if (missing !== undefined && !this.#missing.has(missing)) {
        this.#missing.add(missing);
        const what = missingText(missing, [`/${this.#job.options.renaming.targetOf(name)}`]);
        await this.#screen.note(`${what}; going on, but workers could skip or repeat jobs`);
      }
      const text = kind === "policy" ? `${why}; ${ADVICE.policy}` : why ?? remark;
      const isNews = text !== this.#problems.get(name)?.text;
      if (text === undefined) return void this.#problems.delete(name);
      this.#problems.set(name, { text, isStuck: why !== undefined });
      if (isNews) await this.#screen.note(`/${this.#job.options.renaming.targetOf(name)}: ${text}`);
    });
  }
}
