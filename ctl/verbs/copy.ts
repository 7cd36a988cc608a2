import { Argument, type Option } from "commander";
import { decodeText } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { repeatAdvice } from "../copy/advice.ts";
import { ChangeFeed } from "../copy/source/changes.ts";
import { ContinuousCopy } from "../copy/continuous_copy.ts";
import { CopyHistory } from "../copy/history.ts";
import { CopyJob, ServerUnreachable } from "../copy/job.ts";
import {
  parsePlaceUrl,
  Renaming,
  selectionIn,
  type SelectionUrl,
  StreamSelection,
} from "../copy/stream_selection.ts";
import { Remote } from "../copy/remote.ts";
import { Report } from "../copy/report.ts";
import { ServerSource } from "../copy/source/server_source.ts";
import type { Listed } from "../copy/source/source.ts";
import { Target } from "../copy/target/target.ts";
import { transfersIn } from "../copy/transfers.ts";
import { CliError, messageOf, UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { DRY_RUN, flag, progressTimeout, type Verb } from "../verb.ts";

/** How often the progress is updated. `--json` prints the lag every `TICKS_PER_LAG` updates. */
const TICK_MS = 250;
const TICKS_PER_LAG = 20;
/** The retry timeout with `--follow`. It is short, because the next round retries anyway. */
const FOLLOW_PATIENCE_MS = 5_000;
const CONTINUE = "run this again to continue";

/** Options that `copy` and `restore` share. */
export interface CopyingOptions {
  readonly overwrite?: boolean;
  readonly wakeWorkers?: boolean;
  readonly acceptMissingJobs?: boolean;
  /** Timeout without progress, in ms. */
  readonly timeout: number;
}

/** Options of {@linkcode copy}. */
export interface CopyOptions extends CopyingOptions {
  readonly fromToken?: string;
  /** Path of a file with the names of streams; `-` for standard input. */
  readonly names?: string;
  readonly follow?: boolean;
  readonly dryRun?: boolean;
}

/** The flags of {@linkcode CopyingOptions}. */
export const COPY_FLAGS: readonly Option[] = [
  flag(
    "--overwrite",
    "replace conflicting streams in the target, unless they are being written to",
  ),
  flag("--wake-workers", "let subscriptions process the messages as new ones"),
  flag(
    "--accept-missing-jobs",
    "succeed even if a token can't access open jobs, or the inputs of an output",
  ),
  progressTimeout(60),
];

export const COPY_VERB: Verb = {
  synopsis: "copy",
  description: "copy streams from another Ursula, or from any Durable Streams server",
  options: [
    new Argument(
      "<from>",
      "URL of a server, a bucket, a prefix or a stream; or a path in this cluster",
    ),
    new Argument(
      "<to>",
      "the target, in the same form; without a path, or with /, streams keep their names",
    ),
    flag("--names <file>", "the streams below <from>, one on each line; - reads standard input"),
    flag("--from-token <token>", "bearer token for the source (env: URSULA_FROM_TOKEN)"),
    flag("-f, --follow", "replicate asynchronously to a standby until you press Ctrl-C"),
    ...COPY_FLAGS,
    DRY_RUN,
  ],
  run: copy,
};

/** Copies streams from any Durable Streams server into a cluster. */
async function copy(
  context: Context,
  from: string,
  to: string,
  options: CopyOptions,
): Promise<void> {
  const { screen } = context;
  const [fromUrl, toUrl] = [parsePlaceUrl(from), parsePlaceUrl(to)];
  if (fromUrl !== undefined && toUrl !== undefined && context.namesNodes) {
    throw new UsageError(
      "with --url or --config, give the side that is this cluster as a path, such as /users",
    );
  }
  const ownUrls = fromUrl && toUrl ? [] : (await context.addresses()).map(({ httpUrl }) => httpUrl);
  // Never send the target's token to another server.
  const fromToken = context.tokenIn(options.fromToken, "URSULA_FROM_TOKEN") ??
    (fromUrl === undefined ? context.token : undefined);
  const remote = new Remote(fromUrl ? [fromUrl.server] : ownUrls, fromToken, "URSULA_FROM_TOKEN");
  const given = fromUrl ? selectionIn(fromUrl) : new StreamSelection(from);
  const lines = options.names === undefined ? undefined : await readNames(context, options.names);
  const place = lines === undefined
    ? given
    : new StreamSelection((fromUrl?.path ?? from).replace(/\/?$/, "/"));
  const there = toUrl ? selectionIn(toUrl) : new StreamSelection(to);
  const renaming = new Renaming(place, there.text === "" ? undefined : there);
  const report = new Report(renaming.to.bucket, options.overwrite);
  const source = new ServerSource({
    remote,
    place,
    names: lines?.map((line) => place.text + line),
    pathsOf: pathsLike(from, fromUrl, place),
    omit: (what) => report.omissions.add(what),
  });
  const target = new Target(new Remote(toUrl ? [toUrl.server] : ownUrls, context.token));
  const isDry = options.dryRun === true;
  const { overwrite = false, wakeWorkers: wakes = false, timeout } = options;
  const follows = options.follow === true && !isDry;
  const parts = {
    ...{ source, target, renaming, report, isDry, wakes, run: newRun() },
    mode: { is: "migration", follows } as const,
    wouldFollow: isDry && options.follow,
  };
  using command = new LongCommand(context, {
    nextStep: () => repeatAdvice(CONTINUE, report),
    stopping: follows ? "copying the last changes" : undefined,
  });
  const job = new CopyJob({
    ...parts,
    patienceMs: Math.min(follows ? FOLLOW_PATIENCE_MS : Infinity, timeout),
  });
  if (follows) await follow(context, job, source, options, command);
  const compare = (): Promise<void> => new CopyJob({ ...parts, patienceMs: timeout }).compare();
  await runJob(
    context,
    report,
    follows ? compare : () => copyOnce(context, job, source, overwrite),
  );
  await report.print(screen, { ...parts, keepsIds: renaming.keepsNames, verb: "copied" });
  if (report.streams + report.deleted === 0) {
    await screen.note(`the source has no streams in ${place}`);
  }
  report.check("copied", isDry, job.hasReturningStreams || job.rules.isPair);
  if (!options.acceptMissingJobs) report.checkJobs();
}

/** Returns a new id for one copy or restore, which is stored in the streams that it creates. */
export function newRun(): string {
  return crypto.randomUUID().slice(0, 8);
}

/**
 * Returns when the command began, on the clock of each group of the target. `--overwrite` doesn't
 * replace streams that were written later.
 */
export async function timesOf(
  { startedMs }: Context,
  target: Target,
  place: StreamSelection,
): Promise<readonly number[]> {
  const elapsedMs = Math.floor(performance.now() - startedMs);
  const { times } = await target.supported(new ChangeFeed(target.remote, place).next());
  return times.map((ms) => ms - elapsedMs);
}

/**
 * Loads both sides' records of earlier copies, which determine whether this is a migration, a
 * standby or a failback. Runs before the first stream is copied.
 */
async function begin(
  context: Context,
  job: CopyJob,
  source: ServerSource,
  overwrites: boolean,
): Promise<void> {
  const { target, renaming } = job.options;
  await job.retrying(async () => {
    if (overwrites && job.beganMs.length === 0) {
      job.beganMs = await timesOf(context, target, renaming.to);
    }
    const known = await target.supported(transfersIn(target.remote, renaming.to));
    const history = new CopyHistory(target.remote, renaming, known, await source.transfers());
    job.adopt(history);
    if (source.isNamed) return;
    if (job.rules.demotes) await job.subscriptions.demote();
    if (job.rules.mirrors) await history.store(true);
  });
}

async function copyOnce(
  context: Context,
  job: CopyJob,
  source: ServerSource,
  overwrites: boolean,
): Promise<void> {
  await begin(context, job, source, overwrites);
  const { history, rules, options: { report, renaming, isDry } } = job;
  // Don't record copies of folders: a record outlives its streams, and a folder's name can be
  // personal data.
  const isRecorded = renaming.keepsNames && !isDry && !source.isNamed && renaming.to.prefix === "";
  const before = isRecorded || rules.isPair
    ? await job.retrying(() => source.changes())
    : undefined;
  if (before !== undefined) history?.observe(before);
  await job.run(overwrites);
  if (!source.isNamed && (job.hasReturningStreams || rules.visitsTarget)) {
    const unlessDone = async (stream: Listed): Promise<unknown> =>
      report.outcomeOf(renaming.targetOf(stream.name)) ?? await job.copy(stream, overwrites);
    await job.forEach(unlessDone, () => job.targetBatches());
  }
  if (!isRecorded || before === undefined || history === undefined || report.created === 0) return;
  history.advance(before);
  await job.retrying(() => history.store());
}

/** Shows the progress of a job while it works. */
export async function runJob<T>(
  { screen }: Context,
  report: Report,
  work: () => Promise<T>,
): Promise<T> {
  const timer = setInterval(() => screen.progress(report.progress), TICK_MS);
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof ServerUnreachable)) throw error;
    throw new CliError(`${error.message}; ${repeatAdvice(CONTINUE, report)}`);
  } finally {
    clearInterval(timer);
  }
}

