import { bucketOf, formatSize } from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import { plural, type Screen } from "../output.ts";
import { limitsText } from "../retention_policy.ts";
import { shellWord } from "../shell.ts";
import { repeatAdvice } from "./advice.ts";
import { type Missing, missingText } from "./missing_jobs.ts";
import type { Limits } from "./target/retention.ts";
import type { ConflictKind } from "./source/source.ts";

/** How many stream names a dry run prints. Streams with problems are always printed. */
const NAMES_SHOWN = 5;

/** What the operator should know about a stream. */
export interface Finding {
  readonly remark?: string | undefined;
  readonly missing?: Missing | undefined;
}

/** The result of copying one stream. */
export interface Outcome extends Finding {
  /**
   * What happened. `kept` means that the target still has the original stream, and `absent` that
   * there was nothing to copy.
   */
  readonly is:
    | "copied"
    | "replaced"
    | "unchanged"
    | "kept"
    | "deleted"
    | "absent"
    | "conflict"
    | "failed";
  /** The reason for a conflict or a failure. */
  readonly why?: string;
  readonly kind?: ConflictKind;
  readonly hasOtherOffsets?: boolean;
  /** The number of scheduled messages that are held. */
  readonly held?: number;
  readonly hasHeldJobs?: boolean;
  /**
   * How many bytes the target would lose if its stream were replaced. `isAll` is true if that is
   * the whole stream, and not just the messages that the source lacks.
   */
  readonly loss?: { readonly bytes: number; readonly isAll: boolean } | undefined;
}

/**
 * The result of copying a subscription. `kept` means that the target already has the subscription
 * and is using it.
 */
export interface SubscriptionOutcome {
  readonly is: "held" | "kept" | "omitted" | "failed";
  readonly why?: string | undefined;
}

/**
 * The advice that is printed for each kind of conflict. It has to be careful, because the target
 * can be a standby with the only good data.
 */
export const ADVICE: Readonly<Record<ConflictKind, string | undefined>> = {
  other:
    "choose other names; --overwrite would delete all messages that only the target has, in every " +
    "selected stream, so only use it on single streams that you have checked",
  diverged: "the target may have the only copy of some messages, so see docs/copy.md#conflicts",
  written: "do not run this again, unless you want to discard the new writes to these streams",
  deleted: undefined,
  erased:
    "unless you need their messages, delete the streams in the target that the source has deleted, with ursulactl rm",
  policy:
    "keep the source, and copy to another bucket, or first change this bucket's retention (ursulactl retain) or fold",
};

/** Options that determine the text of a report. */
export interface Wording {
  readonly verb: "copied" | "restored";
  /** Whether this was a dry run. */
  readonly isDry: boolean;
  /** Whether the target's workers receive the copied messages as new (`--wake-workers`). */
  readonly wakes: boolean;
  readonly keepsIds: boolean;
  /** Extra fields for the JSON output. */
  readonly fields?: object;
}

/** Collects what a job does, and prints it. */
export class Report {
  messages = 0;
  bytes = 0;
  deleted = 0;
  /** Incremented for each stream that is added to the target or replaced there. */
  created = 0;
  /** The outcome of each subscription, by `bucket/id`. */
  readonly subscriptions: Map<string, SubscriptionOutcome> = new Map();
  /** Descriptions of data that the source doesn't expose, and that was therefore not copied. */
  readonly omissions: Set<string> = new Set();
  /** The new retention of each target bucket that has got it from the source. */
  readonly policies: Map<string, Limits> = new Map();
  /** The error that currently blocks progress, if any. */
  trouble: string | undefined;
  /** Whether the command has `--overwrite`. */
  readonly overwrites: boolean;
  /** Whether the command has said that apps can switch to the target. */
  mayHaveSwitched = false;
  /** The outcome of each stream, by its name in the target. */
  readonly #outcomes = new Map<string, Outcome>();
  readonly #bucket: string | undefined;

