/**
 * The operator copies and restores the streams of the writers under other names, again and again into
 * the same ones. However a command ends, no copy may have a message twice or lack one in the middle.
 *
 * @module
 */

import { Ursula } from "../../../client/mod.ts";
import type { CtlResult } from "../../ctl/ctl.ts";
import { Violation } from "../violation.ts";
import type { Operator } from "./operator.ts";
import { clientUrl } from "./site.ts";
import { Writer } from "./users.ts";

const READ_MS_MAX = 4_000;
const CONTINUING = "continuing an unfinished restore";

/** Copies the streams within the cluster. */
export async function copy(operator: Operator): Promise<void> {
  const beganMs = operator.site.nowMs;
  await check(
    operator,
    "copied",
    beganMs,
    await operator.ctl("copy /writers /copied --timeout 10s"),
  );
}

/** Lets go of the scheduled messages in a new copy. Those that a recovery holds must stay held. */
export async function resumeCopy(operator: Operator): Promise<void> {
  const bucket = `resumed-${Math.round(operator.site.nowMs)}`;
  // A request that was given up can still add a message later.
  if ((await operator.ctl(`copy /writers /${bucket} --timeout 10s`)).code !== 0) return;
  if ((await operator.ctl(`subscriptions resume --bucket ${bucket}`)).code !== 0) return;
  const ursula = new Ursula(clientUrl(operator.anyNode()), { retryMs: READ_MS_MAX });
  // The next fault may have begun.
  const waiting = await Array.fromAsync(ursula.stream(`${bucket}/reminders`).waiting())
    .catch(() => []);
  const held = waiting.find(({ held }) => held);
  if (held !== undefined) throw new Violation("later", `${held.id} of ${bucket} is still held`);
}

/** Makes a backup, and restores the streams from it. */
export async function restore(operator: Operator): Promise<void> {
  const beganMs = operator.site.nowMs;
  const isShared = operator.site.options.coldBackend === "s3";
  const backup = await operator.ctl(isShared ? "backup" : "backup --to restorable");
  const line = `restore /writers --as /restored --timeout 10s --yes${
    isShared ? "" : " --from restorable"
  }`;
  let restored = await operator.ctl(line);
  if (restored.code === 0 && restored.stdout.includes(CONTINUING)) {
    // That has finished an interrupted restore, from its older backup.
    await check(operator, "restored", -Infinity, restored);
    restored = await operator.ctl(line);
  }
  await check(operator, "restored", backup.code === 0 ? beganMs : -Infinity, restored);
}

/** @param beganMs after a success, the copies have all that was acknowledged before this time */
async function check(
  operator: Operator,
  bucket: string,
  beganMs: number,
  { code, stdout, stderr }: CtlResult,
): Promise<void> {
  if (/messages differ/.test(stdout + stderr)) {
    throw new Violation("messages", stdout + stderr);
  }
  const ursula = new Ursula(clientUrl(operator.anyNode()), { retryMs: READ_MS_MAX });
  for (const writer of operator.writers.filter((one) => one instanceof Writer)) {
    const name = writer.name.replace("writers", bucket);
    const reader = ursula.stream<number>(name).open({
      live: false,
      signal: AbortSignal.timeout(READ_MS_MAX),
    });
    // The next fault may have begun.
    const found = await Array.fromAsync(reader).catch(() => undefined);
    if (found !== undefined) writer.checkCopy(name, found, code === 0 ? beganMs : -Infinity);
  }
}