async function follow(
  context: Context,
  job: CopyJob,
  source: ServerSource,
  { overwrite: overwrites = false, acceptMissingJobs }: CopyOptions,
  command: LongCommand,
): Promise<void> {
  const { screen } = context;
  const follower = new ContinuousCopy(
    job,
    source,
    screen,
    () => begin(context, job, source, overwrites),
  );
  const { report } = job.options;
  let ticks = 0;
  const timer = setInterval(() => {
    screen.progress(`${follower.status}; ${report.progress}`);
    if (++ticks % TICKS_PER_LAG !== 0) return;
    const { streams, messages, bytes, trouble } = report;
    // Keep copying even if standard output is closed.
    screen.result({ ...follower.lag, streams, messages, bytes, trouble }).catch(() => {});
  }, TICK_MS);
  try {
    await follower.run(overwrites, () => command.isInterrupted);
    if (report.isComplete && !source.isNamed) {
      await job.retrying(async () => await job.history?.store(false));
    }
  } catch (error) {
    if (!command.isInterrupted) throw error;
    throw new CliError(`the copy is not complete (${follower.status}): ${messageOf(error)}`);
  } finally {
    clearInterval(timer);
  }
  for (const what of report.omissions) {
    await screen.note(`before you switch: this leaves out ${what}`);
  }
  report.mayHaveSwitched = report.isComplete && (acceptMissingJobs || report.missing.size === 0);
  const verdict = report.mayHaveSwitched
    ? "the target has everything, so you can switch to it"
    : report.isComplete
    ? "the target's workers could skip or repeat jobs"
    : "some streams are stuck";
  await screen.line(`${verdict}; comparing both sides`);
}

