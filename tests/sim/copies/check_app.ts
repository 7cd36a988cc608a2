/**
 * Checks that an app works with streams that were restored or copied.
 *
 * @module
 */

import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { type App, isKind } from "./app.ts";
import { type Contents, labelsOf, readContents, startsWith } from "./contents.ts";
import type { Round } from "./round.ts";
import type { Jobs, Worker } from "./worker.ts";

/** A worker would get a job that isn't held within this time. */
const HELD_MS = 1_000;

/** What a worker takes over. `finished` and `failed` are from before the source was read. */
export interface Handover extends Jobs {
  /** The last command. */
  readonly round: Round;
  /** The streams that have come from the source. */
  readonly names: readonly string[];
  /** Labels of the jobs that had begun in the source after it was read. All others are open. */
  readonly begun: ReadonlySet<string>;
  /** How many runs the target's worker had before the first command. */
  readonly runsBefore: number;
}

/** Resumes the subscription, and checks which jobs run before and after that. @throws Violation */
export async function checkJobs(worker: Worker, handover: Handover): Promise<void> {
  const { round, names, finished, failed, begun, runsBefore } = handover;
  const app = round.order.to, { scene } = app;
  const labelsIn = (contents: Contents) =>
    new Set(names.flatMap((name) => labelsOf(contents.get(name))));
  const ran = () => new Set(worker.runs.slice(runsBefore).map(({ label }) => label));
  const copied = labelsIn(round.after).intersection(labelsIn(round.most));
  await app.cluster.compareReplicas();
  // Many apps do this whenever they start.
  if (scene.random.chance(0.3)) await worker.subscribe();
  worker.start();
  await scene.site.pause(HELD_MS);
  refuse("jobs have run before the resume", ran().intersection(copied));

  const contents = await resume(round);
  const messages = names.flatMap((name) => contents.get(name)?.messages ?? []);
  const waited = names.flatMap((name) => round.after.get(name)?.waiting ?? []);
  const appeared = new Set(waited.map(({ label }) => label));
  const open = new Set(messages.map(({ label }) => label)).difference(begun.difference(appeared));
  await scene.untilNone("open jobs don't run", () => [...open.difference(ran())]);
  await worker.drain();
  refuse("finished jobs have run again", ran().intersection(copied).intersection(finished));
  const bad = [...copied].filter((label) => isKind(label, "bad"));
  await checkLetters(app, worker, bad.filter((label) => failed.has(label) || !finished.has(label)));

  for (const { label, id } of worker.runs.slice(runsBefore)) {
    const expected = messages.filter((one) => one.label === label).map(({ key }) =>
      scene.ids.get(key)
    );
    if (expected.length === 0 || expected.includes(id)) continue;
    throw new Violation("jobs", `${label} has the id ${id}, not ${expected}`);
  }
}

/** Lets go of all that is held. Each scheduled message has to appear once. @throws Violation */
export async function resume({ order: { to: app }, after }: Round): Promise<Contents> {
  const { scene, cluster, bucket } = app;
  const only = oneOf(scene.random, ["", ` --bucket ${bucket}`]);
  await scene.succeed(cluster, `subscriptions resume${only}`);
  await app.awaitScheduled();
  const contents = await readContents(app);
  for (const [name, content] of after) {
    const now = contents.get(name);
    const held = now?.waiting.filter(({ isHeld }) => isHeld).map(({ label }) => label);
    refuse("messages are still held", new Set(held));
    const [expected, found] = [content, now].map((one) => labelsOf(one).sort().join());
    if (found === expected) continue;
    throw new Violation("later", `after the resume, ${name} has ${found}, not ${expected}`);
  }
  return contents;
}

/** Repeats the last append that each copy has, and the first that it lacks. @throws Violation */
export async function checkProducers(round: Round, names: readonly string[]): Promise<void> {
  const app = round.order.to;
  const repeat = async (name: string, label: string | undefined, expected: number) => {
    const request = app.scene.requests.get(label ?? "");
    if (request === undefined) return;
    const { status } = await app.send(name, request);
    if (status === expected) return;
    throw new Violation("producers", `repeating ${label} in ${name} gets ${status}`);
  };
  for (const name of names) {
    const source = round.most.get(name), copy = round.after.get(name);
    if (source === undefined || copy === undefined || copy.isClosed) continue;
    const has = (label: string) => labelsOf(copy).includes(label);
    const sent = [...app.scene.requests.keys()].filter((label) => labelsOf(source).includes(label));
    await repeat(name, sent.findLast(has), 204);
    const next = sent.find((label) => !has(label)) ?? "";
    if (isKind(next, "job") && startsWith(source.messages, copy.messages)) {
      await repeat(name, next, 200);
    }
  }
}

/** These jobs have open dead letters. Some runs leave them open, for the way back. */
async function checkLetters(app: App, worker: Worker, labels: readonly string[]): Promise<void> {
  const { subscription, runs, mended } = worker, { scene } = app;
  const listOpen = async () => {
    const letters = await Array.fromAsync(subscription.failed<string>());
    return letters.filter(({ status }) => status === "open").map(({ message = "" }) => message);
  };
  // If a letter wasn't copied in time, the target writes it again.
  await scene.untilNone(
    "failed jobs have no open dead letter",
    async () => [...new Set(labels).difference(new Set(await listOpen()))],
  );
  const open = await listOpen(), count = runs.length;
  if (scene.random.chance(0.3)) return;
  for (const label of open) mended.add(label);
  await subscription.retry();
  await scene.untilNone(
    "dead letters aren't retried",
    () => labels.filter((label) => !runs.slice(count).some((run) => run.label === label)),
  );
  await scene.untilNone("dead letters stay open", listOpen);
}

function refuse(what: string, labels: ReadonlySet<string>): void {
  if (labels.size > 0) throw new Violation("jobs", `${what}: ${[...labels]}`);
}
