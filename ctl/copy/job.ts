/**
 * Copies streams from a source into a running cluster, for `ursulactl copy` and `restore`.
 *
 * | file | job |
 * | --- | --- |
 * | `job.ts` | goes through the streams, and repeats what fails |
 * | `stream_copy.ts` | decides what to do with one stream, and does it |
 * | `progress.ts` | what lets a copy go on after an interruption |
 * | `follow.ts` | repeats the job for streams that change |
 * | `server_source.ts`, `backup_source.ts` | the two kinds of `source.ts` |
 * | `target.ts` | the requests that write |
 *
 * @module
 */

import { inParallel } from "../../client/parallel.ts";
import { bucketOf, type StreamDescription } from "../../protocol/mod.ts";
import { CallError } from "../client.ts";
import { messageOf } from "../errors.ts";
import { pause } from "../time.ts";
import type { Renaming } from "./place.ts";
import { isUntouched, originOf, progressOf } from "./progress.ts";
import { isOutage, unless } from "./remote.ts";
import type { Outcome, Report } from "./report.ts";
import {
  Changed,
  Conflict,
  Hopeless,
  type Listed,
  type Source,
  type SourceStream,
} from "./source.ts";
import { type Plan, type Rules, StreamCopy } from "./stream_copy.ts";
import type { Target } from "./target.ts";

/** Each has a few pieces in memory. */
export const STREAMS_AT_A_TIME = 16;
/** Attempts without progress for a stream that changes meanwhile, or for which a server fails. */
const ATTEMPTS_MAX = 5;
const PAUSE_MS = { min: 50, max: 2_000 };

const ONLY_COMPARING: Rules = { overwrites: false, mirrors: false, compares: true, wakes: false };

/** Options of a {@linkcode CopyJob}. */
export interface JobOptions {
  readonly source: Source;
  readonly target: Target;
  readonly renaming: Renaming;
  readonly report: Report;
  /** Whether to only find out what would happen. */
  readonly isDry: boolean;
  /** Whether the source is a server, which can be the target itself. */
  readonly isLive: boolean;
  /** How long a server may be out of reach. */
  readonly patienceMs: number;
}

/** See the top of this file. All methods throw if a server stays out of reach. */
export class CopyJob {
  readonly options: JobOptions;
  /** By their ids in the target. */
  readonly #buckets = new Map<string, Promise<void>>();

  constructor(options: JobOptions) {
    this.options = options;
  }

  /** Copies all streams once. */
  async run(rules: Rules): Promise<void> {
    await this.prepareBuckets();
    await this.#forEach((listed) => this.copy(listed, rules));
  }

