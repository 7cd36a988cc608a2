/**
 * Checks that long commands aren't silent, neither while they run nor when they are interrupted.
 *
 * @module
 */

import type { CtlResult } from "../../ctl/ctl.ts";
import { INTERRUPTED } from "../ctl.ts";
import { Violation } from "../violation.ts";

/** They only make a few requests, and give up by themselves. */
const SHORT = [
  ...["status", "change", "nodes", "replicas", "undrain", "busy", "folds", "subscriptions"],
  ...["tokens", "ls", "later", "cat", "append", "retain", "rotate-webhook-key"],
  ...["backup ls", "backup prune", "store forget"],
];
/** They first look at the cluster, and have nothing to say about an interruption until then. */
const LOOK_FIRST = ["restart", "backup"];
const SILENT_MS_MAX = 20_000;

/**
 * Call this when a command has ended after `ms`.
 *
 * @param hasBegun whether it has reached a node. Before that, an interruption leaves nothing to do.
 * @throws Violation
 */
export function checkProgress(
  line: string,
  { code, stderr }: CtlResult,
  ms: number,
  hasBegun: boolean,
): void {
  const [verb = ""] = line.split(" ");
  if (SHORT.some((words) => `${line} `.startsWith(`${words} `))) return;
  if (ms > SILENT_MS_MAX && !/^after .*: /m.test(stderr)) {
    throw new Violation("progress", `${line} shows no progress for ${Math.round(ms)} ms`);
  }
  if (
    hasBegun && code === INTERRUPTED && !LOOK_FIRST.includes(verb) &&
    !stderr.includes("interrupted: ")
  ) {
    throw new Violation("advice", `${line} is interrupted, and doesn't say what to do`);
  }
}