  /** @param bucket the target bucket; undefined if there can be several */
  constructor(bucket: string | undefined, overwrites = false) {
    this.#bucket = bucket;
    this.overwrites = overwrites;
  }

  /** Number of streams so far. */
  get streams(): number {
    return this.#outcomes.size;
  }

  /** How far the job is, in one line. */
  get progress(): string {
    const amount = `${plural(this.messages, "message")}, ${formatSize(this.bytes)}`;
    const trouble = this.trouble === undefined ? "" : `; waiting for ${this.trouble}`;
    return `${plural(this.streams, "stream")}, ${amount}${trouble}`;
  }

  /** Counts messages that the target has stored. */
  add(messages: number, bytes: number): void {
    this.messages += messages;
    this.bytes += bytes;
    this.trouble = undefined;
  }

  set(name: string, outcome: Outcome): void {
    this.trouble = undefined;
    if (outcome.is === "deleted") this.deleted++;
    // Forget deleted streams, or a standby that runs for months would leak memory.
    if (outcome.is === "deleted" || outcome.is === "absent" && outcome.remark === undefined) {
      return void this.#outcomes.delete(name);
    }
    const { is: before } = this.#outcomes.get(name) ?? {};
    if (before === undefined && outcome.why === undefined || outcome.is === "replaced") {
      this.created++;
    }
    const wasCopiedEarlier = outcome.is === "unchanged" &&
      (before === "copied" || before === "replaced");
    this.#outcomes.set(name, wasCopiedEarlier ? { ...outcome, is: before } : outcome);
  }

  outcomeOf(name: string): Outcome | undefined {
    return this.#outcomes.get(name);
  }

  /** Names of the streams with one of these outcomes. */
  named(...kinds: readonly Outcome["is"][]): string[] {
    return this.#where(({ is }) => kinds.includes(is));
  }