  /** Compares the streams that were copied, and writes nothing, since the target may be in use by now. */
  async compare(): Promise<void> {
    const { source, target, renaming, report } = this.options;
    await this.#forEach(async ({ name }) => {
      const to = renaming.targetOf(name), before = report.outcomeOf(to);
      if (before?.why !== undefined) return;
      await this.#reported(name, async () => {
        const [from, { stream: present }] = await both(source.open(name), target.describe(to));
        const { stream } = from;
        if (stream === undefined || before?.is === "absent") return before ?? { is: "absent" };
        const copy = new StreamCopy({ ...from, name, stream }, target, to, ONLY_COMPARING);
        const remark = await copy.compare(present);
        return { is: "absent", ...before, remark: remark ?? before?.remark };
      });
    });
  }

  async #forEach(act: (stream: Listed) => Promise<unknown>): Promise<void> {
    const done = new Set<string>();
    await this.#repeating(async (onProgress) => {
      for await (const batch of this.options.source.batches()) {
        // A list that breaks off begins again.
        const left = batch.filter(({ name }) => !done.has(name));
        await inParallel(left, STREAMS_AT_A_TIME, async (listed) => {
          await act(listed);
          done.add(listed.name);
          onProgress();
        });
      }
    });
  }

  /** Creates the buckets that are copied as a whole, even if they have no streams. */
  async prepareBuckets(): Promise<void> {
    const { source, renaming, isDry } = this.options;
    if (
      isDry || renaming.to.prefix !== "" || renaming.from.bucket === undefined && renaming.to.bucket
    ) return;
    await this.#repeating(async () => {
      for (const id of await source.buckets()) await this.#prepareBucket(`${id}/`, true);
    });
  }

  /** Copies a stream, and adds the outcome to the report. */
  copy({ name, version }: Listed, rules: Rules): Promise<Outcome> {
    return this.#reported(name, async (onProgress) => {
      const { source, target, renaming, report, isDry, isLive } = this.options;
      const to = renaming.targetOf(name);
      const [from, { cluster, stream: present }] = await both(
        source.open(name),
        target.describe(to),
      );
      const { stream } = from;
      if (isLive && from.cluster === cluster && renaming.from.includes(to)) {
        throw new Hopeless(`/${to} is among the streams that are copied; choose another target`);
      }
      if (stream === undefined) {
        if (rules.mirrors && from.isExact) return await this.#deleteCopy(name);
        // It can have been deleted since the list was made.
        return version !== undefined
          ? { is: "absent" }
          : { is: "failed", why: "the source has no such stream" };
      }
      const { expires_at, first_position, tail_offset, messages_for_later } = stream.description;
      if (Date.parse(expires_at ?? "") <= Date.now()) {
        return { is: "absent", remark: `it was left out, because it expired at ${expires_at}` };
      }
      const copy = new StreamCopy({ ...from, name, stream }, target, to, rules);
      const attempt = async (plan: Plan, before: typeof present): Promise<Outcome> => {
        if (plan === "keep") {
          if (!isLive) return { is: "kept" };
          throw new Conflict(
            "the target has it from a recovery or a disk, so it can't be continued",
          );
        }
        const hasAll = before !== null && progressOf(before)?.offset === tail_offset;
        const is = plan === "replace"
          ? "replaced"
          : plan !== "create" && hasAll
          ? "unchanged"
          : "copied";
        if (isDry) {
          const { tail_position = first_position } = stream.description;
          if (is !== "unchanged") report.add(0, tail_position - first_position);
          const loss = plan === "replace" && before !== null
            ? lossOf(before, stream.description)
            : undefined;
          return { is, held: messages_for_later, remark: stream.omission, loss };
        }
        if (plan === "create") await this.#prepareBucket(name, false);
        const copied = await copy.run(plan, before, ({ bytes, lengths }) => {
          report.add(lengths.length, bytes.length);
          onProgress();
        });
        // A message that has stopped waiting meanwhile would be missing from both lists.
        const now = messages_for_later > 0 && rules.compares ? await source.open(name) : from;
        if ((now.stream?.description.messages_for_later ?? 0) < messages_for_later) {
          onProgress();
          throw new Changed("its messages for later keep changing");
        }
        return { is, ...copied };
      };
      try {
        return await attempt(copy.plan(present), present);
      } catch (error) {
        if (!(error instanceof Conflict) || !rules.overwrites) throw error;
        return await attempt("replace", (await target.describe(to)).stream);
      }
    });
  }

  /** Deletes the copy of a stream if the source says that it has none, and nobody else has written to it. */
  deleteIfGone(name: string): Promise<Outcome> {
    return this.#reported(name, () => this.#deleteCopy(name));
  }

  async #deleteCopy(name: string): Promise<Outcome> {
    const { source, target, renaming } = this.options;
    const to = renaming.targetOf(name);
    const { stream: present } = await target.describe(to);
    const progress = present && progressOf(present);
    if (!present || !progress) return { is: "absent" };
    const { cluster, isExact, stream } = await source.open(name);
    if (stream !== undefined || !isExact) return { is: "absent" };
    // An empty cluster at the address of a lost one must not erase the standby.
    if (progress.origin !== originOf(cluster, name)) {
      return { is: "absent", remark: "it stays, because it was copied from another source" };
    }
    if (!isUntouched(present, progress)) {
      return {
        is: "absent",
        remark: "it stays although the source has deleted it, because somebody has written to it",
      };
    }
    await target.delete(to, present, false);
    return { is: "deleted" };
  }

  /** @param name of a stream in the source */
  #prepareBucket(name: string, isWhole: boolean): Promise<void> {
    const { source, target, renaming } = this.options;
    // If all buckets go into one, each stream gets its own settings.
    if (renaming.from.bucket === undefined && renaming.to.bucket !== undefined) {
      return Promise.resolve();
    }
    if (!name.includes("/")) return Promise.resolve();
    const id = bucketOf(renaming.targetOf(name));
    const prepare = async () => {
      try {
        const settings = await source.bucket(bucketOf(name));
        // A token for some streams may not see their bucket.
        if (settings) await target.prepareBucket(id, settings, isWhole).catch(unless(403));
      } catch (error) {
        this.#buckets.delete(id);
        throw error;
      }
    };
    const prepared = this.#buckets.get(id) ?? prepare();
    this.#buckets.set(id, prepared);
    return prepared;
  }

  async #reported(
    name: string,
    work: (onProgress: () => void) => Promise<Outcome>,
  ): Promise<Outcome> {
    const outcome = await this.#repeating(work).catch((error): Outcome => {
      const isForAll = error instanceof Hopeless || error instanceof CallError &&
          (error.status === 401 || error.code === "upgrade_unfinished");
      if (isForAll) throw error;
      return { is: error instanceof Conflict ? "conflict" : "failed", why: messageOf(error) };
    });
    this.options.report.set(this.options.renaming.targetOf(name), outcome);
    return outcome;
  }

  /** Repeats work from its beginning. @throws {OutOfReach} or its last error */
  async #repeating<T>(work: (onProgress: () => void) => Promise<T>): Promise<T> {
    let failures = 0, sinceMs: number | undefined;
    const onProgress = () => {
      failures = 0;
      sinceMs = undefined;
    };
    for (;;) {
      try {
        return await work(onProgress);
      } catch (error) {
        failures++;
        if (isOutage(error)) {
          sinceMs ??= performance.now();
          const why = this.options.report.trouble = messageOf(error);
          if (performance.now() - sinceMs >= this.options.patienceMs) throw new OutOfReach(why);
        } else {
          const mayPass = error instanceof Changed ||
            error instanceof CallError && (error.status >= 500 || error.isTransient);
          if (!mayPass || failures >= ATTEMPTS_MAX) throw error;
        }
        await pause(Math.min(PAUSE_MS.max, PAUSE_MS.min * 2 ** (failures - 1)));
      }
    }
  }
}

/** A server has not responded for too long. */
export class OutOfReach extends Hopeless {}

/** What a stream of the target has that the source doesn't give back. */
function lossOf(present: StreamDescription, source: SourceStream["description"]): Outcome["loss"] {
  const { incarnation, first_position, tail_position } = present;
  // A copy only has the messages of its source up to where somebody else began to write.
  const progress = progressOf(present);
  const sharedUntil = incarnation === source.incarnation
    ? source.tail_position
    : progress?.incarnation === source.incarnation
    ? Math.min(progress.tail, source.tail_position ?? Infinity)
    : undefined;
  const bytes = tail_position - Math.max(first_position, sharedUntil ?? 0);
  return { bytes, isAll: sharedUntil === undefined };
}

/** Like `Promise.all()`, but leaves nothing running after a failure. */
async function both<A, B>(one: Promise<A>, other: Promise<B>): Promise<[A, B]> {
  await Promise.allSettled([one, other]);
  return [await one, await other];
}
