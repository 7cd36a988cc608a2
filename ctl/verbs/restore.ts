import { RESTORE_HOLD_MS, type Transfer } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { repeatAdvice } from "../copy/advice.ts";
import { type BackupChoice, ChosenBackup } from "../copy/source/chosen_backup.ts";
import { CopyJob, withRetries } from "../copy/job.ts";
import { Renaming, StreamSelection } from "../copy/stream_selection.ts";
import { Remote } from "../copy/remote.ts";
import { Report } from "../copy/report.ts";
import { checkRestore } from "../copy/restore_check.ts";
import { choiceAfter } from "../copy/restore_record.ts";
import type { Limits } from "../copy/target/retention.ts";
import { checkSince } from "../options.ts";
import { limitsText } from "../retention_policy.ts";
import { Target } from "../copy/target/target.ts";
import { forgetRestore, storeTransfer, transfersIn } from "../copy/transfers.ts";
import { UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { flag, type Verb } from "../verb.ts";
import { BUCKET_FLAGS } from "./backup.ts";
import { timeText } from "./backups.ts";
import { COPY_FLAGS, type CopyingOptions, newRun, runJob, timesOf } from "./copy.ts";

/**
 * How often a restore renews its record in the cluster, and the hold that keeps its backup from
 * being deleted.
 */
const RENEW_MS = RESTORE_HOLD_MS / 24;
const CONTINUE = "to continue, run this again";

/** Options of {@linkcode restore}. */
export interface RestoreOptions extends BackupChoice, CopyingOptions {
  /** Restores the streams under this name or prefix instead of their original one. */
  readonly as?: string;
  /** What to do if retention would delete restored messages. By default, the command stops. */
  readonly retention?: "keep" | "drop";
  readonly yes?: boolean;
}

export const RESTORE_VERB: Verb = {
  synopsis: "restore <place>",
  description: "restore a stream, a prefix such as /users/kim/, or a bucket from a backup",
  options: [
    flag("--backup <name>", "a name that backup ls shows (default: the newest backup)"),
    flag(
      "--before <time>",
      "point-in-time restore: use the last backup before a time, such as 2030-01-31T14:05:00Z, " +
        "or 1d ago",
    )
      .argParser(checkSince),
    flag(
      "--from <place>",
      "a directory or s3://BUCKET/ROOT with backups (default: those of the cluster)",
    ),
    flag("--as <place>", "restore under another name, such as /users/kim-restored/"),
    flag("--yes", "perform the restore; without this, only show what would be restored"),
    flag(
      "--retention <choice>",
      "if retention would delete restored messages: keep or drop the backup's retention policy",
    ).choices(["keep", "drop"]),
    ...COPY_FLAGS,
    flag("--cold-s3-bucket <name>", "read the backups in this bucket"),
    ...BUCKET_FLAGS,
  ],
  run: restore,
};

/** Copies a stream, a prefix or a bucket from a backup into the running cluster. */
async function restore(
  context: Context,
  text: string,
  options: RestoreOptions,
): Promise<void> {
  const { screen } = context;
  const place = new StreamSelection(text), { bucket } = place;
  const renaming = new Renaming(
    place,
    options.as === undefined ? undefined : new StreamSelection(options.as),
  );
  if (bucket === undefined || renaming.to.bucket === undefined) {
    throw new UsageError(
      "name a bucket, such as /users; a whole cluster comes back with --recover",
    );
  }
  const isDry = options.yes !== true;
  const chosen = new ChosenBackup(context);
  const report = new Report(renaming.to.bucket, options.overwrite);
  let nextStep = repeatAdvice(CONTINUE, report);
  using _command = new LongCommand(context, {
    nextStep: () => isDry ? "nothing was changed" : nextStep,
    cleanUp: () => chosen[Symbol.asyncDispose](),
  });
  // Disposal runs in reverse order. Declaring this after `_command` means that Ctrl-C is still
  // handled while the hold on the backup is released.
  await using _held = chosen;
  const { overwrite = false, wakeWorkers: wakes = false, timeout: patienceMs } = options;
  const urls = (await context.addresses()).map(({ httpUrl }) => httpUrl);
  const target = new Target(new Remote(urls, context.token));
  const ask = <T>(work: () => Promise<T>): Promise<T> =>
    runJob(context, report, () => withRetries({ report, patienceMs }, work));
  const beganMs = overwrite ? await ask(() => timesOf(context, target, renaming.to)) : [];
  const names = { kind: "restore", from: place.text, to: renaming.to.text } as const;
  const { transfers } = await ask(() => target.supported(transfersIn(target.remote, renaming.to)));
  const unfinished = transfers.find(({ kind, from, to }) =>
    kind === names.kind && from === names.from && to === names.to
  );
  const { summary: { id, at }, manifest, store } = await chosen.open(options, async (backups) => {
    const { choice, line } = choiceAfter(unfinished, options, backups);
    if (line !== undefined) await screen.line(line);
    return choice;
  });
  if (options.backup === undefined) {
    nextStep = repeatAdvice(`${CONTINUE} with --backup ${id}`, report);
  }
  await screen.line(`backup ${id}, as of ${timeText(at)}`);
  const { run = newRun(), before = options.before } = unfinished?.source === id ? unfinished : {};
  const record = { ...names, source: id, run, before };

  using source = await store.streams(manifest, place, bucket);
  const job = new CopyJob({
    ...{ source, target, renaming, report, isDry, patienceMs, wakes, run },
    mode: { is: "restore", dropsRetention: options.retention === "drop" },
  });
  job.beganMs = beganMs;
  await runJob(context, report, () => checkRestore(job, overwrite, options.retention === "keep"));
  const limitsBefore = await ask(() => target.bucketOf(renaming.to.text));
  const remember = async (): Promise<void> => {
    if (isDry) return;
    await storeTransfer(target.remote, record);
    await chosen.changeLongHold("POST", record);
  };
  await ask(remember);
  // Releases the hold that keeps the backup from being deleted. Errors are ignored, because the
  // hold expires anyway.
  const release = (held: Transfer): Promise<void> =>
    chosen.changeLongHold("DELETE", held).catch(() => {});
  if (!isDry && unfinished !== undefined && unfinished.run !== run) await release(unfinished);
  const renewal = setInterval(() => remember().catch(() => {}), RENEW_MS);
  await runJob(context, report, () => job.run(overwrite)).finally(() => clearInterval(renewal));
  const fields = { backup: id, at, read_bytes: source.usage.bytes };
  await report.print(screen, {
    isDry,
    wakes,
    keepsIds: renaming.keepsNames,
    verb: "restored",
    fields,
  });
  if (options.retention !== undefined) {
    const { bucket = "" } = renaming.to;
    const limits = report.policies.get(bucket) ?? limitsBefore;
    await screen.line(retentionLine(options.retention, bucket, limits));
  }
  if (isDry) {
    const which = options.backup === undefined ? `--backup ${id} ` : "";
    await screen.line(`nothing was changed; to restore, add ${which}--yes`);
  }
  report.check("restored", isDry);
  if (!options.acceptMissingJobs) report.checkJobs();
  nextStep = "the restore has already ended";
  if (isDry) return;
  await release(record);
  await withRetries(job.options, () => forgetRestore(target.remote, record));
}

/** Says which retention applies to the restored streams. @param limits those of their bucket */
function retentionLine(choice: "keep" | "drop", bucket: string, limits: Limits): string {
  const own = choice === "keep"
    ? "the limits that they had in the backup"
    : "only their exemptions";
  return `restored streams keep ${own}; otherwise the policy of /${bucket} applies, which keeps ` +
    `the newest messages ${limitsText(limits)}`;
}