  /** Names of the streams whose copies lack something that jobs need, by what that is. */
  get missing(): Map<Missing, string[]> {
    const kinds = new Set(
      this.#outcomes.values().flatMap(({ missing }) => missing ? [missing] : []),
    );
    return new Map(
      [...kinds].sort().map((kind) => [kind, this.#where(({ missing }) => missing === kind)]),
    );
  }

  async print(screen: Screen, { verb, isDry, wakes, keepsIds, fields }: Wording): Promise<void> {
    const written = this.named("copied", "replaced"), replaced = this.named("replaced");
    const [unchanged, kept] = [this.named("unchanged").length, this.named("kept").length];
    const otherOffsets = this.#where(({ hasOtherOffsets }) => hasOtherOffsets);
    const held = [...this.#outcomes.values()].reduce((sum, { held = 0 }) => sum + held, 0);
    const texts = (names: readonly string[], field: "why" | "remark") =>
      names.map((name) => ({ stream: name, message: this.#outcomes.get(name.slice(1))?.[field] }));
    const remarks = texts(this.#where(({ remark }) => remark !== undefined), "remark");
    const [conflicts, failures] = [
      texts(this.named("conflict"), "why"),
      texts(this.named("failed"), "why"),
    ];
    const { messages, bytes, deleted } = this;
    const subscriptions = Array.from(
      this.subscriptions,
      ([id, { is, why }]) => ({ subscription: id.replace(/^\//, ""), result: is, message: why }),
    );
    await screen.result({
      ...fields,
      dry_run: isDry || undefined,
      streams: written.length,
      messages: isDry ? undefined : messages,
      bytes,
      unchanged,
      kept,
      deleted,
      held,
      held_streams: this.#where(({ hasHeldJobs }) => hasHeldJobs).length,
      subscriptions,
      omitted: [...this.omissions],
      ...this.missing.size > 0 && { missing: Object.fromEntries(this.missing) },
      replaced,
      offsets_changed: isDry ? undefined : otherOffsets,
      ...this.policies.size > 0 && { retention: Object.fromEntries(this.policies) },
      remarks,
      conflicts,
      failures,
    });
    const line = async (count: number, text: string) => count > 0 && await screen.line(text);
    for (const name of isDry ? written.slice(0, NAMES_SHOWN) : []) await screen.line(name);
    if (isDry) {
      await line(written.length - NAMES_SHOWN, `… and ${written.length - NAMES_SHOWN} more`);
    }
    for (const name of replaced) {
      const loss = lossText(this.#outcomes.get(name.slice(1))?.loss);
      await screen.line(`${name}: ${isDry ? "would be" : "was"} replaced${loss}`);
    }
    for (const [bucket, limits] of this.policies) {
      const keeps = isDry ? "would keep" : "now keeps";
      await screen.line(
        `/${bucket} ${keeps} its newest messages ${limitsText(limits)}, as in the source`,
      );
    }
    for (const { stream, message } of [...remarks, ...conflicts, ...failures]) {
      await screen.line(`${stream}: ${message}`);
    }
    for (const { subscription, result, message } of subscriptions) {
      const text = {
        held: `${isDry ? "would be " : ""}${verb}`,
        kept: message,
        omitted: `left out, because ${message}`,
        failed: message,
      }[result];
      if (text !== undefined) await screen.line(`subscription ${subscription}: ${text}`);
    }
    for (const what of this.omissions) await screen.line(`left out: ${what}`);
    const areAllOther = otherOffsets.length > 1 &&
      otherOffsets.length === written.length + unchanged;
    for (const name of areAllOther ? [] : otherOffsets) {
      await screen.line(`${name}: its offsets have changed`);
    }
    const size = isDry
      ? bytes > 0 ? ` (${formatSize(bytes)})` : ""
      : ` (${plural(messages, "message")}, ${formatSize(bytes)})`;
    await screen.line(
      `${plural(written.length, "stream")} ${isDry ? "would be " : ""}${verb}${size}`,
    );
    await line(unchanged, `${plural(unchanged, "stream")} ${verb} earlier`);
    await line(deleted, `${plural(deleted, "stream")} deleted, as in the source`);
    await line(
      kept,
      `${plural(kept, "stream")} still there and left alone; to roll back to the backup, which ` +
        "deletes their newer messages, add --overwrite",
    );
    const lacksCursors = this.omissions.size > 0 || !keepsIds;
    if (!wakes && written.length > 0 && lacksCursors) {
      await screen.note(
        "workers don't get these messages, even those that they hadn't processed yet; " +
          "with --wake-workers, they get all of them",
      );
    } else if (wakes && unchanged > 0 && !this.mayHaveSwitched) {
      await screen.note(
        `--wake-workers has no effect on streams that were ${verb} earlier; ` +
          "delete those whose jobs should run, unless they have newer messages, and run this again " +
          "without --overwrite",
      );
    }
    const offsets = areAllOther
      ? "; all offsets have changed"
      : otherOffsets.length === 0
      ? ", at the same offsets"
      : "";
    const which = conflicts.length + failures.length + remarks.length > 0
      ? "compared the others"
      : "compared";
    const compared = isDry ? 0 : written.length + unchanged;
    await line(compared, `${which}: all these messages are in the target${offsets}`);
    const holds = this.#holdsText(held, isDry);
    if (holds !== undefined) await screen.line(holds);
  }

  #holdsText(messages: number, isDry: boolean): string | undefined {
    const subscriptions = this.#subscriptionsThatAre("held");
    const streams = this.#where(({ hasHeldJobs }) => hasHeldJobs).length;
    const held = [
      ...subscriptions > 0 ? [plural(subscriptions, "subscription")] : [],
      ...streams > 0 ? [`the jobs of ${plural(streams, "stream")}`] : [],
      ...messages > 0 ? [plural(messages, "scheduled message")] : [],
    ];
    if (held.length === 0) return undefined;
    const paths = this.#where(({ held = 0, hasHeldJobs }) => held > 0 || hasHeldJobs);
    const buckets = new Set(subscriptions > 0 ? [] : paths.map((path) => bucketOf(path.slice(1))));
    const bucket = this.#bucket ?? (buckets.size === 1 ? `${[...buckets]}` : undefined);
    const resume = `ursulactl subscriptions resume${
      bucket ? ` --bucket ${shellWord(bucket)}` : ""
    }`;
    const until = this.isComplete
      ? "until you run"
      : "until this command has succeeded, and you run";
    return `${held.join(" and ")} ${isDry ? "would be " : ""}held ${until}: ${resume}`;
  }

  #subscriptionsThatAre(is: SubscriptionOutcome["is"]): number {
    return [...this.subscriptions.values()].filter((outcome) => outcome.is === is).length;
  }

  /** Whether all streams and subscriptions in the target match those in the source. */
  get isComplete(): boolean {
    return this.named("conflict", "failed").length + this.#subscriptionsThatAre("failed") === 0;
  }

  /**
   * @param isPair whether the two sides have been a primary and its standby
   * @throws {CliError} unless the report is complete
   */
  check(verb: Wording["verb"], isDry: boolean, isPair: boolean = false): void {
    if (this.isComplete) return;
    const streams = this.named("conflict", "failed").length;
    const subscriptions = this.#subscriptionsThatAre("failed");
    const kinds = new Set(this.#outcomes.values().flatMap(({ kind }) => kind ? [kind] : []));
    // The advice for `other` is `--overwrite`, which would also replace diverged streams. If there
    // can be such streams, give the advice for `diverged` instead.
    if ((isPair || kinds.has("diverged")) && kinds.delete("other")) kinds.add("diverged");
    // After a switch, the target differs because it is in use, and no advice for conflicts is safe.
    if (this.mayHaveSwitched) kinds.clear();
    const advice = [...kinds].sort().flatMap((kind) => ADVICE[kind] ?? []);
    const hasFailures = this.named("failed").length + subscriptions > 0;
    if (this.mayHaveSwitched || (hasFailures && !kinds.has("written"))) {
      advice.push(repeatAdvice("once the cause is gone, run this again", this));
    }
    const what = [
      ...streams > 0 ? [plural(streams, "stream")] : [],
      ...subscriptions > 0 ? [plural(subscriptions, "subscription")] : [],
    ].join(" and ");
    throw new CliError([`${what} ${isDry ? "would not be" : "not"} ${verb}`, ...advice].join("; "));
  }

  /** @throws {CliError} if jobs could be lost or repeated because of a token */
  checkJobs(): void {
    const { missing } = this;
    if (missing.size === 0) return;
    const repair = missing.has("earlier_jobs")
      ? "see docs/copy.md#missing-jobs"
      : repeatAdvice("run this again with stronger tokens (docs/copy.md#tokens)", this);
    const problems = Array.from(missing, ([kind, names]) => missingText(kind, names));
    throw new CliError(
      [...problems, repair, "to accept this, add --accept-missing-jobs"].join("; "),
    );
  }

  #where(test: (outcome: Outcome) => boolean | undefined): string[] {
    return [...this.#outcomes].filter(([, outcome]) => test(outcome)).map(([name]) => `/${name}`)
      .sort();
  }
}

function lossText(loss: Outcome["loss"]): string {
  if (loss === undefined || loss.bytes <= 0) return "";
  return `, and lose ${loss.isAll ? "all its" : "its newer"} messages (${formatSize(loss.bytes)})`;
}

/** Adds a remark about a stream to the earlier remarks, unless they already include it. */
export function joinRemarks(
  earlier: string | undefined,
  next: string | undefined,
): string | undefined {
  if (!next || earlier?.includes(next)) return earlier;
  return earlier ? `${earlier}; ${next}` : next;
}
