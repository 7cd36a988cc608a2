import type { Bucket, Deletion } from "../../client/mod.ts";
import { ignoreErrors } from "../../client/errors.ts";
import { partialDeletionOf } from "../../client/resources/listing.ts";
import { formatSize } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { long, UNFINISHED } from "../long_command.ts";
import { plural, type Screen } from "../output.ts";
import { shellWord } from "../shell.ts";
import { parseStreamName, whyFailed } from "../streams.ts";
import { flag, type Verb } from "../verb.ts";

/** How many names to show before anything is deleted. */
const NAMES_SHOWN = 5;
/** Used to round the time by which deleted data is erased up to a whole minute. */
const MINUTE_MS = 60_000;
/**
 * Matches a path that names a whole bucket, such as `/users`. `/users/` must not match, because a
 * shell expands `/users/$ID` to that if `ID` is unset.
 */
const BUCKET = /^\/?([^/]+)$/;

export const RM_VERB: Verb = {
  synopsis: "rm <place>",
  description: "delete a stream, all streams below a prefix such as /users/kim/, or a bucket",
  options: [flag("--yes", "perform the deletion; without this, only show what would be deleted")],
  run: long(rm, UNFINISHED),
};

/** Deletes a stream, all streams below a prefix that ends with `/`, or a bucket with its streams. */
async function rm(
  context: Context,
  place: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  const { screen } = context;
  if (BUCKET.test(place.slice(0, -1)) && place.endsWith("/")) {
    const bucket = place.slice(0, -1);
    throw new UsageError(
      `expected a stream or a prefix; for the whole bucket, use ${shellWord(bucket)}`,
    );
  }
  const [, whole] = BUCKET.exec(place) ?? [];
  const { bucket: name, stream: prefix, key } = whole === undefined
    ? parseStreamName(place)
    : { bucket: whole, stream: "", key: whole };
  const isPrefix = key.endsWith("/");
  const ursula = await context.streams();
  // Validate the name: `stream()` throws for one such as `a//b`. Otherwise, the command would
  // delete nothing and look like a success.
  if (whole === undefined) ursula.stream(key.replace(/\/$/, ""));
  const bucket = ursula.bucket(name);
  const which = { prefix, exact: whole === undefined && !isPrefix };

  const looksLikePattern = key.includes("*");
  const checksFirst = !yes || which.exact || looksLikePattern;
  const found = checksFirst ? (await bucket.deleteStreams({ ...which, dryRun: true })).left : [];
  if (found.length === 0 && looksLikePattern) {
    throw new CliError(
      `there is no /${key}, and rm takes no patterns: name a bucket, or a prefix that ends with /`,
    );
  }
  if (found.length === 0 && which.exact && await hasStreams(bucket, `${prefix}/`)) {
    const below = shellWord(`/${key}/`);
    throw new CliError(`there is no stream /${key}; to delete those below it, use ${below}`);
  }
  if (!yes && (found.length > 0 || whole !== undefined)) {
    const bytes = found.reduce((sum, { bytes }) => sum + bytes, 0);
    await screen.result({ place: `/${key}`, deleted: 0, left: found.length, bytes });
    for (const { name } of found.slice(0, NAMES_SHOWN)) await screen.line(`/${name}`);
    if (found.length > NAMES_SHOWN) await screen.line(`… and ${found.length - NAMES_SHOWN} more`);
    const what = `${whole ? "the bucket and its " : ""}${plural(found.length, "stream")}`;
    return await screen.line(
      `${what} would be deleted (${formatSize(bytes)}); to delete, add --yes`,
    );
  }

  /** The number of deleted streams; undefined until the first deletion has been attempted. */
  let count: number | undefined;
  const onProgress = (deleted: number) => {
    count = deleted;
    screen.progress(`${plural(deleted, "stream")} deleted`);
  };
  const deletion = await bucket.deleteStreams({
    ...which,
    dryRun: !yes,
    onProgress,
  })
    .catch(partialDeletionOf)
    .catch((error) => {
      if (count === undefined) throw error;
      const so = `${plural(count, "stream")} deleted, but not all`;
      throw new CliError(`${so}: ${whyFailed(error)}; to continue, run this again`);
    });
  const { deleted, left, erasedWithinMs: ms, oldData, keptForForks: kept = [] } = deletion;
  const [first] = left;
  let unchecked = deletion.forksUnchecked && whyFailed(deletion.forksUnchecked);
  if (whole !== undefined && first === undefined && kept.length === 0) {
    // The server refuses this while forks keep streams of the bucket, so it is a check, too.
    const expected = unchecked === undefined ? [] : ["bucket_not_empty" as const];
    if (await ignoreErrors(expected, bucket.delete()) !== undefined) unchecked = undefined;
  }
  const mayBeKept = kept.length > 0 || unchecked !== undefined;
  // The client's date is missing if only the deletion of the bucket has ruled out forks.
  const erasedBy = ms === undefined ? undefined : new Date(Date.now() + ms);
  await screen.result({
    place: `/${key}`,
    deleted,
    left: left.length,
    kept_for_forks: kept.length > 0 ? kept.map((name) => `/${name}`) : undefined,
    forks_unchecked: unchecked,
    erased_by: mayBeKept ? undefined : erasedBy,
    old_data: oldData,
  });
  await screen.line(`${plural(deleted, "stream")} deleted`);
  await showKept(screen, kept, unchecked);
  if (first !== undefined) {
    const why = first.error
      ? whyFailed(first.error)
      : "it was created meanwhile; run this again if it should be deleted, too";
    throw new CliError(`${plural(left.length, "stream")} left, such as /${first.name}: ${why}`);
  }
  if (deleted === 0 && kept.length === 0) {
    await screen.note("found no stream; unless you have deleted it before, check the name");
  }
  if (!mayBeKept) await screen.line(`nothing is left ${isPrefix ? "below" : "of"} /${key}`);
  else if (whole !== undefined) {
    await screen.note("the bucket stays while forks keep streams of it");
  }
  if (oldData !== undefined) {
    await screen.line("leftover data of the cluster can keep it indefinitely:");
    for (const copy of oldData) await screen.line(copy, "yellow");
  } else if (!mayBeKept || erasedBy === undefined) {
    await screen.line(aboutCopies(erasedBy));
  }
}

/** @param unchecked why it is unknown which streams forks keep */
async function showKept(
  screen: Screen,
  kept: readonly string[],
  unchecked: string | undefined,
): Promise<void> {
  if (unchecked !== undefined) {
    await screen.line(`couldn't check whether forks keep deleted data: ${unchecked}`, "yellow");
  }
  if (kept.length === 0) return;
  await screen.line(`forks keep all bytes of ${plural(kept.length, "deleted stream")}:`);
  for (const name of kept) await screen.line(`/${name}`, "yellow");
  await screen.line("to erase them, delete the forks and their forks, then run this again");
}

async function hasStreams(bucket: Bucket, prefix: string): Promise<boolean> {
  for await (const _stream of bucket.streams({ prefix })) return true;
  return false;
}

/** Says when deleted data leaves disks, cold storage and backups. */
export function aboutCopies(erasedBy: Deletion["erasedBy"]): string {
  const places = "on disks, in cold storage and in automatic backups";
  return erasedBy === undefined
    ? `deleted data stays ${places} indefinitely; to set a deadline, start all nodes with ` +
      "--erase-interval"
    : `the data ${places} will be gone by ` +
      `${new Date(erasedBy.getTime() + MINUTE_MS - 1).toISOString().slice(0, 16)}Z; forks and ` +
      "backups that you have made, or make before then, can keep it, and so can a node that is " +
      "down";
}
