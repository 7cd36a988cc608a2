import { decodeText } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { Follower } from "../copy/follow.ts";
import { CopyJob, OutOfReach } from "../copy/job.ts";
import { parsePlaceUrl, Place, placeIn, type PlaceUrl, Renaming } from "../copy/place.ts";
import { Remote } from "../copy/remote.ts";
import { Report } from "../copy/report.ts";
import { ServerSource } from "../copy/server_source.ts";
import type { Rules } from "../copy/stream_copy.ts";
import { Target } from "../copy/target.ts";
import { CliError, messageOf, UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";

/** How often the progress is renewed, and after how many times `--json` prints the lag. */
const TICK_MS = 250;
const TICKS_PER_LAG = 20;
/** With `--follow`, the next round tries again. */
const FOLLOW_PATIENCE_MS = 5_000;

/** Options that `copy` and `restore` share. */
export interface CopyingOptions {
  readonly overwrite?: boolean;
  readonly wakeWorkers?: boolean;
  /** In ms. */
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

/** Copies streams from a server of the protocol into a cluster. */
export async function copy(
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
  // The token of the target must never get to another server.
  const fromToken = context.tokenIn(options.fromToken, "URSULA_FROM_TOKEN") ??
    (fromUrl === undefined ? context.token : undefined);
  const remote = new Remote(fromUrl ? [fromUrl.server] : ownUrls, fromToken, "URSULA_FROM_TOKEN");
  const given = fromUrl ? placeIn(fromUrl) : new Place(from);
  const lines = options.names === undefined ? undefined : await readNames(context, options.names);
  const place = lines === undefined
    ? given
    : new Place((fromUrl?.path ?? from).replace(/\/?$/, "/"));
  const there = toUrl ? placeIn(toUrl) : new Place(to);
  const renaming = new Renaming(place, there.text === "" ? undefined : there);
  const source = new ServerSource({
    remote,
    place,
    names: lines?.map((line) => place.text + line),
    pathOf: pathsLike(from, fromUrl, place),
    note: (text) => screen.note(text),
  });
  const target = new Target(new Remote(toUrl ? [toUrl.server] : ownUrls, context.token));
  const isDry = options.dryRun === true;
  const parts = { source, target, renaming, report: new Report(), isDry, isLive: true };
  const follows = options.follow === true && !isDry;
  using command = new LongCommand(context, {
    nextStep: () => "run this again to continue",
    stopping: follows ? "copying the last changes" : undefined,
  });
  if (follows) {
    const job = new CopyJob({
      ...parts,
      patienceMs: Math.min(FOLLOW_PATIENCE_MS, options.timeout),
    });
    await follow(context, job, { ...rulesOf(options), mirrors: true, compares: false }, command);
  }
  const job = new CopyJob({ ...parts, patienceMs: options.timeout });
  await runJob(context, job, () => follows ? job.compare() : job.run(rulesOf(options)));
  await parts.report.print(screen, { verb: "copied", isDry, wakes: rulesOf(options).wakes });
  const { streams, deleted } = parts.report;
  if (streams + deleted === 0) await screen.note(`the source has no streams in ${place}`);
  parts.report.check("copied", isDry);
}

/** The rules for going through all streams once. */
export function rulesOf({ overwrite = false, wakeWorkers = false }: CopyingOptions): Rules {
  return { overwrites: overwrite, wakes: wakeWorkers, mirrors: false, compares: true };
}

/** Shows the progress of a job while it works. */
export async function runJob(
  { screen }: Context,
  job: CopyJob,
  work: () => Promise<void>,
): Promise<void> {
  const { report } = job.options;
  const timer = setInterval(() => screen.progress(report.progress), TICK_MS);
  try {
    await work();
  } catch (error) {
    if (!(error instanceof OutOfReach)) throw error;
    throw new CliError(`${error.message}; run this again to continue`);
  } finally {
    clearInterval(timer);
  }
}

async function follow(
  { screen }: Context,
  job: CopyJob,
  rules: Rules,
  command: LongCommand,
): Promise<void> {
  const follower = new Follower(job, screen);
  const { report } = job.options;
  let ticks = 0;
  const timer = setInterval(() => {
    screen.progress(`${follower.status}; ${report.progress}`);
    if (++ticks % TICKS_PER_LAG !== 0) return;
    const { streams, messages, bytes, trouble } = report;
    // If nobody reads the output, the copy goes on.
    screen.result({ ...follower.lag, streams, messages, bytes, trouble }).catch(() => {});
  }, TICK_MS);
  try {
    await follower.run(rules, () => command.isInterrupted);
  } catch (error) {
    if (!command.isInterrupted) throw error;
    throw new CliError(`the copy is not complete (${follower.status}): ${messageOf(error)}`);
  } finally {
    clearInterval(timer);
  }
  const { stuck } = follower.lag;
  await screen.line(
    stuck === 0
      ? "the target has everything, so you can switch to it; comparing both sides"
      : "some streams are stuck; comparing both sides",
  );
}

/** Other servers have their streams below the URL as it was given. */
function pathsLike(
  text: string,
  url: PlaceUrl | undefined,
  place: Place,
): (name: string) => string {
  const given = url === undefined ? text : new URL(text).href.slice(url.server.length);
  if (place.isStream) return () => given;
  return (name) =>
    given.replace(/\/?$/, "/") +
    name.slice(place.text.length).split("/").map(encodeURIComponent).join("/");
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
