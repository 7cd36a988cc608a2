/**
 * Runs one `restore` or `copy` beside writers and troubles, and checks the streams afterwards.
 *
 * @module
 */

import { KILLED } from "../ctl.ts";
import { unless } from "../features/caller.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { App, type Append } from "./app.ts";
import { checkStreams } from "./check_streams.ts";
import { type Contents, readContents } from "./contents.ts";
import { NAMES } from "./plan.ts";
import { Running } from "./running.ts";
import { causeTroubles, fillMemory } from "./troubles.ts";

const APPENDS_MAX = 8;
const LOOKS_MAX = 12;
const FOLLOW_MS_MAX = 2_500;
const FULL_MS_MAX = 8_000;
/** Requests of a command that has ended arrive within this time. */
const LATE_MS = 300;

/** A source just before and just after it was copied or backed up. */
export interface Source {
  readonly least: Contents;
  readonly most: Contents;
}

/** A command, and what happens beside it. */
export interface Order {
  readonly line: string;
  /** A running app, or a backup. */
  readonly from: App | Source;
  readonly to: App;
  readonly hasTroubles?: boolean;
  /** The streams that get appends meanwhile. */
  readonly busy?: { readonly source?: readonly string[]; readonly target?: readonly string[] };
  /** Streams that an unfinished restore has published, so that `--overwrite` must leave them. */
  readonly published?: readonly string[];
  /** Streams of a restore that may or may not have finished, so that `--overwrite` can leave them. */
  readonly restored?: readonly string[];
  /** Called when the command has started. */
  readonly meanwhile?: (running: Running) => unknown;
  /** With `--follow`: called before Ctrl-C. */
  readonly beforeEnd?: (running: Running) => unknown;
}

/** What has happened. */
export interface Round extends Source {
  readonly order: Order;
  readonly code: number;
  readonly output: string;
  /** The target. */
  readonly before: Contents;
  readonly after: Contents;
  /** What the target has acknowledged meanwhile. */
  readonly appended: readonly Append[];
  /** What the source has acknowledged between the start and Ctrl-C. */
  readonly followed: readonly Append[];
}

/** @throws Violation */
export async function runRound(order: Order): Promise<Round> {
  const { line, from, to, hasTroubles, busy } = order, { scene } = to, { site, random } = scene;
  await to.awaitScheduled();
  const least = from instanceof App ? await readContents(from) : from.least;
  const before = await readContents(to), count = to.appends.length;
  const isFull = hasTroubles && scene.plan.strain === "full" && random.chance(0.6);
  const free = isFull ? await fillMemory(to) : undefined;

  const running = new Running(to, line);
  const writing = from instanceof App
    ? writeToSource(from, busy?.source ?? [], running)
    : undefined;
  const [{ code, stdout, stderr }, followed] = await Promise.all([
    running.result,
    from instanceof App && line.includes("--follow") ? follow(order, from, running, writing) : [],
    writing,
    free && site.until(() => running.isOver, random.next() * FULL_MS_MAX).then(free),
    hasTroubles && causeTroubles(scene, running),
    order.meanwhile?.(running),
    watch(order, running, least, before),
    ...(busy?.target ?? []).map((name) => writeToTarget(to, name, running)),
  ]);
  for (const cluster of scene.clusters) await cluster.settle();
  await site.pause(LATE_MS);
  // Only now are there drafts, which a RaftSnapshot has to keep.
  if (code === KILLED) await to.cluster.compareReplicas();

  const most = from instanceof App ? await readContents(from) : from.most;
  const after = await readContents(to), appended = to.appends.slice(count);
  const output = stdout + stderr;
  const round = { order, code, output, least, most, before, after, appended, followed };
  checkStreams(round);
  return round;
}

/** Like {@linkcode runRound}, for a command that has no reason to fail. */
export async function succeedInRound(order: Order): Promise<Round> {
  const round = await runRound(order);
  if (round.code !== 0) throw new Violation("progress", `${order.line} fails: ${round.output}`);
  return round;
}

/** Presses Ctrl-C after a while. Returns what the source has acknowledged until then. */
async function follow(order: Order, from: App, running: Running, writing: unknown) {
  const { scene, appends } = from, count = appends.length;
  await scene.site.until(() => running.hasCaughtUp || running.isOver, FULL_MS_MAX);
  // A careful operator stops the writers first.
  if (order.hasTroubles && scene.random.chance(0.5)) await scene.pause(FOLLOW_MS_MAX);
  else await writing;
  await order.beforeEnd?.(running);
  running.command.interrupt();
  return appends.slice(count);
}

async function writeToSource(app: App, names: readonly string[], running: Running): Promise<void> {
  const { scene } = app;
  await Promise.all(names.map(async (name) => {
    const append = app.producer(name), pauseMsMax = oneOf(scene.random, [20, 200, 600]);
    for (let left = APPENDS_MAX; left > 0 && !running.isOver; left--) {
      await scene.pause(pauseMsMax);
      await append();
    }
  }));
}

/** Appends when the command is dealing with the stream. Some apps create a stream that they miss. */
async function writeToTarget(app: App, name: string, running: Running): Promise<void> {
  const { random } = app.scene, append = app.producer(name), creates = random.chance(0.3);
  const isAboutIt = ({ url }: { url: URL }) => decodeURIComponent(url.href).includes(name);
  for (let left = APPENDS_MAX; left > 0; left--) {
    const isRunning = await running.requests(1 + random.below(4), isAboutIt);
    // The command can publish a closed stream in between.
    if (creates && !await app.stream(name).info()) {
      await unless(/stream_exists/, app.stream(name).create());
    }
    await append("job");
    if (!isRunning) return;
  }
}

/** At every moment, a reader finds the old stream or the whole new one. */
async function watch(order: Order, running: Running, least: Contents, before: Contents) {
  const { to, busy, line } = order, { random } = to.scene;
  const names = NAMES.filter((name) =>
    least.has(name) && (before.has(name) || !busy?.target?.includes(name))
  );
  await Promise.all(names.map(async (name) => {
    for (let left = LOOKS_MAX; left > 0; left--) {
      if (!await running.requests(1 + random.below(4), ({ method }) => method !== "GET")) return;
      const info = await to.stream(name).info();
      if (info?.incarnation === before.get(name)?.incarnation) continue;
      if (info !== undefined && info.offset >= (least.get(name)?.tail ?? "")) continue;
      const found = info === undefined ? "is missing" : `ends at ${info.offset}`;
      throw new Violation("copies", `${to.pathOf(name)} ${found} during ${line}`);
    }
  }));
}
