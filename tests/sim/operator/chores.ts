/**
 * Everyday commands, which have to work or fail cleanly whatever happens to the nodes.
 *
 * @module
 */

import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import type { Operator } from "./operator.ts";

/** They change nothing that a checker would have to know of. */
const HARMLESS = [
  ...["nodes", "busy", "busy --buckets", "folds", "subscriptions", "tokens", "upgrade"],
  ...["ls", "ls -l /writers", "later /writers", "cat /writers/0 --last 3", "backup ls"],
  ...["change tls", "wait-ready --timeout 5s", "snapshot --all", "purge --all"],
  ...["rotate-webhook-key", "store forget 0123456789abcdef"],
];
const LINES = "one\ntwo\nthree\n";

/** Runs a few commands that leave members and streams as they are. */
export async function lookAround(operator: Operator): Promise<void> {
  for (let left = 3; left > 0; left--) await operator.ctl(oneOf(operator.random, HARMLESS));
}

/** Writes a stream, reads it, and deletes it. What a successful command has done must be so. */
export async function useAndRemove(operator: Operator): Promise<void> {
  const { site, random } = operator;
  const prefix = `/scratch/${Math.round(site.nowMs)}/`, name = `${prefix}notes`;
  const append = `append ${name} --lines --create --content-type text/plain`;
  const isWhole = (await operator.ctl(append, undefined, LINES)).code === 0;
  if (random.chance(0.5)) await operator.ctl(`flush-cold ${name}`);
  if (random.chance(0.3)) await operator.ctl(`retain ${name} --max-age 1d`);
  const read = await operator.ctl(`cat ${name}`);
  if (!LINES.startsWith(read.stdout) || (isWhole && read.code === 0 && read.stdout !== LINES)) {
    throw new Violation("messages", `${name} has ${JSON.stringify(read.stdout)}`);
  }
  const removed = await operator.ctl(`rm ${oneOf(random, [name, prefix])} --yes`);
  // A request that was given up can still create the stream.
  if (isWhole && removed.code === 0 && (await operator.ctl(`cat ${name}`)).code === 0) {
    throw new Violation("messages", `${name} is still there after: ${removed.stdout}`);
  }
}

/** Makes backups and deletes older ones. The newest must be intact. */
export async function rotateBackups(operator: Operator): Promise<void> {
  const { site, random } = operator;
  const isInStore = site.options.coldBackend === "s3" && random.chance(0.7);
  const folder = isInStore ? "" : ` rotated-${Math.round(site.nowMs)}`;
  for (let left = isInStore ? 3 : 2; left > 0; left--) {
    await operator.ctl(isInStore ? "backup" : `backup --to${folder}`);
  }
  // In the store, another round may make a backup while this one verifies.
  await operator.ctl(`backup prune${folder} --keep ${isInStore ? 2 : 1}`);
  const { stdout, stderr } = await operator.ctl(`backup verify${folder}`);
  if (/found \d+ problem/.test(stderr)) throw new Violation("backups", stdout + stderr);
}
