import { CliError } from "../errors.ts";
import { plural } from "../output.ts";
import { shellWord } from "../shell.ts";
import type { CopyJob } from "./job.ts";
import { noteOf } from "./target/progress.ts";
import { deletingLimit, isTrimmedBy, type Limits } from "./target/retention.ts";

/**
 * Validates a restore against the backup before anything is written.
 *
 * @param mayDelete whether the operator accepts that retention deletes restored messages
 * @throws {CliError} if the backup has nothing to restore, or retention or a fold would delete some of it
 */
export async function checkRestore(
  job: CopyJob,
  overwrites: boolean,
  mayDelete: boolean,
): Promise<void> {
  const { source, target, renaming, run } = job.options, { from, to } = renaming;
  const { retention } = job.rules;
  const bucket = await job.retrying(() => target.bucketOf(to.text));
  const affected = new Set<string>(), ofBucket = new Set<keyof Limits>();
  let isEmpty = (await job.retrying(() => source.buckets())).length === 0, isOwn = false;
  let hasFold = false;
  await job.forEach(async ({ name }) => {
    isEmpty = false;
    const { stream } = await source.open(name);
    if (mayDelete || !stream || stream.description.has_wakes) return;
    const isTrimmed = await isTrimmedBy(stream, bucket, retention);
    if (!isTrimmed && await deletingLimit(stream, bucket, retention) === undefined) return;
    const { stream: present } = await target.describe(renaming.targetOf(name));
    if (present?.tail_position && (!overwrites || noteOf(present).run === run)) return;
    affected.add(`/${renaming.targetOf(name)}`);
    const limit = await deletingLimit(stream, bucket, "drop");
    if (limit !== undefined) ofBucket.add(limit);
    hasFold ||= isTrimmed;
    if (await deletingLimit(stream, {}, retention) !== undefined) isOwn = true;
  });
  if (isEmpty) {
    const below = from.isStream ? `; for the streams below it, use ${shellWord(`${from}/`)}` : "";
    throw new CliError(
      `this backup has nothing of ${from}; choose one from before the deletion with --before or --backup${below}`,
    );
  }
  if (affected.size === 0) return;
  const flags = Array.from(ofBucket, (limit) => `--${limit.replace("_", "-")} 0`).join(" ");
  const steps = [
    ...flags ? [`run "ursulactl retain ${shellWord(`/${to.bucket}`)} ${flags}"`] : [],
    ...hasFold ? ["replace the bucket's fold with one without trim"] : [],
    ...isOwn ? ["add --retention drop"] : [],
  ];
  throw new CliError(
    `nothing was changed, because ${
      hasFold ? "a fold" : "retention"
    } would at once delete restored messages of ` +
      `${plural(affected.size, "stream")}, such as ${[...affected].sort()[0]}; to keep them, ` +
      `${steps.join(" and ")}; to restore the others, add --retention keep`,
  );
}
