import type { Context } from "../context.ts";
import { type BackupChoice, ChosenBackup } from "../copy/chosen_backup.ts";
import { CopyJob } from "../copy/job.ts";
import { Place, Renaming } from "../copy/place.ts";
import { Remote } from "../copy/remote.ts";
import { Report } from "../copy/report.ts";
import { Target } from "../copy/target.ts";
import { CliError, UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { timeText } from "./backups.ts";
import { type CopyingOptions, rulesOf, runJob } from "./copy.ts";

/** Options of {@linkcode restore}. */
export interface RestoreOptions extends BackupChoice, CopyingOptions {
  /** Another name for the streams. */
  readonly as?: string;
  readonly yes?: boolean;
}

/** Copies a stream, a prefix or a bucket from a backup into the running cluster. */
export async function restore(
  context: Context,
  text: string,
  options: RestoreOptions,
): Promise<void> {
  const { screen } = context;
  const place = new Place(text), { bucket } = place;
  const renaming = new Renaming(
    place,
    options.as === undefined ? undefined : new Place(options.as),
  );
  if (bucket === undefined || renaming.to.bucket === undefined) {
    throw new UsageError(
      "name a bucket, such as /users; a whole cluster comes back with --recover",
    );
  }
  const isDry = options.yes !== true;
  const chosen = new ChosenBackup(context);
  let nextStep = "to continue, run this again";
  using _command = new LongCommand(context, {
    nextStep: () => isDry ? "nothing was changed" : nextStep,
    cleanUp: () => chosen[Symbol.asyncDispose](),
  });
  // Letting go of the backup takes a request, during which the command can still be interrupted.
  await using _held = chosen;
  const { summary: { id, at }, manifest, store } = await chosen.open(options);
  if (options.backup === undefined) nextStep += ` with --backup ${id}`;
  await screen.line(`backup ${id}, as of ${timeText(at)}`);
  using source = await store.streams(manifest, place, bucket);
  const urls = (await context.addresses()).map(({ httpUrl }) => httpUrl);
  const target = new Target(new Remote(urls, context.token));
  const report = new Report();
  const job = new CopyJob({
    source,
    target,
    renaming,
    report,
    isDry,
    isLive: false,
    patienceMs: options.timeout,
  });
  await runJob(context, job, () => job.run(rulesOf(options)));
  if (report.streams === 0 && (await source.buckets()).length === 0) {
    const below = place.isStream ? `; for the streams below it, use ${place}/` : "";
    throw new CliError(
      `this backup has nothing of ${place}; choose one from before the deletion with --before or --backup${below}`,
    );
  }
  const fields = { backup: id, at, read_bytes: source.usage.bytes };
  await report.print(screen, { verb: "restored", isDry, wakes: rulesOf(options).wakes, fields });
  if (isDry) {
    const which = options.backup === undefined ? `--backup ${id} ` : "";
    await screen.line(`nothing was changed; to restore, add ${which}--yes`);
  }
  report.check("restored", isDry);
  nextStep = "the restore has already ended";
}
