/**
 * One attempt to handle one stream name: inspects both sides, then copies, deletes or reports it.
 *
 * @module
 */

import type { CapturedPath, CapturedStream } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { CliError } from "../errors.ts";
import { checkCopy, compareCopy } from "./compare.ts";
import { canCopyAnew } from "./target/folds.ts";
import type { Names } from "./history.ts";
import { Inputs } from "./target/inputs.ts";
import type { CopyJob } from "./job.ts";
import { missingJobs } from "./missing_jobs.ts";
import { hasSeen, isCopyOf, type Plan, planFor, sharedLength } from "./target/plan.ts";
import {
  acceptedMsOf,
  hasOwnSchedule,
  isUntouched,
  noteOf,
  originOf,
  progressOf,
} from "./target/progress.ts";
import { restorePending } from "./target/pending_snapshots.ts";
import { type Finding, joinRemarks, type Outcome } from "./report.ts";
import { checkPolicy, deletingPolicy, hasLostMessages, isStricter } from "./target/retention.ts";
import { inputsLostWith, remarkOn, rewind } from "./target/rewind.ts";
import { lossIn, lossOfOriginal } from "./rollback.ts";
import {
  Changed,
  Conflict,
  FatalCopyError,
  type Listed,
  type SourceDescription,
  type SourcePath,
} from "./source/source.ts";
import { hasWork } from "./target/state.ts";
import { type Copied, StreamCopy, type StreamCopyOptions } from "./target/stream_copy.ts";
import type { TargetCursor } from "./target/subscriptions.ts";
import { deleteIfUnchanged, storeState } from "./target/target_stream.ts";

type Opened = StreamCopyOptions["source"];

/**
 * Whether the target has had a stream of the source before:
 *
 * - `had`: it has created the stream, or got a copy of it
 * - `lost`: it has created the stream, and lost it in a rollback
 * - `unknown`: there is no proof of either
 */
type Past = "had" | "lost" | "unknown";

/** A single attempt to sync one stream name. `CopyJob` creates a new one for each retry. */
export class Visit {
  readonly #job: CopyJob;
  readonly #listed: Listed;
  /** The stream's name in the target. */
  readonly #to: string;
  readonly #overwrites: boolean;
  readonly #onProgress: () => void;
  /**
   * True if this stream wasn't missed: the target has or once had a copy of it, or the source has
   * no such stream. `CopyHistory` is told at the end.
   */
  #isCovered = false;
  /** The source's cluster, if it isn't the target, and jobs keep their identity between them. */
  #otherCluster: string | undefined;
  /** Whether this command has found earlier that it can't access an input of the stream. */
  #hasHiddenInputs = false;

  constructor(job: CopyJob, listed: Listed, overwrites: boolean, onProgress: () => void) {
    this.#job = job;
    this.#listed = listed;
    this.#to = job.options.renaming.targetOf(listed.name);
    this.#overwrites = overwrites;
    this.#onProgress = onProgress;
  }

