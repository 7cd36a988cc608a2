/**
 * After exit code 0, each stream has the messages of its source, followed by all later appends. After
 * any other, it is wholly old or wholly new.
 *
 * @module
 */

import { Violation } from "../violation.ts";
import { isKind } from "./app.ts";
import { type Content, describe, labelsOf, type Message, startsWith } from "./contents.ts";
import { NAMES } from "./plan.ts";
import type { Round } from "./round.ts";

/** @throws Violation */
export function checkStreams(round: Round): void {
  const { order, code, output } = round;
  for (const name of NAMES) {
    const problem = lossIn(round, name) ?? mixtureIn(round, name) ?? duplicateIn(round, name) ??
      falseReportOf(round, name);
    if (problem === undefined) continue;
    const lines = [
      `${order.to.pathOf(name)} ${problem} after ${order.line}`,
      `source before: ${describe(round.least.get(name))}`,
      `source after:  ${describe(round.most.get(name))}`,
      `target before: ${describe(round.before.get(name))}`,
      `target after:  ${describe(round.after.get(name))}`,
      `exit code ${code}: ${output}`,
    ];
    throw new Violation("copies", lines.join("\n"));
  }
}

/** Whether the command has put a new stream in place. An empty one can also be the app's. */
export function isPublished(round: Round, name: string): boolean {
  return !isSame(round, name) &&
    labelsOf(round.after.get(name)).length > appendedTo(round, name).length;
}

/** Also true for a new stream that is empty in the source, which only its mark tells from the app's. */
export function mayBePublished(round: Round, name: string): boolean {
  return isPublished(round, name) || round.after.has(name) && !isSame(round, name) &&
      round.least.has(name) && labelsOf(round.least.get(name)).length === 0;
}

function duplicateIn(round: Round, name: string): string | undefined {
  const label = labelsOf(round.after.get(name)).find((label, at, all) => all.indexOf(label) < at);
  return label && `has ${label} twice`;
}

function lossIn(round: Round, name: string): string | undefined {
  const before = round.before.get(name), after = round.after.get(name);
  const appended = appendedTo(round, name);
  const last = after?.messages.slice(baseOf(round, name).length) ?? [];
  if (`${last.map(({ label }) => label)}` !== `${appended}`) return `doesn't end with ${appended}`;
  if (before === undefined) return;
  if (after === undefined && round.most.has(name)) return "is gone";
  if (!isSame(round, name)) return mayReplace(round, name) ? undefined : "was replaced or deleted";
  if (!startsWith(baseOf(round, name), before.messages)) return "has lost messages";
}

function mixtureIn(round: Round, name: string): string | undefined {
  const before = round.before.get(name), after = round.after.get(name), base = baseOf(round, name);
  const isNews = (label: string) => !labelsOf(before).includes(label);
  if (after?.waiting.some(({ label, isHeld }) => !isHeld && isNews(label))) {
    return "has a scheduled message that isn't held";
  }
  const isOld = isSame(round, name) && base.length === (before?.messages.length ?? 0);
  const isOfApp = before === undefined && base.length === 0 && appendedTo(round, name).length > 0;
  if (after === undefined || isOld || isOfApp) return;
  if (!startsWith(round.most.get(name)?.messages ?? [], base)) return "differs from its source";
  if (!isComplete(round, name)) return "is incomplete";
}

function falseReportOf(round: Round, name: string): string | undefined {
  const {
    order: { line, to, hasTroubles, meanwhile, beforeEnd },
    code,
    output,
    least,
    most,
    after,
  } = round;
  const isSuccess = code === 0 || output.includes("the target has everything");
  // Without troubles, a command that fails names each stream that it hasn't copied.
  if (!isSuccess && (hasTroubles || meanwhile || beforeEnd || output.includes(to.pathOf(name)))) {
    return;
  }
  if (!least.has(name)) return;
  if (line.startsWith("restore") && isSame(round, name) && after.has(name)) {
    if (!mayReplace(round, name) && output.includes("left alone")) return;
    const isAsInBackup = startsWith(most.get(name)?.messages ?? [], baseOf(round, name));
    const mustReplace = mayReplace(round, name) && !round.order.restored?.includes(name);
    if (mustReplace && !isAsInBackup) return "wasn't replaced";
  }
  if (!isComplete(round, name)) return "is reported as copied, but isn't";
  const labels = labelsOf(after.get(name));
  const missing = round.followed.find((one) => one.name === name && !labels.includes(one.label));
  if (missing !== undefined) return `lacks ${missing.label}, which was stored before Ctrl-C,`;
}

/** Whether the target has all that the source had at the start. */
function isComplete(round: Round, name: string): boolean {
  const source = round.least.get(name), after = round.after.get(name);
  return source !== undefined && after !== undefined &&
    startsWith(after.messages, source.messages) && (after.isClosed || !source.isClosed) &&
    new Set(labelsOf(source)).isSubsetOf(new Set(labelsOf(after)));
}

function mayReplace({ order, before, most }: Round, name: string): boolean {
  const { line, to, published } = order;
  if (line.includes("--overwrite")) return !published?.includes(name);
  if (line.startsWith("copy") && hasOnlyDelivered(before.get(name), most.get(name))) return true;
  // A standby follows a stream that was deleted or replaced, unless it has messages of its own.
  const labels = labelsOf(before.get(name));
  return line.includes("--follow") && !to.appends.some(({ label }) => labels.includes(label)) &&
    !labelsOf(most.get(name)).some((label) => labels.includes(label));
}

/** Whether an old primary only differs by delivering messages that its standby has, too. */
function hasOnlyDelivered(old: Content | undefined, source: Content | undefined): boolean {
  const own = old?.messages.filter(({ key }, at) => source?.messages[at]?.key !== key) ?? [];
  return own.length > 0 && own.every(({ label }) => isKind(label, "soon")) &&
    new Set(labelsOf(old)).isSubsetOf(new Set(labelsOf(source)));
}

function isSame({ before, after }: Round, name: string): boolean {
  return before.get(name)?.incarnation === after.get(name)?.incarnation;
}

function appendedTo({ appended }: Round, name: string): string[] {
  return appended.filter((append) => append.name === name).map(({ label }) => label);
}

/** The messages of the target, without those that its app has appended meanwhile. */
function baseOf(round: Round, name: string): Message[] {
  const appended = appendedTo(round, name);
  return round.after.get(name)?.messages.filter(({ label }) => !appended.includes(label)) ?? [];
}