/**
 * Returns a function that lists a stream's candidate paths on another server, below the given URL.
 * The official servers don't decode paths, so `chat:1` and `chat%3A1` are two streams there, and
 * an app can have used either.
 */
function pathsLike(
  text: string,
  url: SelectionUrl | undefined,
  place: StreamSelection,
): (name: string) => string[] {
  const given = url === undefined ? text : new URL(text).href.slice(url.server.length);
  if (place.isStream) return () => [given];
  return (name) => {
    const rest = name.slice(place.text.length);
    const plain = rest.replace(/[^!-~]|[%?#\\]/gu, encodeURIComponent);
    return [plain, rest.split("/").map(encodeURIComponent).join("/")]
      .map((path) => given.replace(/\/?$/, "/") + path);
  };
}

async function readNames({ machine }: Context, path: string): Promise<string[]> {
  let text: string;
  try {
    text = path === "-"
      ? decodeText(await new Response(machine.stdin).bytes())
      : await machine.readTextFile(path);
  } catch (error) {
    throw new UsageError(`--names: cannot read ${path}: ${messageOf(error)}`);
  }
  const names = text.replace(/^\ufeff/, "").split(/\r?\n/).filter((line) => line.trim() !== "")
    .map((line) => line.replace(/^\//, ""));
  const wrong = names.find((name) => /(^|\/)\.{0,2}(\/|$)/.test(name));
  if (wrong !== undefined || names.length === 0) {
    const found = wrong === undefined ? "none" : JSON.stringify(wrong);
    throw new UsageError(`--names: expected a name such as chats/1 on each line, got ${found}`);
  }
  return [...new Set(names)];
}