  /** Syncs the stream, and returns what was done. @throws {Changed | Conflict} */
  run(): Promise<Outcome> {
    return this.#run().finally(() =>
      this.#job.history?.noteVisit(this.#listed.name, this.#isCovered)
    );
  }

  get #names(): Names {
    return { from: this.#listed.name, to: this.#to };
  }

  async #run(): Promise<Outcome> {
    const { source, target, renaming, report, isDry } = this.#job.options;
    const there = await target.describe(this.#to);
    const { asOf, lacksInputs } = noteOf(there.stream ?? {});
    this.#hasHiddenInputs = report.outcomeOf(this.#to)?.missing === "inputs";
    // This command's tokens may be stronger, so it checks all inputs once, not only changed ones.
    const since = lacksInputs && !this.#hasHiddenInputs ? undefined : asOf;
    const from = await source.open(this.#listed.name, since);
    const isSameCluster = from.cluster === there.cluster;
    if (this.#job.rules.isLive && isSameCluster && renaming.from.includes(this.#to)) {
      throw new FatalCopyError(
        `/${this.#to} is among the streams that are copied; choose another target`,
      );
    }
    if (renaming.keepsNames && !isSameCluster) this.#otherCluster = from.cluster;
    const opened = this.#opened(from);
    if (opened !== undefined) return await this.#withSource(from.cluster, opened, there);
    this.#isCovered = true;
    if (there.has_draft && from.isExact && !isDry) await target.discardDraft(this.#to);
    return await this.#withoutSource(from, there);
  }

  /** Handles a stream that the source, which is `cluster`, has. */
  async #withSource(cluster: string, opened: Opened, there: CapturedPath): Promise<Outcome> {
    const { description } = opened;
    const { expires_at, has_wakes } = description;
    const { stream: present } = there;
    const past = await this.#pastOf(cluster, description, there);
    if (past === "had" && !present) await this.#checkNoRollback();
    const isRelated = present !== null && sharedLength(description, present) !== undefined;
    this.#isCovered = past === "had" || has_wakes === true || isRelated;
    if (Date.parse(expires_at ?? "") <= Date.now()) {
      return { is: "absent", remark: `it was left out, because it expired at ${expires_at}` };
    }
    if (this.#job.rules.isLive && this.#isReturning(description, there)) {
      this.#job.hasReturningStreams = true;
    }
    const remark = present ? undefined : this.#checkRevival(cluster, description, past);
    return await this.#copy(opened, there, remark);
  }

  /** Whether the source's stream is itself a copy, of the target's stream of this name. */
  #isReturning(description: SourceDescription, there: CapturedPath): boolean {
    return progressOf(description)?.origin === originOf(there.cluster, this.#to);
  }

  async #pastOf(
    cluster: string,
    description: SourceDescription,
    there: CapturedPath,
  ): Promise<Past> {
    const { history, rules, targetFeed } = this.#job;
    if (!this.#isReturning(description, there)) {
      return history?.targetHad(cluster, this.#names, description) ? "had" : "unknown";
    }
    const hasOriginal = there.stream?.incarnation === progressOf(description)?.incarnation;
    if (hasOriginal || !rules.isLive) return "had";
    return lossOfOriginal(await targetFeed.logs(), description) === "creation" ? "lost" : "had";
  }

  /** Throws if a standby may lack a stream because of a rollback, and not because of a delete. */
  async #checkNoRollback(): Promise<void> {
    const { rules, targetFeed } = this.#job;
    if (rules.mirrors && (await targetFeed.logs()).isRolledBack) {
      throw new Changed("the target was rolled back");
    }
  }

  /**
   * Makes a plan and carries it out. After a conflict, `--overwrite` replaces the target's stream.
   *
   * @param remark is added to the outcome if there is no conflict
   */
  async #copy(opened: Opened, there: CapturedPath, remark: string | undefined): Promise<Outcome> {
    const { description } = opened;
    const { stream: present } = there;
    try {
      if (present && this.#job.rules.isLive) await this.#checkLosses(description, present);
      const plan = await this.#planForLoss(await this.#plan(opened, there), opened, present);
      const forFold = await this.#planForFold(plan, opened, present);
      const outcome = await this.#carryOut(forFold.plan, opened, there);
      return { ...outcome, remark: joinRemarks(outcome.remark, remark ?? forFold.remark) };
    } catch (error) {
      if (!(error instanceof Conflict)) throw error;
      // Wake streams only notify a cluster's own workers of new work. So it is normal that they
      // differ between the two sides, and no data is lost.
      if (description.has_wakes && present?.has_wakes) return { is: "absent" };
      const { target, report } = this.#job.options;
      // `--overwrite` ends when `--follow` has caught up. If a policy has kept it from replacing the
      // stream, that policy is still what the operator has to change.
      if (error.kind === "other" && report.outcomeOf(this.#to)?.kind === "policy") {
        await checkPolicy(opened, await target.bucketOf(this.#to));
      }
      if (!this.#overwrites || error.kind === "policy") throw error;
      const now = await target.describe(this.#to);
      this.#checkUnwritten(now);
      return await this.#carryOut({ is: "replace" }, opened, now);
    }
  }

  #opened({ cluster, isExact, stream }: SourcePath): Opened | undefined {
    // If the source isn't a current Ursula, the stream's name depends on the command line. Leave it
    // out of the origin then, which must be the same for every command.
    return stream &&
      { ...stream, isExact, origin: originOf(cluster, isExact ? this.#listed.name : "") };
  }

  /** Throws if a rollback has left the two sides with different messages at the same offsets. */
  async #checkLosses(description: SourceDescription, present: CapturedStream): Promise<void> {
    const { options: { source }, targetFeed } = this.#job;
    if (await lossIn(description, present, async () => await source.logs?.())) {
      throw new Conflict("the source was rolled back, and has lost writes that the copy has");
    }
    if (await lossIn(present, description, () => targetFeed.logs()) === "diverged") {
      throw new Conflict("both sides have got messages that the other one lacks, after a rollback");
    }
  }

  async #plan(source: Opened, { stream: present }: CapturedPath): Promise<Plan> {
    const { options: { run }, rules: { isLive, mirrors } } = this.#job;
    const copied = present ? progressOf(present) : undefined;
    const isReplaced = present !== null && copied?.origin === source.origin &&
      copied.incarnation !== source.description.incarnation;
    const follows = mirrors && !(isReplaced && await this.#job.mayHaveLost(present));
    const plan = planFor(source, present, follows);
    if (plan.is === "keep" && isLive) {
      throw new Conflict("the target has it from a recovery or a disk, so it can't be continued");
    }
    // If an earlier attempt of this same command has created the stream, any newer writes are from
    // the app, and `--overwrite` must not discard them.
    const isDone = present !== null && noteOf(present).run === run && plan.is !== "keep";
    // A stream from an earlier restore can have the same messages as the backup, but newer cursors
    // or scheduled messages. So it can be ahead if either side has any of those.
    const { work, messages_for_later } = source.description;
    const hasState = !!(work?.cursors.length || messages_for_later || present?.messages_for_later);
    const mayBeAhead = plan.is === "keep" || plan.is === "leave" ||
      plan.is === "continue" && !isLive && hasState;
    if (this.#overwrites && !isDone && mayBeAhead) {
      throw new Conflict("it has messages that the source doesn't have");
    }
    return plan;
  }

  /** Copies a stream anew if a policy of the target has deleted messages, and no longer does. */
  async #planForLoss(plan: Plan, source: Opened, present: CapturedStream | null): Promise<Plan> {
    const { options: { wakes }, rules: { isLive } } = this.#job, { description } = source;
    if (!isLive || plan.is !== "continue" || !present || !hasLostMessages(present, description)) {
      return plan;
    }
    // Other servers don't show how old or large a stream is, so any such policy may still delete.
    const stillDeletes = source.isExact
      ? await deletingPolicy(source, present) !== undefined
      : isStricter(present, description);
    if (stillDeletes) return plan;
    // A snapshot can be from the target's app, so only `--overwrite` discards it.
    const isHarmless = present.base?.content_type === undefined && !wakes &&
      canCopyAnew(present, description);
    if (isHarmless) return { is: "replace" };
    if (this.#overwrites) throw new Conflict("it lacks messages that the source keeps");
    return plan;
  }

  /** Copies a stream anew if only that gets the state of its new fold; see `target/folds.ts`. */
  async #planForFold(
    plan: Plan,
    source: Opened,
    present: CapturedStream | null,
  ): Promise<{ readonly plan: Plan; readonly remark?: string }> {
    const { target, wakes } = this.#job.options, { description } = source;
    if (plan.is !== "continue" || present === null) return { plan };
    const hasAll = description.first_position === 0 && present.first_position === 0;
    if (hasAll || !await target.hasOutdatedFold(this.#to, present, source)) return { plan };
    // With `wakes`, the target's subscriptions would process a new copy again.
    if (!wakes && canCopyAnew(present, description)) return { plan: { is: "replace" } };
    return { plan, remark: "its fold has changed, and can have another state than in the source" };
  }

  /**
   * Throws if somebody has written to the target's stream since the command began. Even
   * `--overwrite` must not discard such writes.
   */
  #checkUnwritten({ stream, group }: CapturedPath): void {
    if (stream === null || (acceptedMsOf(stream) ?? Infinity) <= (this.#job.beganMs[group] ?? 0)) {
      return;
    }
    const progress = progressOf(stream);
    if (progress && isUntouched(stream, progress) && stream.written_ms === stream.copied_ms) return;
    throw new Conflict(
      "somebody has written to it since this command began, so it stays",
      "written",
    );
  }

  /**
   * Returns a remark if copying brings back a stream that the target has deleted or lost.
   *
   * @throws {Conflict} if a standby would bring it back unasked
   */
  #checkRevival(
    cluster: string,
    description: SourceDescription,
    past: Past,
  ): string | undefined {
    if (past === "lost") return "the target had lost it in a rollback, and it comes back";
    const hadIt = past === "had";
    const { history, options: { renaming }, rules: { mirrors, isPair } } = this.#job;
    const { created_ms = Infinity, ttl = Infinity, has_wakes } = description;
    if (history === undefined || has_wakes) return;
    if (!hadIt && !history.targetMayHaveHad(cluster, this.#names, description)) return;
    const mayHaveExpired = created_ms + ttl * 1_000 <= Date.now();
    const isUnasked = mirrors || isPair && !renaming.from.isStream;
    const doubt = !hadIt
      ? ", or skipped by an earlier copy"
      : history.hasTargetLostWrites
      ? ", or lost in its rollback"
      : "";
    const what = `was deleted in the target${doubt}`;
    if (isUnasked && !this.#overwrites && !mayHaveExpired) {
      const advice = !hadIt
        ? "to copy it, copy only this stream, without --follow"
        : doubt
        ? "to bring it back, copy only this stream, without --follow"
        : "to bring it back, copy only this stream, without --follow; if it was meant to be erased, delete it in the source, too";
      throw new Conflict(`it ${what}; ${advice}`, "deleted");
    }
    return `it ${mayHaveExpired ? "had expired or " : ""}${what}, and comes back`;
  }

  async #carryOut(plan: Plan, opened: Opened, there: CapturedPath): Promise<Outcome> {
    const { stream: present } = there;
    if (plan.is === "keep") return await this.#keep(opened, present);
    if (builds(plan)) checkReplaceable(there);
    const lost = plan.is === "replace" ? await this.#lostInputs() : [];
    const planRemark = this.#remarkOnPlan(plan, opened, present, lost);
    const { rules: { isLive, mirrors }, options: { target, isDry } } = this.#job;
    if (plan.is === "create" && !isDry) await this.#job.buckets.prepare(this.#listed.name);
    const checksPolicy = isLive && plan.is !== "leave";
    // `--follow` never stops updating a copy, because its newest messages matter most in a failover.
    if (checksPolicy && (!mirrors || isFirstCopy(plan, opened, present))) {
      await checkPolicy(opened, await target.bucketOf(this.#to));
    }
    if (isDry) return await this.#dryRun(plan, opened, present, planRemark);
    const options = await this.#optionsFor(plan, opened, present);
    const inputs = await this.#prepareInputs(plan, options.source, present);
    const remark = joinRemarks(planRemark, inputs.remark);
    const missing = options.missing ?? inputs.missing;
    const lacks = { lacksJobs: !!options.missing, lacksInputs: inputs.missing === "inputs" };
    await this.#rewindLost(lost);
    const copied = await this.#write(plan, { ...options, lacks }, there);
    const { hasOtherOffsets, hasNews, hasHeldMessages } = copied;
    this.#isCovered = true;
    const { description } = opened;
    if (hasNews && !description.has_wakes) this.#job.news++;
    const hasHeldJobs = options.cursors.some((one) =>
      plan.is === "leave" ? this.#isFailback(description, present) : hasWork(one, description)
    );
    const is = effectOf(plan, description);
    const held = hasHeldMessages ? description.messages_for_later : 0;
    const outcome = { is, held, hasHeldJobs, hasOtherOffsets, remark, missing };
    if (mirrors) {
      const isDue = this.#job.isEnding || present !== null && hasLostMessages(present, description);
      if (checksPolicy && isDue) await checkCopy(options.source, opened.isExact, target, this.#to);
      return outcome;
    }
    // Check again, because messages age during a copy, and a token may not see the bucket.
    const compared = await this.#compare(options.source, outcome, checksPolicy);
    // Without the jobs that hold them up, pending snapshots would delete the restored messages.
    const omitted = hasHeldJobs
      ? await restorePending(opened, options.target, this.#to)
      : undefined;
    return { ...compared, remark: joinRemarks(compared.remark, omitted) };
  }

  #isFailback(description: SourceDescription, present: CapturedStream | null): boolean {
    return this.#job.rules.isLive && present !== null && isCopyOf(description, present);
  }

  /** @param lost the inputs whose results are lost with the target's stream */
  #remarkOnPlan(
    plan: Plan,
    { description, omission }: Opened,
    present: CapturedStream | null,
    lost: readonly string[],
  ): string | undefined {
    if (plan.is === "leave" && (this.#overwrites || this.#isFailback(description, present))) {
      return "it has messages that the source lacks, which stay";
    }
    const omitted = omission ?? (builds(plan) ? omissionOf(description) : undefined);
    return joinRemarks(remarkOn(lost, this.#job.options.renaming.from), omitted);
  }

  /** Returns what a plan would do, and changes nothing in the target. */
  async #dryRun(
    plan: Plan,
    opened: Opened,
    present: CapturedStream | null,
    planRemark: string | undefined,
  ): Promise<Outcome> {
    const { description } = opened;
    const { first_position, tail_position = first_position, messages_for_later } = description;
    const inputs = await this.#prepareInputs(plan, opened, present);
    const remark = joinRemarks(planRemark, inputs.remark);
    const missing = (await this.#jobsFor(plan, description, present)).missing ?? inputs.missing;
    const is = effectOf(plan, description);
    const from = plan.is === "continue" ? plan.from.tail : first_position;
    if (is !== "unchanged") this.#job.options.report.add(0, Math.max(0, tail_position - from));
    const loss = plan.is === "replace" && present ? lossOf(present, description) : undefined;
    return { is, held: plan.is === "leave" ? 0 : messages_for_later, remark, loss, missing };
  }

  /** Reopens the jobs of those inputs that are copied, too. Their results are about to be lost. */
  async #rewindLost(inputs: readonly string[]): Promise<void> {
    const { options: { renaming }, rules: { isLive }, lostInputs } = this.#job;
    for (const input of inputs.filter((name) => renaming.from.includes(name))) {
      lostInputs.add(input);
      // Rewind now, so that an interruption can't lose it. A backup is read group by group, so a
      // restore has to wait for `rewindInputs()`.
      if (isLive && input !== this.#to) await rewind(this.#job, input);
    }
  }

  async #write(plan: Plan, options: StreamCopyOptions, there: CapturedPath): Promise<Copied> {
    const { stream: present } = there;
    const copy = new StreamCopy(options);
    try {
      if (present && plan.is === "leave") return await copy.leave(present);
      if (present && plan.is === "continue") return await copy.extend(present, plan.from, there);
      return await copy.build(there);
    } catch (error) {
      // The target may lack the subscription of a cursor, which the next attempt needs.
      const isMissing = error instanceof Changed && error.cause instanceof CallError &&
        error.cause.status === 404;
      if (isMissing && options.cursors.length > 0) await this.#job.subscriptions.sync();
      throw error;
    }
  }

  /** Compares the finished copy with its source, and adds the remark on that to the outcome. */
  async #compare(source: Opened, outcome: Outcome, checksPolicy: boolean): Promise<Outcome> {
    const { target, report } = this.#job.options;
    // Record the outcome before comparing. If the comparison fails and the visit is retried, the
    // retry has nothing to copy, and would only report "unchanged".
    report.set(this.#to, outcome);
    const compared = await compareCopy(source, source.isExact, target, this.#to, checksPolicy);
    return { ...outcome, remark: joinRemarks(outcome.remark, compared) };
  }

  async #prepareInputs(
    plan: Plan,
    { description }: Opened,
    present: CapturedStream | null,
  ): Promise<Finding> {
    if (description.has_inputs) return { missing: "positions" };
    if (plan.is === "leave" || this.#otherCluster === undefined) return {};
    const inputs = new Inputs(this.#job, this.#otherCluster, description, this.#overwrites);
    const found = await inputs.prepare(
      plan.is === "continue" && !!present && hasSeen(present, description),
    );
    return this.#hasHiddenInputs && !builds(plan) ? { ...found, missing: "inputs" } : found;
  }

  async #lostInputs(): Promise<string[]> {
    const { source, target, renaming, wakes } = this.#job.options;
    if (!this.#overwrites || !renaming.keepsNames || wakes) return [];
    const { description } = (await source.open(this.#listed.name)).stream ?? {};
    return description?.work ? await inputsLostWith(target, this.#to, description) : [];
  }

  /**
   * Leaves the stream's messages as they are. Only restores its cursors for subscriptions that had
   * been deleted and come back from the backup.
   */
  async #keep({ description }: Opened, present: CapturedStream | null): Promise<Outcome> {
    const { subscriptions } = this.#job, all = await subscriptions.cursorsOf(description);
    const cursors = all.filter((cursor) => cursor.exact && present && hasWork(cursor, present));
    const skipped = all.find((cursor) =>
      !cursor.exact && hasWork(cursor, description) && subscriptions.isRecreated(cursor)
    );
    const remark = skipped && present?.revision === description.revision
      ? `the subscription ${
        skipped.subscription.replace(/^\//, "")
      } is newer than the backup, and doesn't get the jobs that were open; ` +
        "to run them, delete it once it is idle, and restore again"
      : undefined;
    if (present === null || cursors.length === 0) return { is: "kept", remark };
    await storeState(this.#job.options.target, this.#to, present, { cursors, shared: true });
    return { is: "kept", hasHeldJobs: true, remark };
  }

  async #optionsFor(
    plan: Plan,
    opened: Opened,
    present: CapturedStream | null,
  ): Promise<StreamCopyOptions & Pick<Finding, "missing">> {
    const { options, rules, cursorDelay } = this.#job;
    // `opened` only has the changes since the last copy. A replacement, or a copy of another
    // original, needs the full state.
    const isPartial = rules.isLive && present !== null && noteOf(present).asOf !== undefined &&
      (plan.is === "replace" || !isCopyOf(present, opened.description));
    const source = isPartial ? this.#opened(await options.source.open(this.#listed.name)) : opened;
    if (source?.description.incarnation !== opened.description.incarnation) {
      throw new Changed("the source has replaced it");
    }
    const { description } = source;
    const { cursors, rewinds, missing } = await this.#jobsFor(plan, description, present);
    return {
      ...options,
      ...rules,
      keepsIds: options.renaming.keepsNames,
      source,
      scheduled: await source.scheduled(),
      cursors,
      missing,
      // Don't delay the cursors when they move back or the stream is replaced. A replaced stream
      // has no older cursors to use meanwhile, so all its jobs would be open.
      delayedCursors: () =>
        rewinds || plan.is === "replace"
          ? undefined
          : cursorDelay.substitute(this.#listed.name, description, cursors),
      name: this.#to,
      onPiece: ({ bytes, lengths }) => {
        options.report.add(lengths.length, bytes.length);
        this.#onProgress();
      },
    };
  }

  /** Returns the cursors for the copy, whether they move back, and whether open jobs are missing. */
  async #jobsFor(
    plan: Plan,
    source: SourceDescription,
    present: CapturedStream | null,
  ): Promise<Pick<Finding, "missing"> & { cursors: TargetCursor[]; rewinds: boolean }> {
    const { options: { wakes, renaming }, rules: { isLive }, subscriptions } = this.#job;
    const isCopy = !builds(plan) && present !== null && isCopyOf(present, source) &&
      !isCopyOf(source, present);
    const { asOf, lacksJobs: lackedJobs = false } = isCopy ? noteOf(present) : {};
    // A backup hides nothing, and a renamed copy has no jobs with any token.
    const mayHide = isLive && renaming.keepsNames;
    const orphans = mayHide ? await subscriptions.orphansOf(source) : [];
    // If the previous copy of this stream came without cursors, the target treats its open jobs as
    // done. Then the cursors have to move back to where they are in the source.
    const rewinds = isCopy && plan.is === "continue" &&
      (asOf === undefined || lackedJobs && orphans.length === 0);
    const cursors = wakes ? [] : await subscriptions.cursorsOf(source, rewinds);
    const setsCursors = rewinds && !wakes &&
      cursors.every((one) => one.exact || !hasWork(one, source));
    const facts = { source, orphans, lackedJobs, setsCursors, wakes };
    return { cursors, rewinds, missing: mayHide ? missingJobs(facts) : undefined };
  }

  async #withoutSource({ cluster, isExact }: SourcePath, there: CapturedPath): Promise<Outcome> {
    const { history, hasReturningStreams, rules: { mirrors } } = this.#job;
    const { name, version } = this.#listed, { stream: present } = there;
    // A stream without a version was named by the operator, so its absence is an error. A stream
    // from a listing was merely deleted after it was listed.
    if (version === undefined && !(mirrors && isExact)) {
      return { is: "failed", why: "the source has no such stream" };
    }
    if (present === null || !isExact || present.has_wakes && !present.progress) {
      return { is: "absent" };
    }
    const progress = progressOf(present);
    // Only delete a stream that was copied from this very cluster. A new, empty cluster at the
    // address of a lost one must not erase the standby.
    if (mirrors && progress?.origin === originOf(cluster, name)) {
      if (await this.#job.mayHaveLost(present)) {
        throw new Conflict("the source lacks it, but was rolled back, so it stays");
      }
      if (isUntouched(present, progress) && !hasOwnSchedule(present)) {
        return await this.#delete(present);
      }
      return staying(
        "it stays although the source has deleted it, because somebody has written to it",
      );
    }
    if (history?.sourceHad(cluster, this.#names, present)) {
      if (!this.#overwrites) {
        throw new Conflict("the source had a copy of it, and has deleted that", "erased");
      }
      this.#checkUnwritten(there);
      return await this.#delete(present);
    }
    if (history?.isReturning(this.#names) || hasReturningStreams) {
      return staying(
        "only the target has it, and it may never have reached the source, so it stays",
      );
    }
    return staying(
      mirrors && progress ? "it stays, because it was copied from another source" : undefined,
    );
  }

  async #delete(present: CapturedStream): Promise<Outcome> {
    const { target, isDry } = this.#job.options;
    if (isDry) return staying("it would be deleted, as in the source");
    await deleteIfUnchanged(target, this.#to, present);
    return { is: "deleted" };
  }
}

/** Whether a plan writes the stream from its start. */
function builds(plan: Plan): boolean {
  return plan.is === "create" || plan.is === "replace";
}

/** Whether a plan gives the target a stream that it has no earlier version of. */
function isFirstCopy(plan: Plan, source: Opened, present: CapturedStream | null): boolean {
  if (!builds(plan)) return false;
  return present === null || progressOf(present)?.origin !== source.origin &&
      sharedLength(source.description, present) === undefined;
}

/** Returns what a plan does to the messages of the target's stream. */
function effectOf(plan: Plan, { tail_offset }: SourceDescription): Outcome["is"] {
  if (plan.is === "replace") return "replaced";
  if (plan.is === "leave") return "unchanged";
  return plan.is === "continue" && plan.from.offset === tail_offset ? "unchanged" : "copied";
}

/**
 * Throws if forks prevent a replacement. Forks need their source's data, and a fork can be in
 * another group than its path.
 */
function checkReplaceable({ stream, is_gone }: CapturedPath): void {
  const refusal = (why: string): CliError =>
    new CliError(`${why}; use another name, or see docs/copy.md#forks`);
  if (is_gone) throw refusal("its path is taken by a deleted stream that still has forks");
  if (stream?.has_forks) throw refusal("it can't be replaced while it has forks");
  if (stream?.is_fork) throw refusal("a fork can't be replaced");
}

function omissionOf({ omitted_fold }: SourceDescription): string | undefined {
  return omitted_fold &&
    `the state of its earlier fold ${omitted_fold}, which includes deleted messages, is left out`;
}

function staying(remark: string | undefined): Outcome {
  return { is: "absent", remark };
}

/** Returns how much of a target stream would be lost by replacing it with the source's. */
function lossOf(present: CapturedStream, source: SourceDescription): Outcome["loss"] {
  const shared = sharedLength(source, present) ??
    (isCopyOf(present, source) ? progressOf(present)?.tail : undefined);
  const bytes = present.tail_position - Math.max(present.first_position, shared ?? 0);
  return { bytes, isAll: shared === undefined };
}
